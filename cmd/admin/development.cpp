// `cmq clock ...` and `cmq chaos`: time and faults of a broker in development, for tests of those
// who use it. `cmq wait`, which works on any broker.
#include "api/limits.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "client/endpoint.h"
#include "cmd/commands.h"
#include "expect/stepping.h"
#include "flow/inspect/emptiness.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

/// `change`: what became of the clock, as in "advanced the clock".
Record clock_record(const std::string& change, milliseconds by) {
    return {{{{"change", "CHANGE"}, change},
             {{"milliseconds", "MILLISECONDS"}, static_cast<std::uint64_t>(by.count())}}};
}

struct ClockChange : Command {
    using Command::Command;

protected:
    static void describe_rest(Arguments& arguments) {
        arguments.output({Format::plain, Format::json}, keys_of(clock_record({}, {})));
        arguments.connects();
    }

    static Status change(const Context& context, const std::string& done, milliseconds by,
                         std::optional<bool> still = {}) {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        CMQ_TRY(client.admin().move_clock(by, still));
        print(context.out,
              done + " the clock" + (by.count() > 0 ? " by " + config::format_duration(by) : ""),
              clock_record(done, by), form);
        return {};
    }
};

struct ClockAdvance final : ClockChange {
    ClockAdvance() : ClockChange("clock advance", "Move the broker's clock forward, for tests") {}
    milliseconds by{0};
    bool is_stepwise = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Delays, visibility timeouts, retries, schedules and retention behave as if this much "
            "time had passed, on all nodes. Displayed times stay correct: earlier timestamps are "
            "shifted back by the same amount. Works only on brokers started by `cmq serve --dev` "
            "or `cmq with`.");
        arguments.required("duration", by, "how far to advance, up to 366d");
        arguments.flag("--step", is_stepwise,
                       "stop whenever a retry, delayed message, schedule or rate-limited delivery "
                       "is due or a pause ends, and wait until the broker is idle, as cmq wait "
                       "does; never expires a visibility timeout");
        describe_rest(arguments);
        arguments.example(
            "cmq send orders hello --delay 1h; cmq clock advance 1h; "
            "cmq receive orders",
            "receive a delayed message without waiting an hour");
        arguments.example("cmq with --queue jobs -- cmq clock advance 1h --step",
                          "advance by an hour, stopping at each event that is due");
    }

    Status run(Context& context) override {
        if (by.count() < 1 || !broker::clock_move.holds(by.count()))
            return fail(Code::invalid, "DURATION must be from 1ms to 366d");
        return is_stepwise ? run_stepwise(context) : change(context, "advanced", by);
    }

private:
    struct Steps {
        milliseconds passed{0};
        std::vector<std::string> events{};
        std::string waiting{};  // at the end
    };

    Status run_stepwise(const Context& context) const {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        // A broker whose clock cannot be moved says so before any wait.
        CMQ_TRY(client.admin().move_clock_keeping_leases(milliseconds{0}));
        Steps steps;
        const auto ended = take_steps(context, client, steps);
        if (form.format == Format::plain)
            for (const auto& event : steps.events) context.out << event << '\n';
        auto text = "advanced the clock by " + config::format_duration(steps.passed);
        if (!ended) return fail_in(text + ", then stopped", ended.error());
        if (!steps.waiting.empty()) text += "\nstill waiting: " + steps.waiting;
        auto record = clock_record("advanced", by);
        record.fields.emplace_back(Column{"events", "EVENTS"}, steps.events);
        record.fields.emplace_back(Column{"waiting", "WAITING"}, or_none(steps.waiting));
        print(context.out, text, record, form);
        return {};
    }

    Status take_steps(const Context& context, client::Client& client, Steps& steps) const {
        auto activity = CMQ_TRY(await_idle(client, context.err));
        while (steps.passed < by) {
            const auto step = next_step(activity, by - steps.passed);
            CMQ_TRY(client.admin().move_clock_keeping_leases(step));
            steps.passed += step;
            for (const auto& item : activity.items) {
                if (item.due_in != step || item.kind == broker::ActivityKind::expiry) continue;
                const auto kind = broker::activity_kinds.at(static_cast<std::size_t>(item.kind));
                steps.events.push_back('+' + rounded_duration(steps.passed) + ' ' + item.name +
                                       ": " + std::string(kind));
            }
            activity = CMQ_TRY(await_idle(client, context.err));
        }
        steps.waiting = describe_activity(activity);
        return {};
    }
};

