#include <doctest/doctest.h>

#include "tests/unit/engine/world.h"

namespace cmq::engine {

using namespace std::chrono_literals;

TEST_SUITE("unit/engine") {
    SCENARIO("the history of traffic covers an hour, and gets coarser when many queues are busy") {
        for (const std::uint64_t busy : {3U, 1'000U}) {
            TrafficRecorder recorder;
            Steady now{};
            constexpr std::int64_t steps = 400;
            for (std::int64_t step = 0; step < steps; ++step, now += TrafficRecorder::interval) {
                std::vector<broker::QueueTraffic> present;
                for (std::uint64_t id = 1; id <= busy; ++id)
                    present.push_back({id, {step, 0, step}});
                REQUIRE(recorder.is_due(now));
                recorder.record(now, 7, present);
                REQUIRE(recorder.changes() <= TrafficRecorder::changes_max);
            }
            CHECK(!recorder.next_wake(7));
            CHECK((recorder.next_wake(8) == now));
            const broker::TrafficSample latest{0ms, {steps, 0, steps}};
            broker::TrafficHistory history{.series = {{1, "a", {latest}}, {3, "c", {latest}}}};
            recorder.complete(history, now);
            CHECK((history.total.size() == 361) == (busy == 3));
            CHECK(history.total.back().age / 1min == 60);
            CHECK(history.series.at(1).samples.back().age / 1min == 5);
            for (const auto& sample : history.total)
                REQUIRE(sample.counts.in == 2 * (steps - sample.age / TrafficRecorder::interval));
        }
    }

    SCENARIO("the traffic of shards adds up for the time that all of them have measured") {
        broker::TrafficHistory all;
        all.add({.total = {{0s, {40, 0, 0}}, {20s, {0, 0, 0}}}});
        all.add({});
        all.add({.total = {{0s, {3, 0, 0}}, {5s, {2, 0, 0}}, {25s, {1, 0, 0}}}});
        REQUIRE(all.total.size() == 2);
        CHECK(all.total[0].counts.in == 43);
        CHECK(all.total[1].counts.in == 32);
    }

    SCENARIO("a send is answered when it is on disk, not before") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto send = world.put(one("hello"));
        CHECK(world.writes.size() == 1);
        CHECK_FALSE(world.answered(send));
        world.write_one();
        CHECK(world.answer(send).outcome);
    }

    SCENARIO("what arrives while one commit is written becomes the next, in one piece") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        world.put(one("a"));
        const auto b = world.put(one("b"));
        const auto c = world.put(one("c"));
        REQUIRE(world.writes.size() == 1);
        world.write_one();
        REQUIRE(world.writes.size() == 1);
        CHECK_FALSE(world.answered(b));
        world.write_one();
        CHECK(world.answered(b));
        CHECK(world.answered(c));
    }

    SCENARIO("a commit has as many entries as what waits needs, up to what a commit takes") {
        std::size_t body_bytes = 40'000;
        std::string expected = "2 4 2 ";  // the first does not wait for the disk
        GIVEN("commands that share entries") {}
        GIVEN("commands that become entries of their own") {
            body_bytes = 60'000;
            expected = "5 16 16 3 ";
        }
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        world.put(one("keeps the disk busy"));
        std::vector<Ticket> sends;
        for (int at = 0; at < 40; ++at)
            sends.push_back(world.put(one(std::string(body_bytes, 'x'))));
        world.write_one();
        std::string entries;
        for (; !world.writes.empty(); world.write_one()) {
            std::size_t bytes = 0;
            for (const auto& entry : world.writes.front().commit.entries) {
                bytes += raft::weight_of(entry);
                CHECK(entry.payload->size() <= (256 << 10) + 100);
            }
            CHECK(bytes <= raft::Options{}.append_bytes_max);  // a follower writes it at once, too
            entries += std::to_string(world.writes.front().commit.entries.size()) + ' ';
        }
        CHECK(entries == expected);
        for (const auto send : sends) CHECK(world.answer(send).outcome);
    }

