// The consumer's machine by itself: events in, and the tasks that must come out.
#include "flow/receive/machine.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "tests/unit/flow/machine_invariants.h"

namespace cmq::flow_test {
namespace {

using namespace std::chrono_literals;
using namespace cmd::receiving;
using cmd::JobFailure;
using cmd::JobRun;

/// Returns a task as the tests write it: "receive 16", "delete 1 2 +16".
struct TaskText {
    std::string operator()(const Receive& task) const {
        return "receive " + std::to_string(task.count);
    }
    std::string operator()(const Extend& task) const { return "extend " + task.handle; }
    std::string operator()(const Delete& task) const {
        return "delete " + span(task.handles.front(), task.handles.back()) +
               (task.next > 0 ? " +" + std::to_string(task.next) : "");
    }
    std::string operator()(const Release& task) const {
        return (task.failure ? "fail " : "release ") + task.handle;
    }
    std::string operator()(const Look& /*task*/) const { return "look"; }
    std::string operator()(const ListWorkers& /*task*/) const { return "list"; }
    std::string operator()(const ListReady& /*task*/) const { return "peek"; }
    std::string operator()(const CheckCancelled& task) const {
        return "check " + task.receipts.front().handle;
    }
    std::string operator()(const Start& task) const {
        return "start " + span(task.messages.front()->handle, task.messages.back()->handle);
    }
    std::string operator()(const PrintUnstored& /*task*/) const { return "print"; }
    std::string operator()(const Finish& /*task*/) const { return "finish"; }
    static std::string span(const std::string& first, const std::string& last) {
        return first == last ? first : first + ".." + last;
    }
};

client::QueueDetails plain_queue() {
    client::QueueDetails queue;
    queue.attributes.visibility_timeout = 30;
    queue.purged = 0;
    return queue;
}

/// Returns the default attributes with one of them changed.
template <class Field, class Value>
broker::Attributes attributes_with(Field broker::Attributes::*field, Value value) {
    broker::Attributes attributes;
    attributes.*field = static_cast<Field>(value);
    return attributes;
}

/// Answers a machine's tasks. Each function returns the tasks that follow, and any exit.
class Script {
public:
    explicit Script(Rules rules, client::QueueDetails queue = plain_queue())
        : machine_{std::move(rules), std::move(queue), now_} {}

    std::string pass(std::chrono::milliseconds time = {}) {
        now_ = {now_.steady + time, now_.wall + time};
        return step(TimePassed{});
    }
    std::string step(Event event) {
        auto actions = cmd::receiving::step(machine_, {std::move(event)}, now_);
        if (checks_invariants) CHECK(broken_invariant(machine_, actions) == "");
        has_abandoned |= actions.abandons_requests;
        std::string text;
        for (auto& task : actions.tasks) {
            text += (text.empty() ? "" : ", ") + std::visit(TaskText{}, task.work);
            tasks_.push_back(std::move(task));
        }
        for (const auto& notice : actions.notices) said += notice.text + '\n';
        if (!actions.exit) return text;
        if (!*actions.exit) error = actions.exit->error();
        return text + "exit";
    }
    template <class Work>
    std::size_t pending() const {
        return std::ranges::count_if(
            tasks_, [](const Task& task) { return std::holds_alternative<Work>(task.work); });
    }
    template <class Work>
    const Work& oldest() const {
        const auto found = std::ranges::find_if(
            tasks_, [](const Task& task) { return std::holds_alternative<Work>(task.work); });
        REQUIRE(found != tasks_.end());
        return std::get<Work>(found->work);
    }
    /// Answers the oldest task of this kind with Answer{task, results...}.
    template <class Answer, class Work, class... Results>
    std::string answer(Results... results) {
        const auto found = std::ranges::find_if(
            tasks_, [](const Task& task) { return std::holds_alternative<Work>(task.work); });
        REQUIRE(found != tasks_.end());
        const auto task = std::move(*found);
        tasks_.erase(found);
        if constexpr (requires(Answer made) { made.task; }) {
            return step(Answered{task.lane, task.slot,
                                 Answer{std::get<Work>(task.work), std::move(results)...}});
        } else {
            return step(Answered{task.lane, task.slot, Answer{std::move(results)...}});
        }
    }

