#include "engine/storage/pace.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace std::chrono_literals;

TEST_SUITE("unit/engine") {
    SCENARIO("the size of a piece follows the speed of the log") {
        engine::Pace pace(100'000'000);
        const auto start = Steady{} + 1h;
        const auto kilobytes = [&](std::chrono::seconds at, std::chrono::milliseconds since_last) {
            return (pace.piece_bytes(start + at - since_last, start + at) + 500) / 1'000;
        };
        const auto least = kilobytes(0s, 0ms);
        REQUIRE(least > 0);
        pace.sealed(start);
        CHECK(kilobytes(0s, 4ms) == least);
        pace.sealed(start + 1s);
        CHECK(kilobytes(1s, 4ms) == 600);

        THEN("a late piece is larger, within bounds") {
            CHECK(kilobytes(1s, 8ms) == 1'200);
            CHECK(kilobytes(1s, 1min) == 1'500);
        }
        THEN("it slows down with the log") {
            CHECK(kilobytes(3s, 4ms) == 300);
            CHECK(kilobytes(1min, 4ms) == least);
        }
        THEN("segments are recent for a minute") {
            CHECK(pace.recent_segments(start + 59s) == 2);
            CHECK(pace.recent_segments(start + 60s) == 1);
            CHECK(pace.recent_segments(start + 61s) == 0);
        }
    }
}