    SCENARIO("parked polls are woken by messages, one each, in order of arrival") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto commits = world.group.figures().commits;
        const auto first = world.put(broker::Receive{"orders", 1}, 20s);
        const auto second = world.put(broker::Receive{"orders", 1}, 20s);
        CHECK(world.group.figures().commits == commits);  // waiting makes no entry
        CHECK(world.group.figures().parked == 2);
        world.put(one("a"));
        world.settle();
        CHECK(world.body(first) == "a");
        CHECK_FALSE(world.answered(second));
        world.put(one("b"));
        world.settle();
        CHECK(world.body(second) == "b");
    }

    SCENARIO("a parked poll gets its message with the commit of the send") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 2}, 20s);
        const auto other = world.put(broker::Receive{"orders", 1}, 20s);
        world.put(broker::CreateQueue{"others", {}});  // the sends wait for its commit
        const auto send = world.put(one("a"));
        world.put(one("b"));
        world.write_one();
        CHECK_FALSE(world.answered(poll));
        world.write_one();
        CHECK(world.answer(send).outcome);
        CHECK(world.body(poll, 0) + world.body(poll, 1) == "ab");
        CHECK_FALSE(world.answered(other));
        CHECK(world.writes.empty());
    }

    SCENARIO("polls go on waiting, in their order, if a send makes nothing ready") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        std::vector<Ticket> polls;
        for (int count = 0; count < 3; ++count)
            polls.push_back(world.put(broker::Receive{"orders", 1}, 20s));
        const std::string too_large(100'000, 'x');
        const auto send = world.put(broker::Send{"orders", 0, {}, {"a", too_large}});
        world.settle();
        CHECK_FALSE(world.answer(send).outcome);
        CHECK(world.group.figures().parked == 3);
        world.put(broker::Send{"orders", 0, {}, {"1", "2", "3"}});
        world.settle();
        CHECK(world.body(polls[0]) + world.body(polls[1]) + world.body(polls[2]) == "123");
    }

    SCENARIO("a poll has a commit of its own if one lost receive would make a dead letter") {
        World world;
        broker::AttributeChanges strict;
        strict.dead_letters = "failed";
        strict.max_receives = 1;
        world.put(broker::CreateQueue{"failed", {}});
        world.put(broker::CreateQueue{"orders", strict});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
        const auto send = world.put(one("a"));
        world.write_one();
        CHECK(world.answer(send).outcome);
        CHECK_FALSE(world.answered(poll));
        world.settle();
        CHECK(world.body(poll) == "a");
    }

    SCENARIO(
        "a poll whose client goes away during its commit keeps nothing, and does not wait on") {
        for (const auto& body : {std::string("a"), std::string(100'000, 'x')}) {
            World world;
            world.put(broker::CreateQueue{"orders", {}});
            world.settle();
            const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
            const auto send = world.put(one(body));
            REQUIRE(world.group.figures().parked == 0);
            world.group.handle(Cancel{poll});
            world.settle();
            CHECK_FALSE(world.answered(poll));
            CHECK(world.group.figures().parked == 0);
            const auto queue = *world.state.find(broker::Namespace{1}, "orders");
            CHECK(world.state.ready(queue) == (world.answer(send).outcome ? 1 : 0));
        }
    }

    SCENARIO("a queue is not called empty while its message is only promised to another") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.put(one("a"));
        world.settle();
        const auto first = world.put(broker::Receive{"orders", 1}, 0s);
        const auto second = world.put(broker::Receive{"orders", 1}, 0s);
        CHECK_FALSE(world.answered(second));  // first may lose its entry, and leave the message
        world.settle();
        CHECK(world.body(first) == "a");
        CHECK(world.refused(second) == broker::Reason::no_message);
    }

    SCENARIO("a poll ends empty when its time is up") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 2s);
        world.clock.pass(1999ms);
        world.group.advance();
        CHECK_FALSE(world.answered(poll));
        REQUIRE(world.group.wake_at());
        CHECK(*world.group.wake_at() <= world.clock.steady() + 1ms);
        world.clock.pass(1ms);
        world.group.advance();
        CHECK(world.refused(poll) == broker::Reason::no_message);
    }

    SCENARIO("a poll that has waited elsewhere waits for the rest of its time") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const broker::Namespace space{1};
        const auto asked = world.clock.steady();
        world.clock.pass(15s);
        const auto poll = world.poll(
            {.space = space, .queue = "orders", .wait = 20s, .asked = asked, .relayed = true});
        const auto late = world.poll(
            {.space = space, .queue = "orders", .wait = 10s, .asked = asked, .relayed = true});
        CHECK(world.refused(late) == broker::Reason::no_message);
        world.clock.pass(4999ms);
        world.group.advance();
        CHECK_FALSE(world.answered(poll));
        world.clock.pass(1ms);
        world.group.advance();
        CHECK(world.refused(poll) == broker::Reason::no_message);
    }

    SCENARIO("a node that stops sends the polls of other nodes' clients elsewhere") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const broker::Namespace space{1};
        const auto own = world.poll({.space = space, .queue = "orders", .wait = 20s});
        const auto relayed =
            world.poll({.space = space, .queue = "orders", .wait = 20s, .relayed = true});
        world.group.handle(Stop{});
        CHECK(world.refused(own) == broker::Reason::no_message);
        CHECK(world.refused(relayed) == broker::Reason::stopping);
    }

    SCENARIO("a message that becomes due wakes a parked poll") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        world.put(broker::Send{"orders", 5, {}, {"later"}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
        world.settle();
        CHECK_FALSE(world.answered(poll));
        REQUIRE(world.group.wake_at());
        CHECK(*world.group.wake_at() <= world.clock.steady() + 5s);
        world.clock.pass(5s);
        world.settle();
        CHECK(world.body(poll) == "later");
    }

    SCENARIO("a client that went away gets no message") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto gone = world.put(broker::Receive{"orders", 1}, 20s);
        const auto stays = world.put(broker::Receive{"orders", 1}, 20s);
        world.group.handle(Cancel{gone});
        world.put(one("a"));
        world.settle();
        CHECK_FALSE(world.answered(gone));
        CHECK(world.body(stays) == "a");
    }

    SCENARIO("a receive whose answer was not delivered is given back without counting") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.put(one("a"));
        world.settle();
        const auto lost = world.put(broker::Receive{"orders", 1}, 0s);
        world.settle();
        const auto& received = std::get<broker::Received>(*world.answer(lost).outcome);
        world.group.handle(
            GiveBack{broker::Namespace{1}, "orders", {received.deliveries[0].handle.value}});
        world.settle();
        const auto again = world.put(broker::Receive{"orders", 1}, 0s);
        world.settle();
        CHECK(world.body(again) == "a");
        CHECK(std::get<broker::Received>(*world.answer(again).outcome).deliveries[0].receives == 1);
    }

    SCENARIO("what comes back to a node that does not lead holds up no stop") {
        World world(broker::newest_format(), {raft::NodeId{2}});
        world.group.handle(GiveBack{broker::Namespace{1}, "orders", {7}});
        world.group.handle(Stop{});
        world.settle();
        CHECK(world.group.stopped());
    }

    SCENARIO("a deleted queue ends the polls that wait on it") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
        world.put(broker::DeleteQueue{"orders"});
        world.settle();
        CHECK(world.refused(poll) == broker::Reason::queue_missing);
    }

    SCENARIO("more bytes in flight than allowed are refused, and nothing is stored") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        std::vector<Ticket> sends;
        const std::string body(60'000, 'x');
        for (int at = 0; at < 1'200; ++at) sends.push_back(world.put(one(body)));
        REQUIRE(world.answered(sends.back()));
        CHECK(world.refused(sends.back()) == broker::Reason::throttled);
        world.settle();
        CHECK(world.answer(sends.front()).outcome);
        const auto later = world.put(one("fits again"));
        world.settle();
        CHECK(world.answer(later).outcome);
    }

    SCENARIO("a disk that is nearly full refuses sends and lets the rest go on") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.put(one("a"));
        world.settle();
        world.group.handle(Room{1});
        CHECK(world.refused(world.put(one("b"))) == broker::Reason::disk_low);
        const auto receive = world.put(broker::Receive{"orders", 1}, 0s);
        world.settle();
        CHECK(world.body(receive) == "a");
        world.group.handle(Room{100ull << 30});
        const auto send = world.put(one("c"));
        world.settle();
        CHECK(world.answer(send).outcome);
    }

    SCENARIO("while the log waits for room all that would be written is refused") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto send = world.put(one("a"));
        const auto parked = world.put(broker::Receive{"orders", 1}, 1s);
        world.group.handle(LogWaits{"log/1.seg-wal: write: No space left on device"});
        world.clock.pass(1s);
        world.group.advance();
        CHECK(world.refused(parked) == broker::Reason::disk_low);
        CHECK(world.group.figures().log_waits);
        CHECK(world.group.figures().disk_low);
        CHECK(world.refused(world.put(one("b"))) == broker::Reason::disk_low);
        CHECK(world.refused(world.put(broker::Receive{"orders", 1}, 5s)) ==
              broker::Reason::disk_low);
        CHECK_FALSE(world.answered(send));
        WHEN("there is some again") {
            world.settle();
            CHECK(world.answer(send).outcome);
            const auto receive = world.put(broker::Receive{"orders", 1}, 0s);
            world.settle();
            CHECK(world.body(receive) == "a");
            CHECK(world.refused(world.put(one("c"))) == broker::Reason::disk_low);
            world.group.handle(Room{100ull << 30});
            const auto later = world.put(one("c"));
            world.settle();
            CHECK(world.answer(later).outcome);
        }
        WHEN("the node stops") {
            world.group.handle(Stop{});
            world.group.advance();
            CHECK_FALSE(world.group.stopped());
            world.clock.pass(2s);
            CHECK(world.group.stopped());
            CHECK_FALSE(world.answered(send));
        }
    }

    SCENARIO("a poll that shares a commit for which there is no room gives its message back") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
        world.put(one("a"));
        world.group.handle(LogWaits{"log/1.seg-wal: write: No space left on device"});
        world.group.advance();
        world.clock.pass(1s);
        world.group.advance();
        CHECK(world.refused(poll) == broker::Reason::unknown_outcome);
        world.settle();
        const auto next = world.put(broker::Receive{"orders", 1}, 0s);
        world.settle();
        CHECK(world.body(next) == "a");
    }

    SCENARIO("while room is scarce the state is written soon, because that frees some") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        world.put(broker::ClearQueue{"orders"});
        while (!world.writes.empty()) world.write_one();
        world.clock.pass(1s);
        world.group.advance();
        CHECK(world.flushes.empty());
        world.group.handle(Room{1});
        world.group.advance();
        CHECK(world.flushes.size() == 1);
    }

    SCENARIO("a state that finds no room is written later, and the log is kept") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto before = world.group.figures().durable_applied;
        world.put(one("a"));
        while (!world.writes.empty()) world.write_one();
        world.clock.pass(30s);
        world.group.advance();
        REQUIRE(world.flushes.size() == 1);
        const auto position = world.flushes.front().position.index;
        world.group.handle(NotFlushed{std::move(world.flushes.front()), {Code::disk_full, "full"}});
        world.flushes.clear();
        world.group.advance();
        CHECK(world.flushes.empty());
        CHECK(world.group.figures().durable_applied == before);
        WHEN("a second has passed") {
            world.clock.pass(1s);
            CHECK(world.group.wake_at() <= world.clock.steady());
            world.group.advance();
            REQUIRE(world.flushes.size() == 1);
            CHECK(world.flushes.front().position.index == position);
            CHECK_FALSE(world.flushes.front().rows.empty());
            world.settle();
            CHECK(world.group.figures().durable_applied == position.value);
        }
        WHEN("the node stops") {
            world.group.handle(Stop{});
            world.group.advance();
            CHECK(world.group.stopped());
        }
    }

    SCENARIO("stopping answers parked polls at once, and writes the state") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        const auto poll = world.put(broker::Receive{"orders", 1}, 20s);
        world.group.handle(Stop{});
        CHECK(world.refused(poll) == broker::Reason::no_message);
        CHECK(world.refused(world.put(one("late"))) == broker::Reason::stopping);
        world.settle();
        CHECK(world.group.stopped());

        broker::State again(1, world.rows);
        REQUIRE(again.load());
        CHECK(again.hash() == world.state.hash());
    }

    SCENARIO("what the version in force does not have is refused, and never written") {
        World world(broker::oldest_served_format);
        const auto written = world.disk.size();
        auto request = request_of({{1}, broker::CreateQueue{"orders", {}}}, {});
        auto& command = std::get<Proposal>(request).command;
        command.buffer[command.headroom] =
            static_cast<char>(broker::oldest_served_format.value + 1);
        const Ticket ticket{1};
        world.group.handle(Submit{ticket, std::move(request), [&](broker::Answer answer) {
                                      world.answers.emplace(ticket, std::move(answer));
                                  }});
        world.settle();
        CHECK(world.refused(ticket) == broker::Reason::format_too_old);
        CHECK(world.disk.size() == written);
    }

    SCENARIO(
        "who is alone writes the newest version it knows, and its checkpoint says so at once") {
        World world;
        CHECK(world.state.format() == broker::latest_format);
        CHECK(world.group.figures().format == broker::latest_format);
        CHECK(world.group.note_for(raft::NodeId{2}).format == broker::latest_format);
        CHECK(broker::check_format(world.rows, broker::latest_format));
        const auto older = broker::check_format(world.rows, broker::oldest_served_format);
        REQUIRE_FALSE(older);
        CHECK(older.error().code == Code::exists);

        world.put(broker::CreateQueue{"orders", {}});
        world.settle();
        std::vector<std::uint64_t> versions;
        for (const auto& entry : world.disk)
            if (entry.kind == raft::Kind::command)
                versions.push_back(static_cast<std::uint8_t>(entry.payload->front()));
        // What founded the log, and raised; then the queue.
        CHECK(versions == std::vector<std::uint64_t>{1, broker::latest_format.value});
    }
}

}  // namespace cmq::engine
