// The consumer in virtual time, with a simulated broker, reader and programs.
#include "flow/receive/consumer.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "tests/simulation/settings.h"
#include "tests/unit/flow/machine_invariants.h"
#include "tests/unit/flow/simulated_broker.h"
#include "tests/unit/flow/simulated_output.h"

namespace cmq::flow_test {
namespace {

using namespace std::chrono_literals;
using cmd::receiving::End;

struct Job {
    Duration takes{};
    int status = 0;
    int ends_on = SIGTERM;  // with status 0; it ignores other signals
    /// What the program does with the handle of its message as it begins.
    std::function<void(const std::string& handle)> acts{};
};

class SimulatedChild final : public cmd::Child {
public:
    /// on_end  is told whether the job did its work
    SimulatedChild(VirtualTime& time, Job job, std::function<void(bool)> on_end)
        : time_(time),
          end_(time.steady() + job.takes),
          job_(std::move(job)),
          on_end_(std::move(on_end)) {}

    std::optional<cmd::ChildEnd> wait_until(Steady until) override {
        time_.pass(std::min(until, end_) - time_.steady());
        if (until < end_) return {};
        on_end_(job_.status == 0 && !is_signalled_);
        return cmd::ChildEnd{cmd::ChildEnd::How::exited, job_.status};
    }

    void signal(int number) override {
        is_signalled_ = true;
        if (number != job_.ends_on) return;
        end_ = time_.steady();
        job_.status = 0;
    }

private:
    VirtualTime& time_;
    Steady end_;
    Job job_;
    bool is_signalled_ = false;
    std::function<void(bool)> on_end_;
};

struct QueueSetup {
    std::uint32_t messages = 0;
    bool fifo = false;
    std::int64_t lease = 6;  // s
    std::uint32_t groups = 3;
    std::int64_t max_receives = 0;  // 0: it has no dead-letter queue
    bool priorities = false;
};

/// One run of a consumer. Whatever the test, it checks what must always hold.
struct ConsumerRun {
    explicit ConsumerRun(QueueSetup setup, std::uint64_t seed = 1)
        : time(seed),
          broker(time, {.visibility_timeout = setup.lease,
                        .fifo = setup.fifo,
                        .priorities = setup.priorities}) {
        if (setup.max_receives > 0)
            broker.set({.max_receives = setup.max_receives, .dead_letters = "dead"});
        broker.put(numbered_bodies(setup.messages, setup.groups));
        broker.on_delete = [this](const std::string& body) {
            if (std::ranges::count(handled(), body) == 0) note(body + " was deleted too early");
        };
        options.after_step = [this](const auto& state, const auto& actions) {
            if (const auto broken = broken_invariant(state, actions); !broken.empty()) note(broken);
        };
        options.connect = [this](client::Options with) -> Result<client::Client> {
            return broker.connect(std::move(with));
        };
    }

    /// Runs a program for each message instead of printing it.
    void execute(std::uint32_t parallel, std::function<Job(const std::string& body)> jobs) {
        options.program = {"job"};
        options.parallel = parallel;
        job_for = std::move(jobs);
    }
    void execute(std::uint32_t parallel, Duration each) {
        execute(parallel, [each](const std::string&) { return Job{each}; });
    }

    /// Returns the code of the error, if there is one.
    std::optional<Code> run() {
        const auto ended = consume();
        stop.on_signal = {};
        if (broker.view().attributes.fifo && !may_lose_leases) check_order();
        CHECK_MESSAGE(problems.empty(), problems, errors.str());
        if (ended) return {};
        errors << ended.error().message;
        return ended.error().code;
    }

    void set_timeout(std::chrono::milliseconds timeout) {
        options.timeout = timeout;
        options.broker.deadline = time.steady() + timeout;
    }

    const Bodies& taken() const { return options.program.empty() ? output.lines : started; }
    const Bodies& handled() const { return options.program.empty() ? output.lines : succeeded; }
    bool has_said(const char* text) const { return errors.str().find(text) != std::string::npos; }

    VirtualTime time;
    VirtualSignal stop{time};
    SimulatedBroker broker;
    SimulatedOutput output{time, stop};
    cmd::Consumer::Options options{"q"};
    Bodies started, succeeded;  // programs
    std::size_t most_at_once = 0;
    bool may_lose_leases = false;
    std::set<std::string> failing;         // bodies that fail once in a Lambda event
    std::vector<std::size_t> batch_sizes;  // of Lambda events and plain batches
    std::set<std::string> alone;           // bodies whose next run must have the worker to itself
    std::ostringstream errors;

private:
    Status consume() {
        auto consumer = CMQ_TRY(cmd::Consumer::open(options));
        stop.on_signal = [&consumer] { consumer.cancel(); };
        cmd::Progress progress(errors, cmd::Progress::Where::nowhere, "received");
        const cmd::Environment environment{time, stop, progress};
        std::ostream out(&output);
        if (options.program.empty())
            return consumer.print(environment, output, {out, {}, cmd::Separator::line});
        const auto start_child = [this](const cmd::ChildOptions& child) {
            if (options.rules.lambda) return start_for_batch(child);
            if (options.rules.batch_size) return start_for_lines(child.input);
            if (!child.input.ends_with('\n')) note("a body lacks its newline");
            return start(child.input.substr(0, child.input.size() - 1),
                         child.variables.at("CMQ_MESSAGE_HANDLE"));
        };
        return consumer.execute(environment, start_child, [](int, auto) { return Status{}; });
    }

    Result<std::unique_ptr<cmd::Child>> start(const std::string& body, const std::string& handle) {
        started.push_back(body);
        if (!may_lose_leases && broker.view().attributes.fifo && running.contains(group_of(body)))
            note(body + " began while another job of its group ran");
        const auto place = running.insert(group_of(body));
        most_at_once = std::max(most_at_once, running.size());
        if (running.size() > options.parallel) note("too many programs ran at once");
        const auto job = job_for(body);
        if (job.acts) job.acts(handle);
        const auto on_end = [this, body, handle, place](bool is_done) {
            running.erase(place);
            if (!may_lose_leases && !broker.is_leased(handle))
                note("the lease of " + body + " ended during its job");
            if (is_done) succeeded.push_back(body);
        };
        return std::unique_ptr<cmd::Child>(std::make_unique<SimulatedChild>(time, job, on_end));
    }

