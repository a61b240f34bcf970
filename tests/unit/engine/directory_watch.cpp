#include "engine/members/directory_watch.h"

#include "tests/unit/engine/world.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

const std::string key(32, 'k'), other_key(32, 'o');

broker::NodeEntry row(std::uint64_t number, const std::string& address) {
    return {broker::node_id(number, 1), address + ":3", "https://" + address + ":0", "", key};
}

/// A lone node that has told who it is.
struct LoneNode : World {
    LoneNode() {
        group.handle(SetSelf{row(1, "a")});
        settle();
    }
    void add_second() {
        const auto ticket = put(broker::AddNode{
            "0123456789abcdef", clock.now + 1h, "b:3", "https://b:0", "", {}, newest, other_key});
        settle();
        REQUIRE(answer(ticket).outcome);
    }
    Result<BulkAnswer> ask(raft::NodeId from, BulkRequest request) {
        std::optional<Result<BulkAnswer>> got;
        group.handle(Asked{from, std::move(request),
                           [&got](Result<BulkAnswer> answer) { got = std::move(answer); }});
        settle();
        REQUIRE(got);
        return *std::move(got);
    }
};

raft::NodeId raft_id(const broker::NodeEntry& entry) { return raft::NodeId{entry.node.value}; }

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("the directory is given at first and when it changed") {
        LoneNode world;
        DirectoryWatch watch({});
        const auto first = watch.news(world.state);
        REQUIRE(first);
        CHECK(first->as_of == world.state.applied());
        CHECK(first->nodes == std::vector{row(1, "a")});
        CHECK_FALSE(watch.news(world.state));
        world.add_second();
        const auto second = watch.news(world.state);
        REQUIRE(second);
        CHECK(second->nodes.size() == 2);
        CHECK(second->as_of > first->as_of);
        THEN("whoever begins to watch is given it too, whatever others were given") {
            CHECK(DirectoryWatch({}).news(world.state) == second);
        }
    }

    SCENARIO("who moved is found where it says, until the directory has a row of it") {
        LoneNode world;
        world.add_second();
        DirectoryWatch watch({});
        (void)watch.news(world.state);
        auto moved = world.state.nodes().back();
        moved.peer_address = "c:3";
        watch.heard(world.state, moved);
        const auto said = watch.news(world.state);
        REQUIRE(said);
        CHECK(said->nodes.back() == moved);
        CHECK_FALSE(watch.news(world.state));
        auto rumour = moved;
        rumour.peer_address = "e:3";
        watch.heard(world.state, {world.state.applied(), {rumour}});
        CHECK_FALSE(watch.news(world.state));
        THEN("it may be back where it was") {
            watch.heard(world.state, world.state.nodes().back());
            CHECK(watch.news(world.state)->nodes == world.state.nodes());
        }
        const broker::SetNode set{moved.node, "d:3", moved.endpoint, moved.zone, moved.key};
        world.put(set);
        world.settle();
        CHECK(watch.news(world.state)->nodes.back().peer_address == "d:3");
        watch.heard(world.state, row(9, "nobody"));
        CHECK_FALSE(watch.news(world.state));
    }

    SCENARIO("who starts with an old state learns where others are now") {
        LoneNode world;
        DirectoryWatch watch(row(2, "b"));
        (void)watch.news(world.state);
        auto later = world.state.nodes();
        later.insert(later.end(), {row(2, "b"), row(3, "c")});
        watch.heard(world.state, {{world.state.applied().value + 2}, later});
        REQUIRE(watch.news(world.state));
        CHECK(watch.view(world.state).nodes == later);
        THEN("a node that moved is found at its new address, also if others report the old one") {
            const auto moved = row(3, "d");
            watch.heard(world.state, moved);
            CHECK(watch.news(world.state)->nodes.back() == moved);
            later.back().zone = "west";
            watch.heard(world.state, {{world.state.applied().value + 3}, later});
            CHECK(watch.news(world.state)->nodes.back() == moved);
        }
        THEN("it counts until the state has come so far") {
            world.add_second();
            world.put(broker::DeleteQueue{"none"});
            world.settle();
            CHECK(watch.news(world.state)->nodes == world.state.nodes());
        }
    }

    SCENARIO("a new address that others know, too, still counts when the state has the old one") {
        LoneNode elsewhere, world;
        elsewhere.add_second();
        auto nodes = elsewhere.state.nodes();
        DirectoryWatch watch(row(1, "a"));
        const auto before = world.state.applied().value;
        watch.heard(world.state, {{before + 1}, nodes});
        nodes.back().peer_address = "moved:3";
        watch.heard(world.state, nodes.back());
        watch.heard(world.state, {{before + 1}, nodes});
        CHECK(watch.news(world.state)->nodes == nodes);
        world.add_second();
        REQUIRE(world.state.applied().value > before);
        CHECK(watch.news(world.state)->nodes == nodes);
    }

    SCENARIO("a row that is wrong is told again and again, until it is right") {
        LoneNode world;
        DirectoryWatch watch(row(1, "moved"));
        const auto now = world.clock.ticks;
        CHECK(watch.correction(world.state, now) == row(1, "moved"));
        CHECK_FALSE(watch.correction(world.state, now + 999ms));
        CHECK(watch.correction(world.state, now + 1s) == row(1, "moved"));
        watch.set_self(row(1, "a"));
        CHECK_FALSE(watch.correction(world.state, now + 1s));
        THEN("who was taken out tells nothing") {
            watch.set_self(row(7, "gone"));
            CHECK_FALSE(watch.correction(world.state, now + 9s));
        }
    }

    SCENARIO("a leader writes the row of a member that asks for it, and of no other") {
        LoneNode world;
        world.add_second();
        const auto moved = row(2, "moved");
        REQUIRE(world.ask(raft_id(moved), OwnRow{moved}));
        CHECK(world.state.nodes().at(1) == moved);
        CHECK(world.ask(raft::NodeId{broker::node_id(3, 1).value}, OwnRow{moved}).error().code ==
              Code::invalid);
        CHECK_FALSE(world.ask(raft_id(row(3, "c")), OwnRow{row(3, "c")}));
        CHECK(world.state.nodes().size() == 2);
        const auto found = world.ask(raft_id(moved), DirectoryWanted{});
        REQUIRE(found);
        const auto& directory = std::get<DirectoryFound>(*found).directory;
        CHECK(directory.nodes == world.state.nodes());
        CHECK(directory.as_of == world.state.applied());
    }
}
