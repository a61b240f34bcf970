#include "engine/core/stamp.h"

#include <doctest/doctest.h>

#include "tests/support/virtual_clock.h"

namespace cmq::engine {

using namespace std::chrono_literals;
using support::VirtualClock;

TEST_SUITE("unit/engine") {
    SCENARIO("state time takes its time, whatever the wall clock says") {
        VirtualClock clock;
        const auto start = clock.now;
        Stamper stamper(clock, start);
        clock.now += 48h;
        CHECK(stamper.now() == start);
        clock.pass(3s);
        CHECK(stamper.now() == start + 3s);
        clock.now -= 480h;
        clock.pass(3s);
        CHECK(stamper.now() == start + 6s);
        stamper.raise(start + 6s);
        stamper.raise(start + 10s);
        clock.pass(1s);
        CHECK(stamper.now() == start + 11s);
    }

    SCENARIO("state time is led to the wall clock by degrees") {
        VirtualClock clock;
        Stamper stamper(clock, clock.now);
        const auto lead = [&](std::chrono::milliseconds off) {
            const auto began = clock.now + off;
            auto last = stamper.now();
            for (int second = 0; second < 150; ++second) {
                stamper.steer(clock.now + off - stamper.now());
                clock.pass(1s);
                REQUIRE(stamper.now() - last >= 995ms);
                REQUIRE(stamper.now() - last <= 1'005ms);
                last = stamper.now();
            }
            return last - began - 150s;
        };
        CHECK(std::chrono::abs(lead(500ms)) <= 10ms);
        CHECK(std::chrono::abs(lead(0ms)) <= 10ms);
        CHECK(std::chrono::abs(lead(-500ms)) <= 10ms);
    }

    SCENARIO("of two clocks the one that agrees with the time so far is right") {
        VirtualClock clock;
        const auto right = clock.now;
        Walls walls(clock, raft::NodeId{1});
        CHECK(walls.median(right) == right);
        for (const auto off : {-24h, 24h}) {
            walls.heard(raft::NodeId{2}, right + off);
            clock.now = right;
            CHECK(walls.median(right) == right);
            walls.heard(raft::NodeId{2}, right);
            clock.now = right + off;
            CHECK(walls.median(right) == right);
        }
    }

    SCENARIO("while nobody led, time went on: a clock behind the last stamp is the wrong one") {
        VirtualClock clock;
        const auto right = clock.now, last_stamp = right - 55s;
        Walls walls(clock, raft::NodeId{1});
        walls.heard(raft::NodeId{2}, right - 24h);
        CHECK(walls.median(last_stamp) == right);
        walls.heard(raft::NodeId{2}, right);
        clock.now -= 24h;
        CHECK(walls.median(last_stamp) == right);
    }

    SCENARIO("a majority of the voters agrees, or it does not") {
        VirtualClock clock;
        Walls walls(clock, raft::NodeId{1});
        const std::vector<raft::NodeId> alone{{1}}, three{{1}, {2}, {3}}, two{{1}, {2}};
        CHECK(walls.agree(clock.now, alone));
        CHECK_FALSE(walls.agree(clock.now + 10s, alone));
        CHECK_FALSE(walls.agree(clock.now, three));
        walls.heard(raft::NodeId{2}, clock.now + 10s);
        walls.heard(raft::NodeId{4}, clock.now);  // has no vote
        CHECK_FALSE(walls.agree(clock.now, three));
        CHECK_FALSE(walls.agree(clock.now, two));
        walls.heard(raft::NodeId{3}, clock.now + 1s);
        CHECK(walls.agree(clock.now, three));
        clock.pass(6s);  // not heard for so long
        CHECK_FALSE(walls.agree(clock.now, three));
    }
}

}  // namespace cmq::engine
