// Messages whose bodies nobody can read any more, and those beside them.

#include <doctest/doctest.h>

#include "api/limits.h"
#include "tests/unit/engine/world.h"

namespace cmq::engine {

using namespace std::chrono_literals;

namespace {

/// A broker that was restarted, so that every body comes from the disk; some cannot be read.
struct WithDamage : World {
    explicit WithDamage(const std::vector<std::string>& bodies, bool keeps_order = false) {
        broker::AttributeChanges attributes;
        if (keeps_order) attributes.fifo = true;
        put(broker::CreateQueue{"orders", attributes});
        settle();
        for (const auto& body : bodies) {
            put(one(body));
            settle();  // an entry of its own
        }
        restart();
    }

    /// Receives up to 16 messages; "none" when it is told that there is none.
    std::string receive(std::chrono::seconds wait = 0s) {
        const auto ticket = put(broker::Receive{"orders", 16}, wait);
        settle();
        return given(ticket);
    }
    std::string given(Ticket ticket) const {
        if (!answered(ticket)) return "waits";
        if (!answer(ticket).outcome) return "none";
        std::string bodies;
        for (const auto& body : answer(ticket).bodies) bodies += std::string(body.text) + ' ';
        return bodies;
    }
    void damage(std::string_view body) {
        for (const auto& entry : disk)
            if (entry.payload->find(body) != std::string::npos) damaged.insert(entry.index);
    }
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a damaged body does not hide its neighbours, and is not given again") {
        WithDamage world({"first", "second", "third"});
        world.damage("second");
        CHECK(world.receive() == "first third ");
        CHECK(world.group.figures().messages_set_aside == 1);
        world.clock.pass(1min);  // the leases have ended
        CHECK(world.receive() == "first third ");
        CHECK(world.group.figures().messages_set_aside == 1);
    }

    SCENARIO("a receive of nothing but damaged bodies goes on to what can be read") {
        std::vector<std::string> bodies(20, "bad");
        bodies.push_back("good");
        WithDamage world(bodies);
        world.damage("bad");
        CHECK(world.receive() == "good ");
        CHECK(world.receive() == "none");
        CHECK(world.group.figures().messages_set_aside == 20);
    }

    SCENARIO("where order is kept, a group goes on once its lost messages are given up") {
        WithDamage world({"bad", "bad", "first", "bad", "second"}, true);
        world.damage("bad");
        const auto first = world.put(broker::Receive{"orders", 16}, 0s);
        world.settle();
        REQUIRE(world.given(first) == "first ");
        CHECK(world.receive() == "none");
        const auto& given = std::get<broker::Received>(*world.answer(first).outcome).deliveries;
        world.put(broker::DeleteMessages{"orders", {given[0].handle.value}});
        world.settle();
        CHECK(world.receive() == "second ");
        CHECK(world.group.figures().messages_set_aside == 3);
        CHECK(world.state.overview(0, {}).dropped.dropped() == 3);
    }

    SCENARIO("a receive that hides nothing sets damaged messages aside, too") {
        WithDamage world({"bad", "good"});
        world.damage("bad");
        const auto ticket = world.poll({.space = {1},
                                        .queue = "orders",
                                        .wait = 0s,
                                        .visibility_timeout = broker::unhidden,
                                        .sqs_rules = true});
        world.settle();
        CHECK(world.given(ticket) == "good ");
    }

    SCENARIO("a poll that was given damaged bodies alone waits for the next message") {
        WithDamage world({"bad"});
        world.damage("bad");
        const auto poll = world.put(broker::Receive{"orders", 16}, 20s);
        world.settle();
        CHECK(world.given(poll) == "waits");
        world.put(one("good"));
        world.settle();
        CHECK(world.given(poll) == "good ");
        const auto late = world.put(broker::Receive{"orders", 16}, 20s);
        world.clock.pass(20s);
        world.settle();
        CHECK(world.given(late) == "none");
    }

    SCENARIO("a look shows which bodies are damaged, and reads them again only now and then") {
        WithDamage world({"first", "second"});
        world.damage("second");
        const auto look = [&world] {
            const auto ticket = world.ask(broker::Peek{"orders", {}, 0, 10});
            world.settle();
            const auto& bodies = world.answer(ticket).bodies;
            REQUIRE(bodies.size() == 2);
            CHECK(bodies[0].text == "first");
            return bodies[1].is_damaged() ? "damaged" : std::string(bodies[1].text);
        };
        CHECK(look() == "damaged");
        const auto reads = world.group.figures().cold_reads;
        CHECK(look() == "damaged");
        CHECK(world.group.figures().cold_reads == reads);
        world.damaged.clear();  // the disk was only out of sorts
        world.clock.pass(10min);
        CHECK(look() == "second");
    }

    SCENARIO("a message that was set aside comes back when its body can be read again") {
        WithDamage world({"only"});
        world.damage("only");
        CHECK(world.receive() == "none");
        world.damaged.clear();
        world.clock.pass(std::chrono::seconds(broker::visibility_timeout.most));
        CHECK(world.receive() == "only ");
    }
}

}  // namespace cmq::engine
