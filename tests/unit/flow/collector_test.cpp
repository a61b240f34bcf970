// The result collector in virtual time, against the real protocol and broker state.
#include <doctest/doctest.h>

#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include "flow/send/batch_sender.h"
#include "flow/send/results.h"
#include "tests/simulation/settings.h"
#include "tests/unit/flow/simulated_broker.h"
#include "tests/unit/flow/simulated_output.h"

namespace cmq::flow_test {
namespace {

using namespace std::chrono_literals;

using BatchEnd = Result<cmd::BatchVerdict>;

constexpr auto unnamed_ticket = "0123456789abcdef0123456789abcdef";

struct JobQueue {
    explicit JobQueue(std::string name, std::uint64_t seed = 1)
        : ticket(std::move(name)), time(seed), broker(time, {.results = true}) {}

    /// From now on, a worker ends a job about every `pause`. Its run number `failing` fails.
    void work(Duration pause, int failing = 0) {
        time.after(pause / 2 + time.up_to(pause), [this, pause, failing] {
            auto& state = broker.state();
            for (const auto& job : state.take(1))
                CHECK((++runs == failing ? state.change(job.handle.value, 0)
                                         : state.apply(broker::DeleteMessages{
                                               .queue = "q",
                                               .handles = {job.handle.value},
                                               .report = broker::Report{{}, {""}}}))
                          .has_value());
            work(pause, failing);
        });
    }

    std::string ticket;
    VirtualTime time;
    SimulatedBroker broker;
    int runs = 0;
};

/// One command, which prints the numbers of the jobs.
struct Collecting {
    explicit Collecting(JobQueue& of, cmd::ResultOptions its = {}) : queue(of), options(its) {}

    /// Does what `cmq send --results --attempts 1` does.
    BatchEnd send(std::uint32_t jobs) {
        if (queue.ticket == unnamed_ticket) {
            send_unnamed(jobs);
            return results.finish();
        }
        cmd::BatchSender batch(client, stop, results, {"q", queue.ticket});
        Status read;
        for (const auto& body : numbered_bodies(jobs)) {
            if (read) read = batch.add({body, each});
            if (read) read = results.collect([] { return true; });
        }
        return batch.finish(read);
    }
    void send_unnamed(std::uint32_t jobs) {
        for (const auto& body : numbered_bodies(jobs))
            results.note_sent(client.put(client::sending("q", {&body, 1}, each).value())->ids);
    }
    bool said(const std::string& part) const {
        return errors.str().find(part) != std::string::npos;
    }
    broker::TicketCounts counts() { return client::Ticket::list(client, "q").value().at(0); }