    /// New messages have the handles 1, 2, 3 ..., which are their keys, too.
    std::string deliver(std::size_t count, std::size_t bytes = 1) {
        std::vector<client::Message> messages;
        for (; count > 0; --count)
            messages.push_back(message(std::to_string(handles_ + 1), 1, bytes));
        return answer<Received, Receive>(std::move(messages));
    }
    std::string redeliver(const std::string& id) {
        return answer<Received, Receive>(std::vector{message(id, 2, 1)});
    }
    std::string deliver_nothing() { return answer<Received, Receive>(fail(Code::empty, "")); }
    std::string print(std::size_t count, std::vector<Key> confirmed = {}) {
        return answer<Passed, Start>(count, std::move(confirmed));
    }
    std::string end_job(bool succeeds) {
        JobRun run;
        run.failures = {succeeds ? std::nullopt
                                 : std::optional(JobFailure{"exit status 1", "exited with 1"})};
        return answer<JobEnded, Start>(std::move(run));
    }
    std::string deleted(std::vector<client::NotDeleted> refused = {}) {
        return answer<Deleted, Delete>(std::move(refused), false, std::vector<client::Message>{});
    }
    std::string released(client::LeaseOutcome outcome = {"retry"}) {
        return answer<Released, Release>(std::move(outcome));
    }
    std::string finished() { return answer<Finished, Finish>(); }

    const State& state() const { return machine_; }

    bool checks_invariants = true, has_abandoned = false;
    std::string said;
    std::optional<Error> error;

private:
    client::Message message(const std::string& id, std::uint64_t receives, std::size_t bytes) {
        client::Message made;
        made.id = id;
        made.body.assign(bytes, 'x');
        made.receives = receives;
        made.handle = std::to_string(++handles_);
        made.next_visible =
            made.first_received +
            std::chrono::seconds{
                machine_.queue.value_or(plain_queue()).attributes.visibility_timeout};
        return made;
    }