struct Wait final : Command {
    Wait() : Command("wait", "Wait until queues are empty, or the broker is idle") {}
    Words queues;

    void describe(Arguments& arguments) override {
        arguments.about(
            "`cmq wait QUEUE` returns once no message of the queue is ready, in flight or waiting "
            "for a retry. Messages that were sent with a delay do not count. Exit status 0 does "
            "not mean that jobs succeeded: they may have become dead letters, or expired. Any "
            "right on the queue is enough. With several queues, it returns once all are empty at "
            "the same time.");
        arguments.about(
            "Without QUEUE, it waits until the broker is idle, which it may be with work left: no "
            "message is in flight, being pushed, on its way to another shard, or ready for a "
            "consumer. Messages that are delayed, blocked, paused or held by a rate limit do not "
            "count, nor do messages in a queue that has had no consumer for two seconds. This form "
            "covers all namespaces, and needs an operator's key.");
        arguments.about(
            "When --timeout expires, the command reports what is left and exits with 5.");
        arguments.optional("queue", queues, "queue names").offers(Offer::queue).never_empty();
        arguments.retries("1m, or 10s without QUEUE");
        arguments.connects_to_namespace();
        arguments.example("cmq wait orders --timeout 10m",
                          "wait up to ten minutes for the workers to empty the queue");
        arguments.example("cmq with --queue jobs -- cmq wait --timeout 30s",
                          "wait up to 30 seconds for work in progress");
    }

    Status run(Context& context) override {
        auto options = CMQ_TRY(context.client_options());
        const auto deadline = options.deadline.value_or(Steady::max());
        const bool checks_once = CMQ_TRY(context.timeout()) == milliseconds{0};
        if (checks_once) options.deadline = {};
        if (!queues.empty()) {
            options.patience = stream_patience;
            auto client = CMQ_TRY(client::Client::open(options));
            return await_empty(client, queues, deadline, context.err);
        }
        if (!options.retry_for) options.notices.reset();  // With them, it would outlast outages.
        auto client = CMQ_TRY(client::Client::open(options));
        CMQ_TRY(await_idle(client, context.err, checks_once));
        return {};
    }
};

struct ClockFreeze final : ClockChange {
    ClockFreeze() : ClockChange("clock freeze", "Stop the broker's clock, for tests") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "No delay, visibility timeout or message expires until `cmq clock resume`; `cmq clock "
            "advance` still works. Works only on brokers started by `cmq serve --dev` or `cmq "
            "with`.");
        describe_rest(arguments);
        arguments.example("cmq clock freeze; cmq clock advance 30s; cmq clock resume",
                          "let exactly 30 seconds pass");
    }

    Status run(Context& context) override {
        return change(context, "froze", milliseconds{0}, true);
    }
};

struct ClockResume final : ClockChange {
    ClockResume()
        : ClockChange("clock resume", "Restart the broker's clock after `cmq clock freeze`") {}

    void describe(Arguments& arguments) override {
        arguments.about("The clock continues from the time at which it was stopped.");
        describe_rest(arguments);
        arguments.example("cmq clock resume", "restart the clock; does nothing if it is running");
    }

    Status run(Context& context) override {
        return change(context, "resumed", milliseconds{0}, false);
    }
};