    JobQueue& queue;
    cmd::ResultOptions options;
    client::SendOptions each{.ticket = queue.ticket, .attempts = 1, .halt = options.halt};
    VirtualSignal stop{queue.time};
    client::Client client = queue.broker.connect();
    std::unique_ptr<SimulatedOutput> monitor = std::make_unique<SimulatedOutput>(queue.time, stop);
    SimulatedOutput& output = *monitor;
    std::ostream out{&output};
    std::ostringstream errors;
    cmd::Commands commands;
    cmd::Context context{out, errors, -1, commands};
    cmd::Form form{cmd::Format::pattern, cmd::Template::parse("{job}", {"job"}).value()};
    cmd::ResultCollector results{
        context, form, client, stop, "q", queue.ticket, options, queue.time, std::move(monitor)};
};

Bodies jobs_from(int first, int last) {
    Bodies jobs;
    for (int job = first; job <= last; ++job) jobs.push_back(std::to_string(job));
    return jobs;
}

bool has_ended_well(const BatchEnd& ended) { return ended && ended->is_good(); }

bool is_partial(const BatchEnd& ended, const std::string& part) {
    return ended && ended->status == cmd::exit_code::partial &&
           ended->complaint.find(part) != std::string::npos;
}

/// Returns whether the sender has missed results.
bool collect_beside_reader(std::uint64_t seed) {
    INFO("SEED=", seed);
    JobQueue queue(seed % 4 == 0 ? "t" : unnamed_ticket, seed);
    auto& time = queue.time;
    Collecting sender(queue, {.is_unordered = time.one_in(2)}), reader(queue);
    if (time.one_in(3)) sender.output.pipe_to_reader(150ms);
    if (time.one_in(2)) reader.stop.raise_after(2s);
    queue.work(200ms);
    auto second = time.start([&] {
        time.pass(1s);
        (void)reader.results.finish();  // Only its output matters here.
    });
    const auto ended = sender.send(15);
    second.reset();
    time.pass(3s);
    const auto& lines = sender.output.lines;
    INFO(sender.errors.str(), ended ? ended->complaint : ended.error().message);
    const bool is_whole = lines == jobs_from(1, 15);
    CHECK(has_ended_well(ended) == is_whole);
    if (queue.ticket == "t") CHECK(is_whole);
    if (!is_whole)
        CHECK(is_partial(ended, ' ' + std::to_string(15 - lines.size()) + " of 15 results"));
    std::set<std::string> both(lines.begin(), lines.end());
    both.insert(reader.output.lines.begin(), reader.output.lines.end());
    CHECK(both.size() == 15);
    return !is_whole;
}

}  // namespace

TEST_SUITE("unit/flow") {
    TEST_CASE(
        "beside a second reader, a collector succeeds exactly if it has printed all results") {
        int runs = 0, incomplete = 0;
        simulation::for_seeds(16, [&](std::uint64_t seed) {
            ++runs;
            if (collect_beside_reader(seed)) ++incomplete;
        });
        if (runs >= 16) CHECK(incomplete > 0);
    }

    TEST_CASE("a sender with unread results loses no later one when a reader closes its ticket") {
        for (const bool is_unordered : {false, true}) {
            JobQueue queue(unnamed_ticket);
            Collecting sender(queue, {.is_unordered = is_unordered}), reader(queue);
            queue.work(10ms);
            sender.output.pipe_to_reader(5s);
            sender.send_unnamed(3);
            CHECK(sender.results.collect([] { return false; }).has_value());
            CHECK(has_ended_well(reader.results.finish()));
            CHECK(has_ended_well(sender.send(2)));
            CHECK(sender.output.lines == Bodies{"1", "2", "3", "1", "2"});
        }
    }

    TEST_CASE("a collector says why it waits, and rides out a failover") {
        JobQueue queue("t");
        Collecting sender(queue);
        queue.time.after(4s, [&] { CHECK_FALSE(sender.said("waiting")); });
        queue.time.after(7s, [&] { queue.work(1s); });
        queue.time.after(9s, [&] { queue.broker.fail_over(15s); });
        CHECK(has_ended_well(sender.send(5)));
        CHECK(sender.said("no worker is receiving"));
        CHECK(sender.output.lines == jobs_from(1, 5));
    }

    TEST_CASE("a collector leaves unread results to the next one") {
        JobQueue queue(unnamed_ticket);
        Collecting sender(queue), next(queue);
        queue.work(10ms);
        sender.output.pipe_to_reader(1s, 2);
        CHECK_FALSE(sender.send(5).has_value());
        CHECK(has_ended_well(next.results.finish()));
        CHECK(next.output.lines == jobs_from(3, 5));
    }

    TEST_CASE("a halted batch is printed whole by a repeated sender, which counts only failures") {
        JobQueue queue("t");
        Collecting first(queue, {.halt = 1, .is_detached = true}), again(queue, {.halt = 1});
        CHECK(has_ended_well(first.send(40)));
        queue.work(10ms, 2);
        queue.time.pass(1s);
        CHECK(is_partial(again.send(40), "39 of 40 jobs did not succeed; cancelled 38 jobs"));
        CHECK(again.said("halted after 1 failure\n"));
        CHECK(again.output.lines == jobs_from(1, 40));
        CHECK(queue.runs == 2);
    }

    TEST_CASE("a sender that a halt has stopped says that a retry leaves input unsent") {
        JobQueue queue("t");
        Collecting sender(queue, {.halt = 1});
        queue.work(10ms, 1);
        cmd::BatchSender batch(sender.client, sender.stop, sender.results, {"q", "t"});
        for (const auto& body : numbered_bodies(2))
            CHECK(batch.add({body, sender.each}).has_value());
        CHECK(batch.flush().has_value());
        CHECK_FALSE(has_ended_well(batch.finish(sender.results.collect([] { return false; }))));
        CHECK(sender.said("--halt 1 --retry; then repeat the send\n"));
    }

    TEST_CASE("neither a sender, a reader nor a retry marks the ticket") {
        JobQueue queue("t");
        Collecting interrupted(queue), reader(queue), retrying(queue);
        queue.work(1s, 1);
        interrupted.stop.raise_after(2s);
        CHECK(interrupted.send(5).value().status == 130);
        CHECK(is_partial(reader.results.finish(), "1 of 5 jobs"));
        CHECK(has_ended_well(retrying.results.retry()));
        CHECK_FALSE(reader.counts().is_printed);
        CHECK(reader.counts().is_read != true);
        CHECK(queue.runs == 6);
    }
}

}  // namespace cmq::flow_test