    Now now_{Steady{} + 1h, Stamp{}};
    State machine_;
    std::deque<Task> tasks_;
    std::uint64_t handles_ = 0;
};

Rules worker(End end) { return {.end = end, .use = Rules::Use::run, .batch = 1}; }

/// Drains `jobs` failing jobs of a millisecond each, and returns how often the machine has looked
/// at a held message. The times of the renewals are as scattered as those of the jobs.
std::uint64_t visits_for_failing_jobs(std::uint64_t jobs, int lease_seconds) {
    auto queue = plain_queue();
    queue.attributes.visibility_timeout = lease_seconds;
    Script it(worker(End::when_drained(jobs)), queue);
    it.checks_invariants = false;  // That walks the table.
    it.pass();
    for (std::uint64_t job = 0; job < jobs; ++job) {
        it.deliver(1);
        it.pass(1ms);
        while (it.pending<Extend>() > 0) it.answer<Extended, Extend>(Stamp{});
        it.end_job(false);
    }
    it.finished();
    for (std::uint64_t job = 0; job < jobs; ++job) it.released();
    CHECK(it.error.value_or(Error{}).code == Code::internal);
    return it.state().table.visits();
}

}  // namespace

TEST_SUITE("unit/flow") {
    SCENARIO("a message in a pipe is renewed until it is read, and only then deleted") {
        Script it({.end = End::after(2, {}), .is_paced = true});
        CHECK(it.pass() == "receive 2");
        CHECK(it.deliver(2) == "start 1");
        CHECK(it.print(1).empty());
        CHECK(it.pass(9s).empty());
        CHECK(it.pass(1s) == "extend 1, extend 2");
        CHECK(it.step(Confirmed{{1}}) == "delete 1");
        CHECK(it.deleted() == "start 2");
        CHECK(it.print(1).empty());
        CHECK(it.step(ReaderIs::gone) == "finish");
        CHECK(it.finished() == "release 2");
        CHECK(it.released() == "exit");
        CHECK(it.error.value_or(Error{}).message ==
              "1 message was printed but not read; it went back to the queue");
    }

    SCENARIO("a pipe is fed while a delete is under way, and later deletes gather behind it") {
        auto queue = plain_queue();
        queue.attributes.fifo = true;
        WHEN("the queue is FIFO") {}
        WHEN("it is not") { queue.attributes.fifo = false; }
        Script it({.end = End::after(16, {}), .is_paced = true}, queue);
        it.pass();
        CHECK(it.deliver(16) == "start 1");
        CHECK(it.print(1, {1}) == "delete 1, start 2");
        for (std::uint64_t key = 2; key < 16; ++key)
            CHECK(it.print(1, {key}) == "start " + std::to_string(key + 1));
        CHECK(it.print(1, {16}) == (queue.attributes.fifo ? "" : "delete 2..16"));
        CHECK(it.deleted() == (queue.attributes.fifo ? "delete 2..16" : ""));
        CHECK(it.deleted() == "finish");
        CHECK(it.finished() == "exit");
        CHECK(!it.error);
    }

    SCENARIO("gathered deletes are sent after the consumer has stopped, and after a failed one") {
        Script it({.end = End::after(16, {}), .is_paced = true});
        it.pass();
        it.deliver(16);
        for (std::uint64_t key = 1; key < 16; ++key) it.print(1, {key});
        it.print(1);
        CHECK(it.step(Signalled{}) == "finish");
        CHECK(it.finished() == "release 16");
        CHECK(it.released().empty());
        CHECK(it.answer<Deleted, Delete>(fail(Code::unknown_outcome, "")) == "delete 2..15");
        CHECK(it.deleted() == "exit");
        CHECK(it.state().holding.undeleted == 1);
    }

    SCENARIO("the window widens with each full answer, where the queue and the bytes allow it") {
        struct Row {
            const char* name;
            broker::Attributes attributes;
            std::size_t count, bytes;
            const char* next;
        };
        for (const auto& row :
             {Row{"full", {}, 16, 1, "start 1..16, receive 16"},
              Row{"short", {}, 15, 1, "start 1..15"}, Row{"large", {}, 16, 600'000, "start 1..16"},
              Row{"FIFO", attributes_with(&broker::Attributes::fifo, true), 16, 1, "start 1..16"},
              Row{"rate", attributes_with(&broker::Attributes::rate, 1), 16, 1, "start 1..16"},
              Row{"limit", attributes_with(&broker::Attributes::max_in_flight, 99), 16, 1,
                  "start 1..16"}}) {
            CAPTURE(row.name);
            auto queue = plain_queue();
            queue.attributes = row.attributes;
            Script it({.end = End::never()}, queue);
            CHECK(it.pass() == "receive 16");
            CHECK(it.deliver(row.count, row.bytes) == row.next);
        }
    }

    SCENARIO("the window stays narrow where a lost lease costs an attempt, or leases are short") {
        struct Row {
            int visibility_timeout, max_receives;
            std::size_t batches;
        };
        for (const auto& row : {Row{2, 0, 16}, Row{30, 5, 8}}) {
            auto queue = plain_queue();
            queue.attributes.visibility_timeout = row.visibility_timeout;
            queue.attributes.max_receives = row.max_receives;
            Script it({.end = End::never()}, queue);
            it.pass();
            std::size_t batches = 0;
            for (; batches < 200 && it.pending<Receive>() > 0; ++batches)
                it.deliver(16, 9'000);  // too large for long batches
            CHECK(batches == row.batches);
        }
    }

    SCENARIO("a wide window has long batches, and the other limits count messages") {
        struct Row {
            int visibility_timeout, max_receives;
            std::size_t bytes, longest, messages;
        };
        for (const auto& row : {Row{600, 0, 1, 128, 8'192}, Row{2, 0, 1, 16, 256},
                                Row{600, 5, 16'000, 16, 128}, Row{600, 0, 16'000, 16, 512}}) {
            auto queue = plain_queue();
            queue.attributes.visibility_timeout = row.visibility_timeout;
            queue.attributes.max_receives = row.max_receives;
            Script it({.end = End::never()}, queue);
            it.checks_invariants = false;  // They would take minutes here.
            it.pass();
            for (Key first = 1; first < 160; first += 16) {  // Deletes leave room for a long batch.
                std::vector<Key> keys(16);
                std::iota(keys.begin(), keys.end(), first);
                it.deliver(16, row.bytes);
                it.print(16, keys);
                it.deleted();
            }
            std::size_t longest = 0, messages = 0;
            while (messages < 10'000 && it.pending<Receive>() > 0) {
                const std::size_t count = it.oldest<Receive>().count;
                it.deliver(count, row.bytes);
                longest = std::max(longest, count);
                messages += count;
            }
            CHECK(longest == row.longest);
            CHECK(messages <= row.messages);
            CHECK(messages > row.messages - longest);
        }
    }

    SCENARIO("a FIFO queue gets long receives if the output keeps up and the limits allow it") {
        struct Row {
            const char* name;
            std::size_t count, bytes;
            std::chrono::milliseconds printing;
            End end;
            int max_in_flight;
            const char* next;
        };
        for (const auto& row :
             {Row{"follow", 16, 8'000, 0ms, End::never(), 0, "delete 1..16 +128"},
              Row{"drain", 16, 1, 0ms, End::when_drained(999), 0, "delete 1..16 +128"},
              Row{"count", 16, 1, 0ms, End::after(99, {}), 0, "delete 1..16 +83"},
              Row{"short", 15, 1, 0ms, End::never(), 0, "delete 1..15 +16"},
              Row{"large", 16, 8'200, 0ms, End::never(), 0, "delete 1..16 +16"},
              Row{"slow", 16, 1, 250ms, End::never(), 0, "delete 1..16 +16"},
              Row{"limit", 16, 1, 0ms, End::never(), 999, "delete 1..16 +16"}}) {
            CAPTURE(row.name);
            auto queue = plain_queue();
            queue.attributes.fifo = true;
            queue.attributes.max_in_flight = row.max_in_flight;
            Script it({.end = row.end}, queue);
            CHECK(it.pass() == "receive 16");
            it.deliver(row.count, row.bytes);
            it.pass(row.printing);
            CHECK(it.print(row.count, it.oldest<Start>().keys) == row.next);
        }
    }

    SCENARIO("one long receive replaces a narrow window, and waits for the deletes before it") {
        struct Row {
            std::uint64_t ready;
            int max_receives;
            std::size_t bytes;
            const char *after_answer, *after_delete;
        };
        for (const auto& row : {Row{999, 5, 1, "start 1..16", "receive 128"},
                                Row{100, 0, 1, "start 1..16", "receive 84"},
                                Row{144, 0, 8'000, "start 1..16", "receive 128"},
                                Row{145, 0, 1, "start 1..16, receive 16", "receive 16"},
                                Row{999, 5, 8'200, "start 1..16, receive 16", "receive 16"}}) {
            CAPTURE(row.ready);
            auto queue = plain_queue();
            queue.attributes.max_receives = row.max_receives;
            Script it({.end = End::when_drained(row.ready)}, queue);
            it.pass();
            CHECK(it.deliver(16, row.bytes) == row.after_answer);
            CHECK(it.print(16, it.oldest<Start>().keys) == "delete 1..16");
            CHECK(it.deleted() == row.after_delete);
        }
    }

    SCENARIO("what a stalled reader leaves of a long FIFO batch goes back") {
        auto queue = plain_queue();
        queue.attributes.fifo = true;
        queue.attributes.results = true;  // Deletes receive nothing.
        Script it({.end = End::when_drained(999), .is_paced = true}, queue);
        it.pass();
        it.deliver(16);
        while (it.pending<Start>() > 0) {
            const auto keys = it.oldest<Start>().keys;
            it.print(keys.size(), keys);
            it.deleted();
        }
        CHECK(it.oldest<Receive>().count == 128);
        CHECK(it.deliver(128) == "start 17..18");
        it.print(2);
        CHECK(it.pass(999ms).empty());
        it.pass(1ms);
        CHECK(it.pending<Release>() == 126);
    }

    SCENARIO("what came ahead goes back when the output slows, and so do the answers behind it") {
        Script it({.end = End::never()});
        it.pass();
        it.deliver(16);
        CHECK(it.deliver(16) == "receive 16");
        CHECK(it.pass(999ms).empty());
        it.pass(1ms);
        CHECK(it.pending<Release>() == 16);
        it.deliver(16);
        CHECK(it.pending<Release>() == 32);
        CHECK(it.pending<Receive>() == 0);
    }

    SCENARIO("a drain that keeps messages stops when one comes again, and does not print it") {
        Script it({.end = End::when_drained(3), .keeps = true, .is_paced = true});
        it.pass();
        CHECK(it.deliver(2) == "start 1..2");
        CHECK(it.print(2, {1, 2}) == "receive 1");
        CHECK(it.redeliver("1") == "finish");
        CHECK(it.finished() == "release 3");
        CHECK(it.released() == "exit");
        CHECK(it.error.value_or(Error{}).code == Code::partial);
    }

    SCENARIO("with a count, a failed job stays hidden until the end") {
        Script it(worker(End::after(2, {})));
        CHECK(it.pass() == "receive 1");
        CHECK(it.deliver(1) == "start 1");
        CHECK(it.end_job(false) == "receive 1");
        CHECK(it.deliver(1) == "start 2");
        CHECK(it.pass(10s) == "extend 1, extend 2, check 2");
        CHECK(it.end_job(true) == "delete 2");
        CHECK(it.deleted() == "finish");
        CHECK(it.finished() == "fail 1");
        CHECK(it.released() == "exit");
        CHECK(it.error.value_or(Error{}).message.starts_with("1 of 2 messages failed"));
    }

    SCENARIO("a worker asks every five seconds, and only the answer that names a job ends it") {
        Script it(worker(End::after(1, {})));
        const auto& confirmed = it.state().cancels.confirmed;
        it.pass();
        it.deliver(1);
        CHECK(it.pass(4'999ms).empty());
        CHECK(it.pass(1ms) == "check 1");
        it.answer<CancelsChecked, CheckCancelled>(fail(Code::unreachable, ""));
        CHECK(it.pass(5s) == "extend 1, check 1");
        it.answer<Extended, Extend>(fail(Code::not_found, ""));
        it.answer<CancelsChecked, CheckCancelled>(std::vector<std::string>{});
        CHECK(confirmed.empty());
        CHECK(it.pass(5s) == "check 1");
        it.answer<CancelsChecked, CheckCancelled>(std::vector<std::string>{"1"});
        CHECK(confirmed.contains(1));
        CHECK(it.answer<JobEnded, Start>(
                  JobRun{.failures = {JobFailure{}}, .is_cancelled = true}) == "finish");
        CHECK(it.finished() == "exit");
        CHECK(it.error.value_or(Error{}).code == Code::internal);
    }

    SCENARIO("after a signal a running job ends, and nothing more is received") {
        Script it(worker(End::never()));
        it.pass();
        it.deliver(1);
        CHECK(it.step(Signalled{}).empty());
        CHECK(it.end_job(true) == "delete 1");
        CHECK(it.deleted() == "finish");
        CHECK(it.finished() == "exit");
    }

    SCENARIO("a drain deletes a successful job that returns, and does not run it again") {
        Script it(worker(End::when_drained(2)));
        it.pass();
        it.deliver(1);
        it.end_job(true);
        CHECK(it.deleted({{"1", {Code::not_found, ""}, {"retry", 0, "", "timeout"}}}) ==
              "receive 1");
        CHECK(it.redeliver("1") == "delete 2");
        CHECK(it.deleted() == "receive 1");
        CHECK(it.deliver(1) == "start 3");
        it.end_job(true);
        CHECK(it.deleted() == "finish");
        CHECK(it.finished() == "exit");
        CHECK(!it.error);
    }

    SCENARIO("a drain holds a job that returns after it failed or released itself") {
        Script it(worker(End::when_drained(2)));
        it.pass();
        it.deliver(1);
        std::string last_tasks = "release 2";
        WHEN("it failed") {
            it.end_job(false);
            last_tasks += ", fail 1";
        }
        WHEN("it released itself, and exited with 0") {
            it.end_job(true);
            it.deleted({{"1", {Code::not_found, ""}, {"retry", 1, "", "release"}}});
        }
        it.pass(1s);
        CHECK(it.redeliver("1") == "receive 1");
        CHECK(it.deliver(1) == "start 3");
        it.end_job(true);
        CHECK(it.deleted() == "finish");
        CHECK(it.finished() == last_tasks);
    }

    SCENARIO("a drain deletes a job that returns before its first delete is refused") {
        auto rules = worker(End::when_drained(3));
        rules.slots = 2;
        auto queue = plain_queue();
        queue.attributes.results = true;  // Deletes receive nothing.
        Script it(rules, queue);
        it.pass();
        it.deliver(1);
        CHECK(it.end_job(true) == "delete 1");
        it.pass(1ms);
        CHECK(it.redeliver("1") == "receive 1");
        CHECK(it.deleted({{"1", {Code::not_found, ""}, {"retry", 0, "", "timeout"}}}) ==
              "delete 2, receive 1");
    }

    SCENARIO("the work for failed jobs grows in proportion to their number") {
        for (const int lease : {1, 30}) {
            CAPTURE(lease);
            CHECK(visits_for_failing_jobs(40'000, lease) <=
                  15 * visits_for_failing_jobs(4'000, lease));
        }
    }

    SCENARIO("a printed message that was purged before its delete is no error") {
        Script it({.end = End::when_drained(1)});
        it.pass();
        it.deliver(1);
        it.print(1, {1});
        CHECK(it.deleted({{"1", {Code::not_found, ""}, {"gone"}}}) == "finish");
        CHECK(it.finished() == "exit");
        CHECK(!it.error);
        CHECK(it.said.empty());
    }

    SCENARIO("no more than 16 MiB stay ahead when bodies grow") {
        Script it({.end = End::never()});
        it.pass();
        for (Key first = 1; first < 160; first += 16) {
            it.deliver(16);
            std::vector<Key> keys(16);
            std::iota(keys.begin(), keys.end(), first);
            it.print(16, keys);
            it.deleted();
        }
        REQUIRE(it.pending<Receive>() > 3);
        it.deliver(16, 900'000);
        CHECK(it.pending<Release>() == 0);
        it.deliver(16, 900'000);
        it.deliver(16);
        CHECK(it.pending<Release>() == 32);
    }

    SCENARIO("all deletes share the time limit of an outage, and a job outlasts it") {
        const Retrying refused{{Code::unreachable, "refused"}};
        const auto delete_for_five_seconds = [&](Script& it) {
            it.step(refused);
            it.pass(4'999ms);
            it.step(refused);
            CHECK(!it.state().outage.expired);
            it.pass(1ms);
            it.step(refused);
        };
        WHEN("the message was printed") {
            Script it({.end = End::when_drained(2)});
            it.pass();
            it.deliver(1);
            it.print(1, {1});
            delete_for_five_seconds(it);
            CHECK(it.has_abandoned);
        }
        WHEN("a job has run") {
            Script it(worker(End::when_drained(2)));
            it.pass();
            it.deliver(1);
            it.end_job(true);
            delete_for_five_seconds(it);
            it.pass(24s);
            CHECK(!it.has_abandoned);
            CHECK(it.deleted() == "finish");
            CHECK(it.finished() == "exit");
            CHECK(it.error.value_or(Error{}).code == Code::unreachable);
        }
    }

    SCENARIO("--until-empty forgives a failure only if another worker has taken the job") {
        struct Row {
            const char* name;
            client::LeaseOutcome release;
            std::size_t consumers;
            std::uint64_t purged, expired;
            bool is_forgiven;
        };
        for (const auto& row :
             {Row{"taken", {"retry"}, 2, 0, 0, true}, Row{"alone", {"retry"}, 1, 0, 0, false},
              Row{"purged", {"retry"}, 2, 1, 0, false}, Row{"expired", {"retry"}, 2, 0, 1, false},
              Row{"dead", {broker::outcomes::dead_lettered}, 2, 0, 0, false}}) {
            CAPTURE(row.name);
            Script it(worker(End::when_empty(0s)));
            it.pass();
            it.deliver(1);
            CHECK(it.end_job(false) == "fail 1");
            CHECK(it.released(row.release) == "receive 1");
            it.pass(1s);
            CHECK(it.deliver_nothing() == "look");
            auto queue = plain_queue();
            queue.purged = row.purged;
            queue.drops = {{"retention", row.expired}};
            CHECK(it.answer<Looked, Look>(cmd::QueueStatus{queue, true}) == "list");
            const broker::ConsumerList list{std::vector<broker::ConsumerView>(row.consumers)};
            CHECK(it.answer<WorkersListed, ListWorkers>(list) == "finish");
            CHECK(it.finished() == "exit");
            CHECK(it.error.has_value() != row.is_forgiven);
        }
    }

    SCENARIO("each end waits for a broker that is away for its own time") {
        struct Row {
            End end;
            std::chrono::milliseconds patience;
        };
        for (const auto& row : {Row{End::when_drained(1), 5s}, Row{End::after(1, {}), 30s},
                                Row{End::after(1, 7s), 7s}, Row{End::when_empty(0s), 30s}}) {
            Script it({.end = row.end});
            const auto refuse = [&] {
                return it.answer<Received, Receive>(fail(Code::unreachable, "refused"));
            };
            it.pass();
            CHECK(refuse().empty());
            CHECK(it.pass(row.patience - 1ms).starts_with("receive"));
            CHECK(refuse().empty());
            CHECK(it.pass(3s).starts_with("receive"));
            CHECK(refuse() == "finish");
        }
    }
}

}  // namespace cmq::flow_test
