// The rules for jobs that the model does not reach: full queues, large tickets, and days.
#include <doctest/doctest.h>

#include "api/limits.h"
#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

struct JobQueue : Broker {
    explicit JobQueue(AttributeChanges attributes, FormatVersion format = latest_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(apply(CreateQueue{"dead", {.max_messages = 1, .any_range = true}}));
        attributes.results = true;
        REQUIRE(create(attributes));
    }
    void send_jobs(std::uint64_t count, std::optional<std::uint64_t> halt_after = {}) {
        Send command{"q", 0, {}, {"job"}};
        command.ticket = ticket;
        command.attempts = 1;
        command.halt_after = halt_after;
        for (std::uint64_t job = 1; job <= count; ++job) {
            if (is_ticket_name(ticket)) command.first_job = job;
            REQUIRE(apply(command));
        }
    }
    LeaseOutcome fail_next() {
        return std::get<VisibilityChanged>(change(take(1).at(0).handle.value, 0).value()).lease;
    }
    Moved change_ticket(TicketOperation operation, std::uint64_t after = 0) {
        return std::get<Moved>(apply(ChangeTicket{"q", ticket, operation, after}).value());
    }
    TicketCounts counts() {
        return std::get<TicketList>(state->ask({space, ListTickets{"q"}}, now).value())
            .tickets.at(0);
    }