    /// The job of a plain batch is that of its first message, but fails if any message does.
    Result<std::unique_ptr<cmd::Child>> start_for_lines(const std::string& input) {
        Bodies bodies;
        std::istringstream lines(input);
        for (std::string body; std::getline(lines, body);) bodies.push_back(body);
        batch_sizes.push_back(bodies.size());
        auto job = job_for(bodies.front());
        bool is_lone = false;
        for (const auto& body : bodies) {
            if (bodies.size() > 1 && std::ranges::count(started, body) > 0)
                note(body + " ran again in a batch");
            started.push_back(body);
            job.status = std::max(job.status, job_for(body).status);
            is_lone |= alone.erase(body) > 0;
        }
        if (running.contains("lone") || (is_lone && running.size() + bodies.size() > 1))
            note(bodies.front() + " began beside a lone job, or as one beside others");
        const auto place = running.insert(is_lone ? "lone" : "");
        const auto on_end = [this, bodies, place](bool is_done) {
            running.erase(place);
            if (is_done) succeeded.insert(succeeded.end(), bodies.begin(), bodies.end());
        };
        return std::unique_ptr<cmd::Child>(std::make_unique<SimulatedChild>(time, job, on_end));
    }

    /// The job of a batch is that of its first message. Messages in `failing` are reported.
    Result<std::unique_ptr<cmd::Child>> start_for_batch(const cmd::ChildOptions& child) {
        const auto records = nlohmann::json::parse(child.input).at("Records");
        batch_sizes.push_back(records.size());
        auto failures = nlohmann::json::array();
        Bodies good;
        for (const auto& record : records) {
            const auto& body = started.emplace_back(record.at("body").get<std::string>());
            if (failing.erase(body) == 0) {
                good.push_back(body);
            } else {
                failures.push_back({{"itemIdentifier", record.at("messageId")}});
            }
        }
        const auto job = job_for(records.at(0).at("body").get<std::string>());
        child.on_output(nlohmann::json{{"batchItemFailures", failures}}.dump());
        const auto on_end = [this, good](bool is_done) {
            if (is_done) succeeded.insert(succeeded.end(), good.begin(), good.end());
        };
        return std::unique_ptr<cmd::Child>(std::make_unique<SimulatedChild>(time, job, on_end));
    }

    void check_order() {
        auto stored = broker.stored;
        for (const auto& dead : broker.dead_letters())
            if (const auto body = dead.substr(0, dead.find(':'));
                std::ranges::count(handled(), body) == 0)
                std::erase(stored, body);
        auto sent = by_group(stored);
        for (const auto& [group, bodies] : by_group(handled()))
            if (!std::equal(bodies.begin(), bodies.end(), sent[group].begin()))
                note("group " + group + " is out of order");
    }

    /// Problems are collected, since they show on any thread.
    void note(const std::string& problem) { problems += problem + '\n'; }

