#include "engine/catch_up/missing_bodies.h"

#include "tests/unit/engine/world.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

/// A state with one message, whose body a snapshot did not bring.
struct Lacking : World {
    Lacking() {
        put(broker::CreateQueue{"orders", {}});
        put(broker::Send{"orders", 0, {}, {"body"}});
        settle();
    }
    std::optional<MissingBodies::Step> next() {
        return bodies.next(state, applied, clock.steady());
    }
    template <class Kind>
    Kind step() {
        const auto now = next();
        REQUIRE(now);
        REQUIRE(std::holds_alternative<Kind>(*now));
        return std::get<Kind>(*now);
    }
    Result<std::vector<raft::Entry>> take(const Result<BulkAnswer>& answer) {
        return bodies.take(answer, clock.steady());
    }

    raft::Index applied = state.applied();
    MissingBodies bodies{applied};
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("missing bodies are looked for, asked for, and complete once they are on disk") {
        Lacking node;
        CHECK(node.step<FindMissing>().last == node.applied);
        CHECK_FALSE(node.next());  // the background worker looks
        node.bodies.found({{1}, {2}});
        CHECK(node.step<BodiesWanted>().indexes == std::vector<raft::Index>{{1}, {2}});
        WHEN("nobody answers") {
            CHECK_FALSE(node.take(fail(Code::unreachable, "gone")));
            CHECK_FALSE(node.next());
            CHECK(node.bodies.next_wake(node.clock.steady()) > node.clock.steady());
            node.clock.pass(1s);
            CHECK(node.step<BodiesWanted>().indexes.size() == 2);
        }
        WHEN("another node has applied more than this one") {
            const raft::Index later{node.applied.value + 1};
            const raft::Entry body{{2}, {1}, raft::Kind::command, 0, make_blob("body")};
            const auto taken = node.take(BulkAnswer{BodiesFound{later, 2, {body}}});
            REQUIRE(taken);
            CHECK(taken->size() == 1);
            node.bodies.write_begins();
            CHECK_FALSE(node.next());  // not on disk yet
            node.bodies.written();
            node.clock.pass(1s);
            CHECK_FALSE(node.next());  // the first may still be wanted here
            node.applied = later;
            node.clock.pass(1s);
            (void)node.step<MissingBodies::Complete>();
            CHECK(node.bodies.lack() == raft::Index{});
            CHECK_FALSE(node.bodies.next_wake(node.clock.steady()));
        }
    }
}
