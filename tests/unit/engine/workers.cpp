// The leader's view of workers: who gets a failed message, and when the others stop waiting.
#include <doctest/doctest.h>

#include "tests/unit/engine/world.h"

namespace cmq::engine {

using namespace std::chrono_literals;

namespace {

/// Worker 1 has failed a message, while worker 2 holds another one. By default, the message has one
/// attempt left.
struct TwoWorkers : World {
    explicit TwoWorkers(std::int64_t attempts = 2) {
        development = true;
        restart();
        run(broker::CreateQueue{"dead", {}});
        run(broker::CreateQueue{
            "orders",
            {.visibility_timeout = 60, .max_receives = attempts, .dead_letters = "dead"}});
        run(broker::Send{"orders", 0, {}, {"long", "failed"}});
        held = handle_in(receive(2));
        run(broker::ChangeVisibility{"orders", handle_in(receive(1))});
    }
    void run(const broker::Action& action) {
        const auto ticket = put(action);
        settle();
        REQUIRE(answer(ticket).outcome);
    }
    Ticket receive(std::uint64_t worker, std::chrono::seconds wait = 0s) {
        const auto ticket = put(broker::Receive{.queue = "orders", .worker = {{worker}}}, wait);
        settle();
        return ticket;
    }
    std::uint64_t handle_in(Ticket ticket) const {
        return std::get<broker::Received>(answer(ticket).outcome.value())
            .deliveries.at(0)
            .handle.value;
    }
    void pass(std::chrono::seconds time) {
        for (; time > 0s; --time) {
            clock.pass(1s);
            settle();
        }
    }

    std::uint64_t held = 0;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a failed message waits for a busy worker, without log entries") {
        TwoWorkers world;
        CHECK(world.refused(world.receive(1)) == broker::Reason::no_message);
        const auto entries = world.disk.size();
        const auto parked = world.receive(1, 30s);
        world.pass(10s);
        CHECK(world.disk.size() - entries <= 2);
        THEN("that worker overtakes the parked receive") {
            CHECK(world.body(world.receive(2, 30s)) == "failed");
        }
        THEN("so does a client that is no worker") {
            CHECK(world.body(world.receive(0, 30s)) == "failed");
        }
        CHECK_FALSE(world.answered(parked));
    }

    SCENARIO("the wait for another worker ends, also while the clock is stopped") {
        TwoWorkers world;
        world.run(broker::MoveClock{.still = true});
        const auto parked = world.receive(1, 1h);
        world.pass(50s);
        CHECK_FALSE(world.answered(parked));
        WHEN("it leaves") {
            world.run(broker::DeleteMessages{"orders", {world.held}});
            world.pass(3s);
        }
        WHEN("it dies") { world.pass(11s); }
        WHEN("it hangs, and extends its lease") {
            world.run(broker::ChangeVisibility{"orders", world.held, 3'600});
            world.pass(4min);
            CHECK_FALSE(world.answered(parked));
            world.pass(11s);
        }
        CHECK(world.body(parked) == "failed");
    }

    SCENARIO("workers that have all failed a message do not wait for each other") {
        TwoWorkers world(3);
        const auto parked = world.receive(1, 30s);
        world.run(broker::ChangeVisibility{"orders", world.handle_in(world.receive(2))});
        CHECK(world.body(parked) == "failed");
    }

    SCENARIO(
        "a retry that is not the last waits for two seconds at most, also on a stopped clock") {
        TwoWorkers world(3);
        world.run(broker::MoveClock{.still = true});
        const auto parked = world.receive(1, 1h);
        world.pass(1s);
        CHECK_FALSE(world.answered(parked));
        world.pass(1s);
        CHECK(world.body(parked) == "failed");
    }

    SCENARIO("any retry waits if the worker has failed three messages in a row") {
        TwoWorkers world(3);
        for (const auto* body : {"second", "third"}) {
            world.run(broker::Send{"orders", 0, {}, {body}});
            world.run(broker::ChangeVisibility{"orders", world.handle_in(world.receive(1))});
        }
        const auto parked = world.receive(1, 1h);
        world.pass(50s);
        CHECK_FALSE(world.answered(parked));
    }
}

}  // namespace cmq::engine