    std::function<Job(const std::string& body)> job_for;
    std::multiset<std::string> running;  // groups
    std::string problems;
};

/// Checks two laws of a run in which the broker has always answered.
void check_leases_and_status(ConsumerRun& it, std::optional<Code> error) {
    const auto& options = it.options;
    // No lease expires while the message is held. A kept message is held until it was read.
    for (const auto& [body, end] : it.broker.lapses()) {
        const auto read = it.output.first_read.find(body);
        const bool was_let_go = read != it.output.first_read.end()
                                    ? read->second < end
                                    : it.stop.is_raised() || it.output.is_reader_gone();
        CHECK_MESSAGE((options.keeps && (was_let_go || options.end.count == 1)), "the lease of ",
                      body, " expired");
    }
    if (options.keeps) CHECK(it.broker.deleted.empty());
    const std::set<std::string> taken(it.taken().begin(), it.taken().end());
    if (options.keeps && options.end.are_ready) CHECK(taken.size() == it.taken().size());
    // The exit status follows from what happened.
    if (it.stop.is_raised()) return;
    const std::set<std::string> handled(it.handled().begin(), it.handled().end());
    if (error == Code::io) {
        CHECK(it.output.is_reader_gone());
    } else if (options.keeps && error == Code::partial) {
        CHECK(!it.broker.lapses().empty());
    } else if (taken.empty() && !options.keeps) {
        CHECK(error == (options.end.empty_for ? std::nullopt : std::optional(Code::empty)));
    } else if (!options.keeps) {
        const auto failure = handled.empty() ? Code::internal : Code::partial;
        CHECK(error == (handled == taken ? std::nullopt : std::optional(failure)));
    }
}

/// Draws options and trouble for a run, and checks what they allow to be expected of it.
void run_at_random(std::uint64_t seed) {
    INFO("SEED=", seed);
    VirtualTime draw(~seed);
    const QueueSetup setup{draw.below(draw.one_in(5) ? 150 : 20), draw.one_in(2),
                           draw.one_in(3) ? 30 : 6, 1 + draw.below(4), 3};
    ConsumerRun it(setup, seed);
    auto& options = it.options;
    const auto wait = draw.one_in(2) ? std::optional(2s) : std::nullopt;
    options.end =
        std::array{End::after(1 + draw.below(setup.messages + 3), wait), End::when_drained(0),
                   End::never(), End::when_empty(draw.one_in(2) ? 0s : 3s)}[draw.below(4)];
    const bool follows = options.end.is_never();
    const bool empties = options.end.empty_for.has_value();
    if (draw.one_in(5)) options.hides_for = 9s;

    const bool has_programs = draw.one_in(2), has_failures = has_programs && draw.one_in(3);
    const bool loses_reader = !has_programs && !follows && draw.one_in(4);
    options.keeps = !has_programs && !empties && draw.one_in(4);
    const Duration longest = setup.messages > 20 || draw.one_in(2) ? 20ms : 15s;
    if (has_programs) {
        it.execute(1 + draw.below(4), [&](const std::string&) {
            if (!has_failures || !draw.one_in(4)) return Job{draw.up_to(longest)};
            if (setup.messages <= 20 && draw.one_in(3))
                return Job{24h, 0, draw.one_in(2) ? SIGTERM : SIGKILL};
            return Job{draw.up_to(longest), draw.one_in(2) ? 1 : 65};
        });
        options.rules = {.timeout = 16s, .dead_letter_exit = 65};
    } else if (loses_reader || draw.one_in(2)) {
        it.output.pipe_to_reader(5ms + draw.up_to(draw.one_in(4) ? 800ms : 10ms),
                                 loses_reader ? 1 + draw.below(setup.messages + 1) : SIZE_MAX);
    }
    const bool is_stopped = follows || draw.one_in(3), has_failover = draw.one_in(3);
    const auto some_time = [&] { return draw.up_to(draw.one_in(2) ? 300ms : 20s); };
    if (is_stopped) it.stop.raise_after(some_time());
    if (has_failover) it.time.after(some_time(), [&] { it.broker.fail_over(draw.up_to(1500ms)); });

    const auto error = it.run();
    INFO(it.errors.str(), it.broker.history());
    const std::size_t wanted = options.end.is_stream() ? setup.messages : options.end.count;
    if (!follows && !empties) CHECK(it.taken().size() <= wanted);
    const auto left = it.broker.view();
    const auto dead = it.broker.dead_letters();
    if (empties && !is_stopped && !loses_reader) {  // even if answers were lost
        CHECK(left.ready + left.in_flight + left.delayed == 0);
        CHECK(it.broker.deleted.size() + dead.size() == setup.messages);
        if (!has_failover) CHECK(error.has_value() == !dead.empty());
    }
    if (has_failover) return;  // answers may have been lost
    check_leases_and_status(it, error);
    if (options.keeps) return;
    CHECK(sorted(it.broker.deleted) == sorted(it.handled()));
    CHECK(left.in_flight == 0);
    for (const auto& letter : dead)
        CHECK((letter.ends_with(": timeout after 16s") || letter.ends_with(": exit status 1") ||
               letter.ends_with(": exit status 65")));
    if (is_stopped || has_failures || loses_reader) return;
    CHECK(it.taken().size() == std::min<std::size_t>(wanted, setup.messages));
    CHECK(error.has_value() == (setup.messages == 0 && !empties));
}

/// What costs a consumer its leases or its time, in one run of run_with_lost_leases.
struct Troubles {
    bool has_outage = false, is_cut_short = false, has_delays = false;
};

Troubles draw_troubles(ConsumerRun& it, VirtualTime& draw, Duration span) {
    Troubles troubles{draw.one_in(3), it.options.end.is_never() || draw.one_in(4)};
    const auto longer_than_lease = [&draw] { return 7s + draw.up_to(10s); };
    for (auto count = draw.below(3); count > 0; --count)
        it.time.after(draw.up_to(span), [&it, time = longer_than_lease()] {
            // The last requests of a consumer that must end get only a moment.
            const auto deadline = it.options.broker.deadline.value_or(Steady::max());
            if (!it.stop.is_raised() && it.time.steady() < deadline) it.time.suspend(time);
        });
    it.broker.is_silent = draw.one_in(3);
    if (troubles.has_outage) {
        it.time.after(draw.up_to(span),
                      [&it, time = longer_than_lease()] { it.broker.fail_over(time); });
        if (draw.one_in(2)) it.options.broker.retry_for = 1min;
    }
    if (troubles.is_cut_short && draw.one_in(2)) {
        it.set_timeout(std::chrono::ceil<std::chrono::milliseconds>(draw.up_to(span)));
    } else if (troubles.is_cut_short) {
        it.stop.raise_after(draw.up_to(span));
    }
    return troubles;
}

/// Draws a run with suspensions, long outages, deadlines, and programs that release or extend their
/// own messages. ConsumerRun checks that no message is deleted unread, or before its job succeeded.
void run_with_lost_leases(std::uint64_t seed) {
    INFO("SEED=", seed);
    VirtualTime draw(~seed);
    const bool has_programs = draw.one_in(2);
    const QueueSetup setup{1 + draw.below(has_programs || draw.one_in(2) ? 25 : 500),
                           draw.one_in(5)};
    ConsumerRun it(setup, seed);
    it.may_lose_leases = true;
    auto& end = it.options.end;
    end = std::array{End::when_drained(0), End::when_drained(0), End::never(), End::when_empty(0s),
                     End::after(1 + draw.below(setup.messages), {})}[draw.below(5)];
    const bool has_reader = !has_programs && draw.one_in(2);
    auto troubles = draw_troubles(it, draw, has_programs ? 8s : has_reader ? 1s : 100ms);
    if (has_reader) it.output.pipe_to_reader(2ms + draw.up_to(20ms));
    const bool has_failures = draw.one_in(2);
    const auto act = [&](const std::string& handle) {
        const auto delay = static_cast<int>(draw.below(3));
        if (draw.one_in(2)) return it.broker.extend(handle, 10 + delay);
        troubles.has_delays |= delay > 0;
        it.broker.release(handle, delay);
    };
    if (has_programs)
        it.execute(1 + draw.below(3), [&](const std::string&) {
            Job job{draw.up_to(1s), has_failures && draw.one_in(4) ? 1 : 0};
            if (draw.one_in(6)) job.acts = act;
            return job;
        });

    const auto error = it.run();
    INFO(it.errors.str(), it.broker.history());
    const auto left = it.broker.view();
    const std::set<std::string> taken(it.taken().begin(), it.taken().end());
    if (!troubles.has_outage) CHECK(left.in_flight == 0);
    if (!end.are_ready) return;
    CHECK(taken.size() == it.taken().size());
    if (!has_failures && !troubles.has_delays && !troubles.has_outage) CHECK(left.delayed == 0);
    const bool is_undisturbed = !troubles.has_outage && !troubles.is_cut_short;
    if (!setup.fifo && (is_undisturbed || (!error && !it.stop.is_raised())))
        CHECK(taken.size() == setup.messages);
}

/// Draws a run with batches, bad messages, hanging jobs that are cancelled, and messages whose
/// first delivery went to a worker that died.
void run_with_batches_and_cancels(std::uint64_t seed) {
    INFO("SEED=", seed);
    VirtualTime draw(~seed);
    const QueueSetup setup{
        .messages = 1 + draw.below(60), .lease = draw.one_in(2) ? 6 : 300, .max_receives = 2};
    ConsumerRun it(setup, seed);
    auto& options = it.options;
    if (draw.one_in(2)) {
        const auto lost = it.broker.connect().receive("q", {1 + draw.below(6)});
        for (const auto& message : lost.value()) it.alone.insert(message.body);
        it.time.pass(std::chrono::seconds{setup.lease - draw.below(3)});
    }
    options.rules = {.dead_letter_exit = 65, .batch_size = draw.one_in(3) ? 1 : 2 + draw.below(40)};
    options.end = draw.one_in(3) ? End::never() : End::when_empty(0s);
    if (options.end.is_never()) it.stop.raise_after(10min);
    if (draw.one_in(5)) options.hides_for = 9s;
    std::set<std::string> bad, hanging, cancelled;
    for (const auto& body : it.broker.stored)
        if (draw.one_in(10)) (draw.one_in(2) ? bad : hanging).insert(body);
    it.execute(1 + draw.below(4), [&](const std::string& body) {
        if (it.batch_sizes.back() > 1 || !hanging.contains(body))
            return Job{draw.up_to(draw.one_in(4) ? 8s : 20ms), bad.contains(body) ? 65 : 0};
        if (cancelled.insert(body).second)
            it.time.after(draw.up_to(20s), [&it, body] { it.broker.cancel_running(body); });
        return Job{24h, 0, draw.one_in(2) ? SIGTERM : SIGKILL};
    });

    const auto error = it.run();
    INFO(it.errors.str(), it.broker.history());
    CHECK(it.time.elapsed() < 1h);
    CHECK(it.alone.empty());
    Bodies good, dead;
    for (const auto& body : it.broker.stored)
        if (!cancelled.contains(body))
            bad.contains(body) ? dead.push_back(body + ": exit status 65") : good.push_back(body);
    CHECK(sorted(it.broker.deleted) == sorted(good));
    CHECK(sorted(it.succeeded) == sorted(good));
    CHECK(sorted(it.broker.dead_letters()) == sorted(dead));
    if (!options.end.is_never()) CHECK(error.has_value() == (good.size() < setup.messages));
}

/// Leaves what other workers leave behind: deleted messages, leases that will expire, and retries
/// that will be due. Returns the bodies that are then not ready.
std::set<std::string> work_before(ConsumerRun& it, VirtualTime& draw, std::uint32_t most) {
    std::set<std::string> away;
    auto other = it.broker.connect();
    it.broker.on_delete = [](const std::string&) {};
    for (auto count = draw.below(most + 1); count > 0; --count) {
        const auto got = other.receive("q", {1});
        if (!got) break;
        const auto& message = got->front();
        away.insert(message.body);
        if (draw.one_in(3)) {
            REQUIRE(other.delete_messages("q", {&message.handle, 1}));
        } else if (draw.one_in(2)) {
            it.broker.release(message.handle, static_cast<int>(3 + draw.below(3)));
        }
    }
    return away;
}

/// Draws a drain in which other messages get ahead of those that were ready at its start.
void run_drain_among_others(std::uint64_t seed) {
    INFO("SEED=", seed);
    VirtualTime draw(~seed);
    const auto kind = draw.below(3);
    const QueueSetup setup{.messages = 1 + draw.below(draw.one_in(5) ? 300 : 30),
                           .fifo = kind == 1,
                           .priorities = kind == 2};
    ConsumerRun it(setup, seed);
    it.may_lose_leases = true;
    it.broker.set({.rewind = 3'600});
    const auto check_delete = it.broker.on_delete;
    const auto away = work_before(it, draw, std::min(setup.messages / 2, 12U));
    it.broker.on_delete = check_delete;
    it.options.end = End::when_drained(0);
    const auto ready = it.broker.view().ready;
    const Duration each = 10'000ms / setup.messages;
    if (draw.one_in(3)) {
        it.output.pipe_to_reader(1ms + draw.up_to(each));
    } else {
        it.execute(1 + draw.below(3),
                   [&](const std::string&) { return Job{draw.up_to(2 * each)}; });
    }
    // These come once the drain has looked at the queue.
    bool has_begun = false;
    const auto begin = [&] {
        for (auto count = draw.one_in(3) ? 0 : draw.below(3 * setup.messages); count > 0; --count)
            it.time.after(draw.up_to(8s), [&it, count, priority = kind == 2 ? draw.below(3) : 0] {
                it.broker.put({"n" + std::to_string(count)}, {}, priority);
            });
        if (draw.one_in(3)) it.time.after(draw.up_to(8s), [&it] { it.broker.rewind(); });
    };
    it.options.after_step = [&, check = it.options.after_step](const auto& state, const auto& to) {
        if (!std::exchange(has_begun, true)) begin();
        check(state, to);
    };

    const bool loses_answer = draw.one_in(3);
    if (loses_answer) it.time.after(draw.up_to(8s), [&it] { it.broker.loses_next_delete = true; });

    const auto error = it.run();
    INFO(it.errors.str(), it.broker.history());
    const std::set<std::string> taken(it.taken().begin(), it.taken().end());
    CHECK(taken.size() == it.taken().size());
    const auto newer = std::ranges::count(taken, "n", group_of);
    CHECK(std::cmp_less_equal(newer, kind == 0 ? 0 : ready));
    if (error == Code::partial && loses_answer && it.has_said("answers were lost")) return;
    if (error == Code::partial) {
        // In a plain queue, a rewind puts older messages behind a newer one that was sent back.
        // In a FIFO queue, it puts them behind one that must not start again.
        const bool was_rewound = it.broker.view().generation > 0U;
        CHECK(((kind != 2 && was_rewound) || (kind != 0 && std::cmp_equal(newer, ready))));
        return;
    }
    // A FIFO group that waits for another worker's message has nothing that can be received.
    if (setup.fifo && !away.empty()) return;
    CHECK(!error);
    for (const auto& body : numbered_bodies(setup.messages))
        CHECK_MESSAGE((taken.contains(body) || away.contains(body)), body, " was skipped");
}

}  // namespace

TEST_SUITE("unit/flow") {
    SCENARIO("a drain takes each message that was ready, whatever gets ahead of it") {
        simulation::for_seeds(300, run_drain_among_others);
    }

    SCENARIO("--count takes that many messages, and leaves the others ready") {
        for (const std::uint32_t count : {1U, 16U, 17U, 64U, 65U, 199U}) {
            CAPTURE(count);
            ConsumerRun it({200});
            it.options.end = End::after(count, {});
            CHECK(!it.run());
            CHECK(it.output.lines == numbered_bodies(count));
            CHECK(it.broker.deleted == it.output.lines);
            CHECK(it.broker.view().ready == 200 - count);
        }
    }

    SCENARIO("the messages of a Lambda event stay hidden while it runs, and fail one by one") {
        ConsumerRun it({25});
        it.execute(2, 20s);  // longer than a lease
        it.options.rules.lambda = cmd::LambdaRules{10, "eu-west-1"};
        it.options.end = End::when_empty(0s);
        it.failing = {numbered_bodies(25)[3], numbered_bodies(25)[17]};
        CHECK(!it.run());
        CHECK(it.started.size() == 27);
        CHECK(std::ranges::max(it.batch_sizes) == 10);
        CHECK(sorted(it.broker.deleted) == sorted(numbered_bodies(25)));
    }

    SCENARIO("one Lambda event ends the command at once, even if it is not full") {
        ConsumerRun it({3});
        it.execute(1, 1s);
        it.options.rules.lambda = cmd::LambdaRules{10, "eu-west-1"};
        it.options.end = End::after(10, 20s);
        it.options.end.is_one_batch = true;
        it.time.after(5s, [&] { it.broker.put({"late"}); });
        CHECK(!it.run());
        CHECK(it.broker.deleted == numbered_bodies(3));
    }

    SCENARIO("--drain takes what is ready at the start, and nothing that comes later") {
        ConsumerRun it({40});
        it.options.end = End::when_drained(0);
        it.output.pipe_to_reader(10ms);
        it.time.after(200ms, [&] { it.broker.put({"late"}); });
        CHECK(!it.run());
        CHECK(it.output.lines == numbered_bodies(40));
        CHECK(it.broker.view().ready == 1);
    }

    SCENARIO("--wait counts from the last message, also beyond the longest poll") {
        ConsumerRun it({});
        it.options.end = End::after(3, 100s);
        it.time.after(99s, [&] { it.broker.put({"first"}); });
        it.time.after(198s, [&] { it.broker.put({"second"}); });
        it.time.after(299s, [&] { it.broker.put({"too late"}); });
        CHECK(!it.run());
        CHECK(it.output.lines == Bodies{"first", "second"});
        CHECK(it.time.elapsed() >= 298s);
    }

    SCENARIO("the end of --wait and the end of --timeout are different errors") {
        ConsumerRun it({});
        it.options.timeout = 5s;
        it.options.broker.deadline = it.time.steady() + 5s;
        const auto ends = [&](Code code, Duration after) {
            CHECK((it.run() == code));
            CHECK(std::chrono::floor<std::chrono::seconds>(it.time.elapsed()) == after);
        };
        WHEN("the wait is shorter") {
            it.options.end = End::after(1, 4s);
            ends(Code::empty, 4s);
        }
        WHEN("the timeout is shorter") {
            it.options.end = End::after(1, 6s);
            ends(Code::timed_out, 5s);
        }
    }

    SCENARIO("--parallel runs that many programs at once") {
        ConsumerRun it({12});
        it.options.end = End::when_drained(0);
        it.execute(4, 10s);
        CHECK(!it.run());
        CHECK(it.most_at_once == 4);
        CHECK(sorted(it.broker.deleted) == sorted(it.broker.stored));
        CHECK(it.time.elapsed() < 32s);
    }

    SCENARIO("--wait does not send idle workers home while another one is busy") {
        ConsumerRun it({1});
        it.options.end = End::after(2, 1s);
        it.execute(2, 10s);
        it.time.after(5s, [&] { it.broker.put({"b1"}); });
        CHECK(!it.run());
        CHECK(it.most_at_once == 2);
    }

    SCENARIO("FIFO groups run side by side, each in its order") {
        ConsumerRun it({.messages = 12, .fifo = true});
        it.options.end = End::when_drained(0);
        it.execute(5, 1s);
        CHECK(!it.run());
        CHECK(it.most_at_once == 3);
        CHECK(by_group(it.succeeded) == by_group(it.broker.stored));
    }

    SCENARIO("parallel workers drain a single FIFO group to its end, however they interleave") {
        simulation::for_seeds(100, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it({.messages = 2, .fifo = true, .groups = 1}, seed);
            it.options.end = End::when_drained(0);
            it.execute(3, 0s);
            CHECK(!it.run());
            CHECK(it.succeeded == it.broker.stored);
        });
    }

    SCENARIO("a failed job holds back its FIFO group, and its message is released at the end") {
        ConsumerRun it({.messages = 6, .fifo = true, .groups = 2});
        it.options.end = End::when_drained(0);
        it.execute(1, [](const std::string& body) { return Job{10s, body == "a0" ? 3 : 0}; });
        CHECK((it.run() == Code::partial));
        CHECK(it.started == Bodies{"a0", "b1", "b3", "b5"});
        CHECK(it.has_said("job exited with 3"));
        CHECK(it.broker.view().ready == 3);
    }

    /// A message that comes again is renewed at once. That renewal must not replace the pause.
    SCENARIO("with --follow a message that keeps failing comes back ever more slowly") {
        simulation::for_seeds(20, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it({.messages = 1, .lease = 30}, seed);
            it.options.end = End::never();
            it.execute(1, [](const std::string&) { return Job{0s, 1}; });
            it.stop.raise_after(14s);
            (void)it.run();
            CHECK(it.started.size() == 5);  // after 0, 0, 1, 3 and 7 seconds
        });
    }