struct Chaos final : Command {
    Chaos() : Command("chaos", "Inject faults to test how clients handle them") {}
    using Count = std::optional<std::uint64_t>;
    Count fail_next, fail_entries, delay_next, lose_next, repeat_next;
    std::optional<std::uint32_t> code;
    std::optional<milliseconds> by;
    std::string action;
    bool forgets = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Each fault applies to the next N requests. Works only on brokers started by `cmq "
            "serve --dev` or `cmq with`. In a cluster, the faults are set on every node in the "
            "client's configuration.");
        arguments.about(
            "cmq's own commands retry throttled requests (code 4420), so they show only a short "
            "delay. Their error messages end with a code that is more specific than --code, such "
            "as 10050 for 6000.");
        arguments.option("--fail-next", fail_next, "fail the next N requests with --code")
            .placeholder("N");
        arguments
            .option("--fail-entries", fail_entries,
                    "fail the next N entries of SQS and SNS batches with --code, the last of a "
                    "batch first; the response has status 200, and lists them under Failed")
            .placeholder("N");
        arguments.option("--delay-next", delay_next, "delay the next N requests by --by")
            .placeholder("N");
        arguments
            .option("--lose-next", lose_next,
                    "execute the next N requests, but close the connection without a reply")
            .placeholder("N");
        arguments
            .option("--repeat-next", repeat_next,
                    "deliver the messages of the next N receives a second time")
            .placeholder("N");
        arguments
            .option(
                "--action", action,
                "affect only requests with this action of CMQ, SQS or SNS, such as SendMessage, "
                "and its batch variant")
            .placeholder("NAME")
            .never_empty();
        arguments.option("--code", code,
                         "error code for --fail-next and --fail-entries; see man cmq-errors "
                         "(default: 6000)");
        arguments.option("--by", by, "delay for --delay-next (default: 1s)");
        arguments.flag("--clear", forgets, "first cancel all pending faults");
        arguments.connects();
        arguments.example("cmq chaos --fail-next 1; cmq send orders hello || echo failed",
                          "make one send fail; the next one succeeds");
        arguments.example("cmq chaos --fail-entries 1 --action SendMessageBatch",
                          "drop the last message of the next batch, and report it under Failed");
        arguments.example("cmq chaos --clear", "stop injecting faults");
    }

    Status run(Context& context) override {
        const auto all = CMQ_TRY(faults());
        auto options = CMQ_TRY(context.client_options());
        options.discovery.reset();
        Status silent;  // a node that is down needs no faults
        bool is_told = false;
        for (const auto& endpoint : CMQ_TRY(client::parse_endpoints(options.endpoints))) {
            options.endpoints = endpoint.full_url();
            if (auto told = tell(options, all); told || !is_silence(told.error().code)) {
                CMQ_TRY(told);
                is_told = true;
            } else {
                silent = std::move(told);
            }
        }
        return is_told ? Status{} : silent;
    }

private:
    Status tell(const client::Options& options, const std::vector<client::Fault>& all) const {
        auto client = CMQ_TRY(client::Client::open(options));
        if (forgets) CMQ_TRY(client.admin().forget_faults());
        for (const auto& fault : all) CMQ_TRY(client.admin().inject(fault));
        return {};
    }

    Result<std::vector<client::Fault>> faults() const {
        std::vector<client::Fault> all;
        const auto add = [&](const char* kind, const Count& count) {
            if (count) all.push_back({kind, *count, action, {}, {}});
        };
        add("failEntry", fail_entries);  // It goes first, since it accepts the fewest actions.
        if (fail_entries) all.back().code = code;
        add("delay", delay_next);
        if (delay_next) all.back().delay = by;
        add("refuse", fail_next);
        if (fail_next) all.back().code = code;
        add("loseAnswer", lose_next);
        add("repeat", repeat_next);
        if (all.empty() && !forgets)
            return fail(Code::invalid,
                        "specify a fault: --fail-next, --fail-entries, --delay-next, --lose-next "
                        "or --repeat-next; see cmq chaos --help");
        if (code && !fail_next && !fail_entries)
            return fail(Code::invalid, "--code needs --fail-next or --fail-entries");
        if (by && !delay_next) return fail(Code::invalid, "--by needs --delay-next");
        return all;
    }
};

}  // namespace

MadeCommand make_wait() { return std::make_unique<Wait>(); }
MadeCommand make_clock_advance() { return std::make_unique<ClockAdvance>(); }
MadeCommand make_clock_freeze() { return std::make_unique<ClockFreeze>(); }
MadeCommand make_clock_resume() { return std::make_unique<ClockResume>(); }
MadeCommand make_chaos() { return std::make_unique<Chaos>(); }

}  // namespace cmq::cmd
