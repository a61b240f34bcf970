#include "engine/members/succession.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace std::chrono_literals;

namespace {

constexpr raft::NodeId two{2}, three{3};
constexpr Steady start{1h};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a disk that is outpaced for a moment is not slow") {
        engine::Succession succession;
        succession.outpaced(true, start);
        CHECK_FALSE(succession.is_disk_slow(start));
        WHEN("it still is a second later") {
            succession.outpaced(true, start + 1s);
            THEN("it is slow") { CHECK(succession.is_disk_slow(start + 1s)); }
        }
        WHEN("it is again, after a pause between two sends") {
            succession.outpaced(false, start + 400ms);
            succession.outpaced(true, start + 3s);
            THEN("it is slow") { CHECK(succession.is_disk_slow(start + 3s)); }
        }
        WHEN("it is again when that is long ago") {
            succession.outpaced(true, start + 11s);
            THEN("that was a moment, too") { CHECK_FALSE(succession.is_disk_slow(start + 11s)); }
        }
    }

    SCENARIO("one node after the other is asked to lead, ever less often") {
        engine::Succession succession;
        CHECK_FALSE(succession.next({}, start));
        CHECK(succession.next({two, three}, start) == two);
        CHECK_FALSE(succession.next({two, three}, start + 999ms));
        CHECK(succession.next({two, three}, start + 1s) == three);
        CHECK_FALSE(succession.next({two, three}, start + 2999ms));
        CHECK(succession.next({two, three}, start + 3s) == two);
        WHEN("nobody had to be asked for a while") {
            THEN("it begins anew") {
                CHECK(succession.next({two}, start + 30s) == two);
                CHECK(succession.next({two}, start + 31s) == two);
            }
        }
    }

    SCENARIO("nodes that are all unwell do not pass leadership around") {
        std::vector<engine::Succession> nodes(2);
        int times = 0;
        for (auto now = start; now < start + 10min; now += 50ms)
            if (nodes[static_cast<std::size_t>(times) % 2].next({two}, now)) ++times;
        CHECK(times < 40);
    }
}