    SCENARIO("a lease is renewed for as long as its job runs, also through a failover") {
        ConsumerRun it({1});
        it.execute(1, 10min);
        it.time.after(61s, [&] { it.broker.fail_over(3s); });
        CHECK(!it.run());
        CHECK(it.broker.deleted == Bodies{"a0"});
    }

    SCENARIO("leases are renewed while messages wait for a slow reader") {
        ConsumerRun it({16});
        it.options.end = End::after(16, {});
        it.output.pipe_to_reader(900ms);
        CHECK(!it.run());
        CHECK(it.time.elapsed() > 12s);
        CHECK(it.broker.deleted == numbered_bodies(16));
    }

    SCENARIO("no delay of a reader counts as a read, or uses up an attempt") {
        ConsumerRun it({.messages = 200, .max_receives = 1});
        it.options.end = End::when_drained(0);
        it.output.pipe_to_reader(40s, 2);
        CHECK(it.run() == Code::io);
        CHECK(it.broker.view().ready == 198);
        CHECK(it.broker.deleted == numbered_bodies(2));
    }

    SCENARIO("a queue that limits attempts never has more than 128 messages in flight") {
        simulation::for_seeds(8, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it({.messages = 600, .lease = 30, .max_receives = 1}, seed);
            it.options.end = seed % 2 == 0 ? End::when_drained(0) : End::when_empty(0s);
            if (seed % 4 < 2) it.output.pipe_to_reader(1ms);
            std::size_t most = 0;
            it.options.after_step = [&most, check = it.options.after_step](const auto& state,
                                                                           const auto& actions) {
                check(state, actions);
                most = std::max(most, state.table.all().size());
            };
            CHECK(!it.run());
            CHECK(most == 128);
            CHECK(it.output.lines == it.broker.stored);
            CHECK(sorted(it.broker.deleted) == sorted(it.broker.stored));
        });
    }