    std::string_view ticket = "friday";
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a release says whether the dead-letter queue had room") {
        JobQueue broker({.max_receives = 1, .dead_letters = "dead"});
        broker.send_jobs(2);
        CHECK(broker.fail_next() == LeaseOutcome{outcomes::dead_lettered, 0, "dead"});
        CHECK(broker.fail_next() == LeaseOutcome{outcomes::waiting_for_room, 0, "dead"});
        CHECK(broker.counts().failed == 1);
    }

    SCENARIO("a job that fails after a halt or a cancel is a dead letter, if there is room") {
        for (const auto format : {outcome_format, format_19})
            for (const bool halts : {true, false}) {
                JobQueue broker({.max_receives = 3, .dead_letters = "dead"}, format);
                broker.send_jobs(4, halts ? 1 : 0);
                const auto running = broker.take(3);
                if (halts)
                    REQUIRE(broker.apply(DeleteMessages{.queue = "q",
                                                        .handles = {running[2].handle.value},
                                                        .report = Report{{.status = 1}, {""}}}));
                else
                    broker.change_ticket(TicketOperation::cancel);
                const auto fail = [&](std::size_t at) {
                    return std::get<VisibilityChanged>(
                               broker.change(running[at].handle.value, 0).value())
                        .lease.outcome;
                };
                CHECK(fail(0) ==
                      (format == format_19 ? outcomes::dead_lettered : outcomes::failed));
                CHECK(fail(1) == outcomes::failed);
                broker.settle();
                CHECK(broker.counts().cancelled == 1);
            }
    }

    SCENARIO("a large ticket halts at once, and is cancelled in steps across a restart") {
        constexpr std::uint64_t jobs = due_at_once_max + 100;
        for (const auto* ticket : {"friday", "0123456789abcdef0123456789abcdef"}) {
            JobQueue broker({.fifo = true});
            broker.ticket = ticket;
            broker.send_jobs(jobs, 1);
            REQUIRE(broker.send("no job"));
            CHECK(broker.fail_next().outcome == outcomes::failed);
            CHECK(refused(broker.receive(16)) == Reason::no_message);
            REQUIRE(broker.apply(Tick{}));
            CHECK(broker.counts().cancelled < jobs - 1);
            broker.flush();
            REQUIRE(broker.reload());
            broker.settle();
            CHECK(broker.counts().cancelled == jobs - 1);
            CHECK(broker.counts().failed == 1);
            CHECK(ids(broker.take()) == std::vector{jobs + 1});
        }
    }

    SCENARIO("a retry in steps keeps the order of a halted ticket, and stops at the next halt") {
        JobQueue broker({.fifo = true});
        broker.send_jobs(2'000, 1);
        broker.fail_next();
        Moved step;
        for (int left = 10; left > 0 && step.count == 0; --left)
            step = broker.change_ticket(TicketOperation::retry);
        REQUIRE(step.next > 0U);
        const auto first = broker.take(1);
        CHECK(ids(first) == std::vector<std::uint64_t>{1});
        REQUIRE(broker.change(first.at(0).handle.value, 0));
        step = broker.change_ticket(TicketOperation::retry, step.next.value_or(0));
        CHECK((step.count == 0 && !step.next));
        CHECK(broker.take().empty());
    }

    SCENARIO("a halt cancels the jobs that came back before it, and spares those that come later") {
        JobQueue broker({.fifo = true});
        broker.send_jobs(3, 1);
        REQUIRE(broker.apply(CreateQueue{"aside", {}}));
        REQUIRE(broker.apply(MoveMessages{"q", "aside", 0, 3}));
        REQUIRE(broker.apply(MoveMessages{"aside", "q", 0, 2}));
        CHECK(broker.fail_next().outcome == outcomes::failed);
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.take().empty());
        REQUIRE(broker.apply(MoveMessages{"aside", "q", 0, 1}));
        broker.settle();
        CHECK(broker.counts().cancelled == 1);
        CHECK(ids(broker.take()) == std::vector<std::uint64_t>{3});
    }

    SCENARIO("a retry names a dead letter that has moved on") {
        JobQueue broker({.max_receives = 1, .dead_letters = "dead"});
        broker.send_jobs(1);
        broker.fail_next();
        REQUIRE(broker.apply(CreateQueue{"aside", {}}));
        REQUIRE(broker.apply(MoveMessages{"dead", "aside", 0, 1}));
        const auto letter = broker.change_ticket(TicketOperation::retry).remaining.at(0);
        CHECK(letter.reason + ' ' + letter.queue == "moved aside");
    }

    SCENARIO("a worker gets no message back however many it has failed, until it is alone") {
        JobQueue broker({});
        for (int left = 10; left > 0; --left) REQUIRE(broker.send_many(16));
        Receive receive{.queue = "q", .worker = {{1}}, .peers = {{{2}}}};
        while (const auto got = broker.apply(receive)) {
            const auto& delivery = std::get<Received>(*got).deliveries.at(0);
            REQUIRE(delivery.receives == 1);
            REQUIRE(broker.change(delivery.handle.value, 0));
        }
        CHECK(broker.state->ready(broker.id(), &receive) == 0);
        receive.peers.clear();
        CHECK(std::get<Received>(broker.apply(receive).value()).deliveries.at(0).receives == 2);
        CHECK(broker.consume(200) == 159);
    }

    SCENARIO("a superseded message ends with its lease, and is never a dead letter") {
        JobQueue broker({.visibility_timeout = 30, .max_receives = 1, .dead_letters = "dead"});
        broker.send_jobs(1);
        const auto running = broker.take(1).at(0);
        const auto handle = running.handle.value;
        REQUIRE(broker.apply(CancelMessage{"q", running.id, {}, false, running.sequence}));
        CHECK(broker.counts().finished == 0);
        std::uint64_t cancelled = 1;
        WHEN("it fails") { REQUIRE(broker.change(handle, 0)); }
        WHEN("it fails for good") {
            ChangeVisibility change{"q", handle};
            change.dead_letter = true;
            REQUIRE(broker.apply(change));
        }
        WHEN("it is given back") { REQUIRE(broker.apply(Unreceive{"q", {handle}})); }
        WHEN("its lease expires") { broker.now += 31s; }
        WHEN("it succeeds") {
            REQUIRE(broker.apply(DeleteMessages{"q", {handle}}));
            cancelled = 0;
        }
        CHECK(refused(broker.apply(Receive{"q"})) == Reason::no_message);
        CHECK(refused(broker.apply(Receive{"dead"})) == Reason::no_message);
        CHECK(broker.counts().finished == 1);
        CHECK(broker.counts().cancelled == cancelled);
    }

    SCENARIO("a cancel reaches every earlier delivery of a running job, and not its retry") {
        JobQueue broker({.visibility_timeout = 30, .max_receives = 5, .dead_letters = "dead"});
        broker.send_jobs(1);
        const auto lost = broker.take(1).at(0);
        broker.now += 31s;
        const auto running = broker.take(1).at(0);
        CHECK(running.attempt.follows_timeout);
        CHECK(refused(broker.apply(CancelMessage{"q", running.id})) == Reason::not_delayed);
        REQUIRE(broker.apply(CancelMessage{"q", running.id, {}, true}));
        CHECK(broker.counts().cancelled == 1);

        broker.change_ticket(TicketOperation::retry);
        const auto retried = broker.take(1).at(0);
        const auto id = running.id.value;
        const CheckCancelled check{
            "q", {lost.handle.value, running.handle.value, retried.handle.value}, {id, id, id}};
        const auto cancelled = [&] {
            const auto answer = broker.state->ask({broker.space, check}, broker.now);
            return std::get<CancelledHandles>(answer.value()).handles.size();
        };
        broker.now += 31s;
        CHECK(cancelled() == 2);
        REQUIRE(broker.apply(CancelMessage{"q", retried.id, {}, true}));
        CHECK(cancelled() == 3);
    }

    SCENARIO("from format 20, a job fails for good without a dead-letter queue") {
        for (const auto format : {format_19, format_20}) {
            JobQueue broker({}, format);
            broker.send_jobs(1);
            REQUIRE(broker.apply(Send{"q", 0, {}, {"no job"}}));
            std::vector<bool> accepted;
            for (const auto& one : broker.take(2))
                accepted.push_back(
                    broker.apply(ChangeVisibility{"q", one.handle.value, 0, {}, {}, true})
                        .has_value());
            CHECK(accepted == std::vector{format == format_20, false});
            CHECK(broker.counts().failed == (format == format_20 ? 1 : 0));
        }
    }

    SCENARIO("from format 20, a rewind does not restore a job that has failed for good") {
        for (const auto format : {format_19, format_20}) {
            JobQueue broker({.visibility_timeout = 30, .rewind = 3'600}, format);
            const auto begun = broker.now;
            broker.send_jobs(4);
            const auto jobs = broker.take(4);
            REQUIRE(broker.change(jobs.at(0).handle.value, 0));
            REQUIRE(broker.apply(DeleteMessages{.queue = "q",
                                                .handles = {jobs.at(1).handle.value},
                                                .report = Report{{.status = 1}, {""}}}));
            REQUIRE(broker.remove({jobs.at(2).handle.value}));
            broker.now += 31s;
            broker.settle();
            REQUIRE(broker.counts().failed == 3);
            REQUIRE(broker.apply(RewindQueue{"q", begun}));
            CHECK(broker.take(4).size() == (format == format_20 ? 1 : 4));
        }
    }

    SCENARIO("from format 18, a daily repeat does not keep a ticket alive") {
        for (const auto format : {successor_format, outcome_format}) {
            JobQueue broker({.retention = 60 * 3'600}, format);
            std::size_t runs = 0;
            for (int day = 0; day < 4; ++day, broker.now += 24h) {
                broker.settle();
                broker.send_jobs(1);
                broker.change_ticket(TicketOperation::end_input, 1);
                runs += broker.consume(1);
            }
            CHECK(runs == (format == outcome_format ? 2 : 1));
        }
    }
}

}  // namespace cmq::broker::test
