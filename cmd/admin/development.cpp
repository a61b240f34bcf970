// `cmq clock ...` and `cmq chaos`: time and faults of a broker in development, for tests of those
// who use it.
#include "api/limits.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "client/endpoint.h"
#include "cmd/commands.h"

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

    void describe(Arguments& arguments) override {
        arguments.about(
            "Delays, leases, retries, schedules and retention behave as if this much time had "
            "passed, on all nodes. Displayed times stay correct: earlier timestamps are shifted "
            "back by the same amount. Works only on brokers started by `cmq serve --dev` or `cmq "
            "with`.");
        arguments.required("duration", by, "how far to advance, up to 366d");
        describe_rest(arguments);
        arguments.example(
            "cmq send orders hello --delay 1h; cmq clock advance 1h; "
            "cmq receive orders",
            "receive a delayed message without waiting an hour");
    }

    Status run(Context& context) override {
        if (by.count() < 1 || !broker::clock_move.holds(by.count()))
            return fail(Code::invalid, "DURATION must be from 1ms to 366d");
        return change(context, "advanced", by);
    }
};

struct ClockFreeze final : ClockChange {
    ClockFreeze() : ClockChange("clock freeze", "Stop the broker's clock, for tests") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "No delay, lease or message expires until `cmq clock resume`; `cmq clock advance` "
            "still works. Works only on brokers started by `cmq serve --dev` or `cmq with`.");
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
    Count fail_next, delay_next, lose_next, repeat_next;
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
                "affect only requests with this action, such as SendMessage, and its batch variant")
            .placeholder("NAME")
            .never_empty();
        arguments.option("--code", code,
                         "error code for --fail-next; see man cmq-errors (default: 6000)");
        arguments.option("--by", by, "delay for --delay-next (default: 1s)");
        arguments.flag("--clear", forgets, "first cancel all pending faults");
        arguments.connects();
        arguments.example("cmq chaos --fail-next 1; cmq send orders hello || echo failed",
                          "make one send fail; the next one succeeds");
        arguments.example("cmq chaos --clear", "stop injecting faults");
    }

    Status run(Context& context) override {
        const auto all = CMQ_TRY(faults());
        auto options = CMQ_TRY(context.client_options());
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
        add("delay", delay_next);
        if (delay_next) all.back().delay = by;
        add("refuse", fail_next);
        if (fail_next) all.back().code = code;
        add("loseAnswer", lose_next);
        add("repeat", repeat_next);
        if (all.empty() && !forgets)
            return fail(Code::invalid,
                        "specify a fault: --fail-next, --delay-next, --lose-next or --repeat-next; "
                        "see cmq chaos --help");
        if (code && !fail_next) return fail(Code::invalid, "--code is for --fail-next");
        if (by && !delay_next) return fail(Code::invalid, "--by is for --delay-next");
        return all;
    }
};

}  // namespace

MadeCommand make_clock_advance() { return std::make_unique<ClockAdvance>(); }
MadeCommand make_clock_freeze() { return std::make_unique<ClockFreeze>(); }
MadeCommand make_clock_resume() { return std::make_unique<ClockResume>(); }
MadeCommand make_chaos() { return std::make_unique<Chaos>(); }

}  // namespace cmq::cmd