    SCENARIO("a stream has many requests under way, also with --follow") {
        for (const auto& end : {End::when_drained(0), End::never()}) {
            ConsumerRun it({.messages = 8'000, .lease = 30});
            it.options.end = end;
            it.broker.on_delete = [](const std::string&) {};
            it.stop.raise_after(20s);
            CHECK(!it.run());
            CHECK(it.output.lines == it.broker.stored);
            CHECK(it.broker.round_trips < 100);  // One request at a time needs 500 or 1,000.
        }
    }

    SCENARIO(
        "a drain that keeps messages holds them until they are read, and never releases them") {
        ConsumerRun it({10});
        it.options.end = End::when_drained(0);
        it.options.keeps = true;
        it.output.pipe_to_reader(5s, 4);
        CHECK(!it.run());
        CHECK(it.time.elapsed() > 20s);
        CHECK(it.broker.view().in_flight >= 6);
        for (const auto& [body, end] : it.broker.lapses())
            CHECK(it.output.first_read.at(body) < end);
    }

    SCENARIO("--until-idle ends once the queue has been empty for that long") {
        ConsumerRun it({1});
        it.options.end = End::when_empty(60s);
        it.time.after(50s, [&] { it.broker.put({"b1"}); });
        it.time.after(115s, [&] { it.broker.put({"too late"}); });
        CHECK(!it.run());
        CHECK(it.output.lines == Bodies{"a0", "b1"});
        CHECK(it.time.elapsed() > 110s);
    }

    SCENARIO("a reader that goes after three lines removes three messages") {
        ConsumerRun it({100});
        it.options.end = End::when_drained(0);
        it.output.pipe_to_reader(10ms, 3);
        CHECK((it.run() == Code::io));
        CHECK(it.broker.deleted == numbered_bodies(3));
        CHECK(it.broker.view().ready == 97);
    }

    SCENARIO("after a signal running jobs finish, and no other begins") {
        ConsumerRun it({10});
        it.options.end = End::never();
        it.execute(2, 20s);
        it.stop.raise_after(1s);
        CHECK(!it.run());
        CHECK(it.broker.deleted.size() == 2);
        CHECK(it.broker.view().ready == 8);
    }

    SCENARIO("a signal leaves no message hidden, at whatever moment it comes") {
        simulation::for_seeds(200, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it({1}, seed);
            it.stop.raise_after(it.time.up_to(15ms));
            (void)it.run();
            CHECK(it.broker.view().in_flight == 0);
        });
    }

    SCENARIO("--follow waits for a broker that is gone") {
        ConsumerRun it({1});
        it.options.end = End::never();
        it.time.after(1s, [&] { it.broker.fail_over(5min); });
        it.time.after(2min, [&] { it.broker.put({"b1"}); });
        it.stop.raise_after(6min);
        CHECK(!it.run());
        CHECK(it.broker.deleted == Bodies{"a0", "b1"});
        CHECK(it.errors.str() ==
              "cmq: the broker is unavailable; trying again: connection closed\n"
              "cmq: still trying: connection refused\n"
              "cmq: the broker is back\n");
    }

    SCENARIO("a worker receives its next message with the delete of the previous one") {
        ConsumerRun it({.messages = 20});
        it.options.end = End::when_empty(0s);
        it.execute(1, 1s);
        WHEN("every answer arrives") {
            CHECK(!it.run());
            CHECK(it.broker.received_with_deletes == 19);
        }
        WHEN("such an answer is lost") {
            it.broker.fail_over_after("BatchDeleteMessage", 1s);
            CHECK(!it.run());
        }
        CHECK(sorted(it.started) == sorted(it.broker.stored));
        CHECK(it.broker.deleted == it.started);
    }

    SCENARIO("a worker that keeps up rarely receives with a delete, until there is a backlog") {
        ConsumerRun it({.messages = 1});
        it.options.end = End::never();
        it.execute(1, 1s);
        for (int number = 1; number < 34; ++number)
            it.time.after(number * 10s,
                          [&it, number] { it.broker.put({"single" + std::to_string(number)}); });
        it.time.after(6min, [&] {
            CHECK(it.broker.empty_receives_with_deletes == 2);
            it.broker.put({"x1", "x2", "x3", "x4"});
        });
        it.stop.raise_after(7min);
        CHECK(!it.run());
        CHECK(it.broker.deleted == it.broker.stored);
        CHECK(it.broker.received_with_deletes == 3);
    }

    SCENARIO("a signal during a delete gives back the messages that come with its answer") {
        ConsumerRun it({.messages = 20});
        it.options.end = End::never();
        it.broker.on_delete = [&](const std::string&) { it.stop.raise_after(0s); };
        CHECK(!it.run());
        CHECK(it.broker.received_with_deletes == 4);
        CHECK(it.taken().size() == 16);
        CHECK(it.broker.view().ready == 4);
    }

    SCENARIO("a parallel drain takes one request for each job") {
        ConsumerRun it({20});
        it.options.end = End::when_drained(0);
        it.execute(4, 1s);
        CHECK(!it.run());
        CHECK(sorted(it.broker.deleted) == sorted(it.broker.stored));
        CHECK(it.broker.round_trips == 25);  // with the queue's description and 4 first receives
    }

    SCENARIO("a single slot takes one request for each job, and no job beyond its limit") {
        ConsumerRun it({20});
        it.execute(1, 1s);
        std::uint32_t jobs = 20;
        WHEN("it drains") { it.options.end = End::when_drained(0); }
        WHEN("it drains with time to spare") {
            it.options.end = End::when_drained(0);
            it.set_timeout(1min);
        }
        WHEN("it counts") { it.options.end = End::after(jobs = 7, {}); }
        CHECK(!it.run());
        CHECK(it.started == numbered_bodies(jobs));
        CHECK(it.broker.received_with_deletes == jobs - 1);
        CHECK(it.broker.empty_receives_with_deletes == 0);
        CHECK(it.broker.view().ready == 20 - jobs);
    }

    SCENARIO("a FIFO queue is printed in long batches, and in order even if an answer is lost") {
        simulation::for_seeds(12, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it(
                {.messages = 700, .fifo = true, .groups = 1 + static_cast<std::uint32_t>(seed % 3)},
                seed);
            it.options.end = seed % 4 < 2 ? End::when_drained(0) : End::after(700, {});
            const bool loses_answer = seed % 2 == 0;
            if (loses_answer)
                it.time.after(it.time.up_to(30ms), [&] { it.broker.loses_next_delete = true; });
            CHECK(!it.run());
            CHECK(sorted(it.output.lines) == sorted(it.broker.stored));
            CHECK(it.broker.deleted == it.output.lines);
            // Batches of 16 need 44. Expired leases come back one at a time for each group.
            CHECK(it.broker.round_trips < (loses_answer ? 128 + 44 : 10));
        });
    }

    SCENARIO("a drain or a count does not end short if the answer to any delete is lost") {
        simulation::for_seeds(120, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            VirtualTime draw(~seed);
            ConsumerRun it({2 + draw.below(12), draw.one_in(2), 30, 1 + draw.below(4)}, seed);
            it.options.end = End::when_drained(0);
            if (draw.one_in(3))
                it.options.end = End::after(it.broker.stored.size(),
                                            draw.one_in(2) ? std::optional(2s) : std::nullopt);
            it.execute(1 + draw.below(4), [&](const auto&) { return Job{draw.up_to(2s)}; });
            it.time.after(draw.up_to(2s), [&] { it.broker.loses_next_delete = true; });
            CHECK(!it.run());
            INFO(it.errors.str(), it.broker.history());
            CHECK(sorted(it.started) == sorted(it.broker.stored));
            CHECK(sorted(it.broker.deleted) == sorted(it.broker.stored));
        });
    }

    SCENARIO("a drain receives nothing with a delete if a lost answer would do harm") {
        ConsumerRun it({5});
        it.options.end = End::when_drained(0);
        it.execute(2, 1s);
        WHEN("it would change the order of the output") {
            it.options.program = {};
            it.options.parallel = 1;
            it.broker.set({.max_in_flight = 2});  // Nothing is received ahead.
        }
        WHEN("it would use an attempt") {
            it.broker.set({.max_receives = 1, .dead_letters = "dead"});
        }
        WHEN("it would use a redelivery") { it.broker.set({.results = true}); }
        WHEN("the message would stay hidden for long") {
            it.broker.set({.visibility_timeout = 61});
        }
        WHEN("the message would be delayed") { it.broker.set({.retry_delay = 300}); }
        WHEN("there may be no time to wait") {
            it.options.timeout = 10s;
            it.options.broker.deadline = it.time.steady() + 10s;
        }
        CHECK(!it.run());
        CHECK(sorted(it.broker.deleted) == sorted(it.broker.stored));
        CHECK(it.broker.received_with_deletes == 0);
    }

    SCENARIO("a drain outlives a failover") {
        ConsumerRun it({.messages = 20, .lease = 61});  // Deletes receive nothing.
        it.options.end = End::when_drained(0);
        it.execute(1, 1s);
        WHEN("the answer to a delete is lost") {
            it.broker.fail_over_after("BatchDeleteMessage", 1s);
            CHECK(!it.run());
            CHECK(it.broker.deleted == it.broker.stored);
        }
        WHEN("the answer to a receive is lost") {
            it.time.after(5s, [&] { it.broker.fail_over_after("BatchReceiveMessage", 1s); });
            CHECK((it.run() == Code::partial));
            CHECK(it.has_said("answers were lost"));
            CHECK(it.broker.deleted.size() == 19);
            CHECK(it.broker.view().in_flight == 1);
        }
        WHEN("the answer to the first receive is lost") {
            it.broker.fail_over_after("BatchReceiveMessage", 1s);
            CHECK((it.run() == Code::partial));
            CHECK(it.broker.deleted.size() == 19);
        }
    }

    SCENARIO("--until-empty waits for retries, but not for a message that was sent with a delay") {
        ConsumerRun it({3});
        it.broker.set({.retry_delay = 60, .max_retry_delay = 600});
        it.broker.put({"delayed"}, 1h);
        it.options.end = End::when_empty(0s);
        it.execute(2, [&](const std::string& body) {
            return Job{1s, body == "b1" && std::ranges::count(it.started, body) < 3 ? 1 : 0};
        });
        CHECK(!it.run());  // a message counts by its last run
        CHECK(sorted(it.broker.deleted) == numbered_bodies(3));
        CHECK(it.time.elapsed() > 180s);
        CHECK(it.time.elapsed() < 190s);
        CHECK(it.broker.view().delayed == 1);
    }

    SCENARIO("--until-empty waits for a message that another consumer has") {
        ConsumerRun it({.messages = 2, .lease = 100});
        it.options.end = End::when_empty(0s);
        auto other = it.broker.connect();
        const auto taken = other.receive("q", {});
        REQUIRE(taken);
        WHEN("that one dies") {
            CHECK(!it.run());
            CHECK(it.output.lines == Bodies{"b1", "a0"});
        }
        WHEN("the broker is away for a while, long after the last message") {
            it.time.after(50s, [&] { it.broker.fail_over(20s); });
            CHECK(!it.run());
            CHECK(it.output.lines == Bodies{"b1", "a0"});
        }
        WHEN("the broker stays away") {
            it.time.after(50s, [&] { it.broker.fail_over(1h); });
            CHECK((it.run() == Code::unreachable));
            CHECK(it.time.elapsed() < 100s);
        }
        WHEN("--timeout comes first") {
            it.options.timeout = 50s;
            it.options.broker.deadline = it.time.steady() + 50s;
            CHECK((it.run() == Code::timed_out));
        }
        WHEN("that one deletes it") {
            it.broker.on_delete = [](const std::string&) {};
            const auto consumer = it.time.start([&] {
                it.time.pass(50s);
                (void)other.delete_messages("q", Bodies{taken->front().handle});
            });
            CHECK(!it.run());
            CHECK(it.broker.deleted == Bodies{"b1", "a0"});
            CHECK(it.output.lines == Bodies{"b1"});
            CHECK(it.time.elapsed() < 52s);
        }
    }

    SCENARIO("--until-empty keeps all its workers for the messages that jobs send") {
        ConsumerRun it({1});
        it.options.end = End::when_empty(0s);
        it.execute(3, 20s);
        it.time.after(10s, [&] { it.broker.put({"b1", "c2"}); });
        CHECK(!it.run());
        CHECK(it.most_at_once == 3);
    }

    SCENARIO("--until-empty does not wait for FIFO messages behind a delayed one") {
        ConsumerRun it({.fifo = true});
        it.broker.set({.delay = 900});
        it.broker.put({"a0"});
        it.broker.set({.delay = 0});
        it.broker.put({"a1", "b2"});
        it.options.end = End::when_empty(0s);
        CHECK(!it.run());
        CHECK(it.output.lines == Bodies{"b2"});
        CHECK(it.time.elapsed() < 5s);
    }

    SCENARIO("a reader that waits for the exit is awaited, unless the options say otherwise") {
        ConsumerRun it({.messages = 5, .lease = 30});
        it.options.end = End::when_drained(0);
        it.output.pipe_to_reader(1h);
        WHEN("they do not") {
            it.stop.raise_after(1min);
            CHECK(it.run().has_value());
            CHECK(it.time.elapsed() > 1min);
            CHECK(it.broker.view().ready == 5);
        }
        WHEN("--no-await-reader is given") {
            it.options.reader = cmd::ReaderWait::Mode::never;
            it.broker.on_delete = [](const std::string&) {};
            CHECK(!it.run());
            CHECK(it.broker.deleted == numbered_bodies(5));
        }
        WHEN("--no-ack is given") {
            it.options.keeps = true;
            it.options.reader = cmd::ReaderWait::Mode::until_stalled;
            CHECK(!it.run());
            CHECK(std::chrono::floor<std::chrono::seconds>(it.time.elapsed()) == 10s);
            CHECK(it.broker.view().in_flight == 5);
        }
    }

    SCENARIO("a drain runs each job once, although a suspension brings the failed ones back") {
        ConsumerRun it({20});
        it.options.end = End::when_drained(0);
        it.may_lose_leases = true;
        it.execute(1, [&](const std::string&) { return Job{1s, it.started.size() <= 5 ? 1 : 0}; });
        it.time.after(10s, [&] { it.time.suspend(1min); });
        CHECK((it.run() == Code::partial));
        CHECK(it.started == numbered_bodies(20));
        CHECK(it.broker.deleted.size() == 15);
        CHECK(it.broker.view().ready == 5);
    }

    SCENARIO("a deadline leaves no message hidden, and uses up no attempt") {
        for (std::uint64_t seed = 1; seed <= 10; ++seed) {
            CAPTURE(seed);
            ConsumerRun it({.messages = 3'000, .max_receives = 1}, seed);
            it.options.end = End::never();
            it.set_timeout(std::chrono::milliseconds{50 + it.time.below(100)});
            CHECK((it.run() == Code::timed_out));
            CHECK(it.broker.view().ready == 3'000 - it.output.lines.size());
        }
    }

    SCENARIO("without its broker, a consumer keeps one time limit, and obeys a signal") {
        simulation::for_seeds(20, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            ConsumerRun it({.messages = 1'000, .lease = 30}, seed);
            const bool is_stopped = seed % 4 < 2;
            it.options.end = is_stopped ? End::never() : End::when_drained(0);
            it.broker.is_silent = seed % 2 == 0;
            it.time.after(10ms + it.time.up_to(20ms), [&] { it.broker.fail_over(1h); });
            if (is_stopped) it.stop.raise_after(1s);
            const auto error = it.run();
            INFO(it.errors.str());
            CHECK((is_stopped || error.has_value()));
            // A request that a silent broker may have carried out is repeated once.
            CHECK(it.time.elapsed() < (is_stopped || !it.broker.is_silent ? 6s : 35s));
        });
    }

    SCENARIO("after a signal, a job's delete outlasts an outage for as long as its lease holds") {
        ConsumerRun it({.messages = 2, .lease = 60});
        it.options.end = End::never();
        it.execute(1, 2s);
        it.time.after(1s, [&] { it.broker.fail_over(45s); });
        it.stop.raise_after(1s);
        CHECK(!it.run());
        CHECK(it.broker.deleted == Bodies{"a0"});
        CHECK(it.broker.view().ready == 1);
    }

    SCENARIO("--job-timeout ends a program that hangs, and counts a failure") {
        ConsumerRun it({.messages = 2, .max_receives = 1});
        it.options.end = End::when_drained(0);
        it.options.rules.timeout = 2h;
        const auto hangs_until = [&](int signal, Duration took, const char* said) {
            it.execute(1, [signal](const std::string& body) {
                return body == "a0" ? Job{24h, 0, signal} : Job{2h - 1s};
            });
            CHECK((it.run() == Code::partial));
            CHECK(it.broker.deleted == Bodies{"b1"});
            CHECK(it.broker.dead_letters() == Bodies{"a0: timeout after 2h"});
            CHECK(std::chrono::floor<std::chrono::seconds>(it.time.elapsed()) == 4h - 1s + took);
            CHECK(it.has_said(said));
        };
        it.options.hides_for = 1h;  // few renewals
        WHEN("it exits with 0 on SIGTERM") { hangs_until(SIGTERM, 0s, "job timed out after 2h ("); }
        WHEN("it ignores SIGTERM") { hangs_until(SIGKILL, 5s, "after 2h, and was killed ("); }
    }

    SCENARIO("a program that outlasts SIGKILL does not hold up its worker") {
        ConsumerRun it({1});
        it.options.rules.timeout = 1s;
        it.execute(1, [](const std::string&) { return Job{24h, 0, 0}; });
        CHECK((it.run() == Code::internal));
        CHECK(it.has_said("still runs after SIGKILL"));
        CHECK(it.broker.view().ready == 1);
    }

    SCENARIO("--dead-letter-exit skips the remaining attempts, and frees the FIFO group") {
        ConsumerRun it({.messages = 3, .fifo = true, .groups = 1, .max_receives = 3});
        it.options.rules.dead_letter_exit = 65;
        it.execute(1, [](const std::string& body) {
            return Job{1s, body == "a0" ? 65 : body == "a1" ? 1 : 0};
        });
        WHEN("each message is tried once") {
            it.options.end = End::when_drained(0);
            CHECK((it.run() == Code::internal));
            CHECK(it.started == Bodies{"a0", "a1"});
            CHECK(it.broker.dead_letters() == Bodies{"a0: exit status 65"});
            CHECK(it.has_said("1 moved to \"dead\", the others will be delivered again"));
        }
        WHEN("it works until the queue is empty") {
            it.options.end = End::when_empty(0s);
            CHECK((it.run() == Code::partial));
            CHECK(it.started == Bodies{"a0", "a1", "a1", "a1", "a2"});
            CHECK(it.broker.dead_letters() == Bodies{"a0: exit status 65", "a1: exit status 1"});
            CHECK(it.has_said("2 of 3 messages failed; all of them moved to \"dead\""));
        }
    }

    SCENARIO("a delete or a release is repeated for as long as the lease holds") {
        ConsumerRun it({.messages = 1, .lease = 60, .max_receives = 1});
        it.execute(1, 2s);
        Duration outage = 45s;
        it.time.after(1s, [&] { it.broker.fail_over(outage); });
        WHEN("the job succeeds") {
            CHECK(!it.run());
            CHECK(it.broker.deleted == Bodies{"a0"});
        }
        WHEN("the job fails") {
            it.execute(1, [](const std::string&) { return Job{2s, 3}; });
            it.options.end = End::when_empty(0s);
            CHECK((it.run() == Code::unreachable));  // The outage has outlasted its limit.
            CHECK(it.broker.dead_letters() == Bodies{"a0: exit status 3"});
        }
        WHEN("the broker stays away") {
            outage = 1h;
            CHECK(it.run().has_value());
            CHECK(it.has_said("may not have been deleted"));
            CHECK(it.time.elapsed() < 3min);
        }
        CHECK(it.started == Bodies{"a0"});
    }

    SCENARIO("a lease that ends while its renewal waits for the broker is reported as lost") {
        for (auto outage = 5500ms; outage < 9s; outage += 300ms) {
            ConsumerRun it({1});
            it.may_lose_leases = true;
            it.execute(1, 20s);
            it.time.after(1s, [&] { it.broker.fail_over(outage); });
            CHECK((it.run() == Code::partial));
            CHECK(it.has_said("will be delivered again: its lease was lost"));
        }
    }

    SCENARIO("a failing worker backs off only while the broker knows a healthy one") {
        ConsumerRun it({.messages = 40, .max_receives = 1});
        it.options.end = End::when_empty(0s);
        it.execute(1, [](const std::string&) { return Job{1ms, 1}; });
        it.broker.has_healthy_peer = true;
        std::size_t beside_peer = 0;
        it.time.after(40s, [&] {
            beside_peer = it.started.size();
            it.broker.has_healthy_peer = false;
        });
        CHECK((it.run() == Code::internal));
        CHECK(beside_peer == 10);  // three at once, then after pauses of 250 ms to 16 s
        CHECK(it.time.elapsed() < 45s);
        CHECK(it.has_said("40 of 40 messages failed; all of them moved"));
    }

    SCENARIO("a repeated delete does not hide that the lease had expired") {
        ConsumerRun it({1});
        it.may_lose_leases = true;
        it.execute(1, 20s);
        it.time.after(1s, [&] { it.broker.fail_over(10s); });
        it.broker.fail_over_after("BatchDeleteMessage", 1s);
        CHECK((it.run() == Code::partial));
        CHECK(it.has_said("will be delivered again: its lease was lost"));
    }

    SCENARIO("--until-empty --wait waits only for the first message") {
        ConsumerRun it({});
        it.options.end = End::when_empty(0s, 100s);
        WHEN("one comes") {
            it.time.after(50s, [&] { it.broker.put({"a0"}); });
            CHECK(!it.run());
            CHECK(it.output.lines == Bodies{"a0"});
            CHECK(it.time.elapsed() < 55s);
        }
        WHEN("none comes") {
            CHECK((it.run() == Code::empty));
            CHECK(it.time.elapsed() >= 100s);
        }
    }

    SCENARIO("a consumer keeps its promises however its events interleave") {
        simulation::for_seeds(200, run_at_random);
    }

    SCENARIO("a consumer accounts for every message when it loses leases, or runs out of time") {
        simulation::for_seeds(300, run_with_lost_leases);
    }

    SCENARIO("only bad messages become dead letters among batches, cancels and lone jobs") {
        simulation::for_seeds(200, run_with_batches_and_cancels);
    }
}

}  // namespace cmq::flow_test
