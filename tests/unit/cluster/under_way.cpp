#include <doctest/doctest.h>

#include <thread>

#include "cluster/route/router.h"

using namespace cmq;
using namespace cmq::cluster;

TEST_SUITE("unit/cluster") {
    SCENARIO("who goes away cancels the latest step, in whichever order the steps speak") {
        UnderWay under_way;
        int early = 0, late = 0;
        const auto first = under_way.next_step(), second = under_way.next_step();
        WHEN("the first speaks first") {
            under_way.cancel_with(first, [&] { ++early; });
            under_way.cancel_with(second, [&] { ++late; });
            under_way.cancel();
        }
        WHEN("the second has spoken already") {
            under_way.cancel_with(second, [&] { ++late; });
            under_way.cancel_with(first, [&] { ++early; });
            under_way.cancel();
        }
        WHEN("the client is gone before either speaks") {
            under_way.cancel();
            under_way.cancel_with(second, [&] { ++late; });
            under_way.cancel_with(first, [&] { ++early; });
        }
        CHECK(early == 0);
        CHECK(late == 1);
        CHECK(under_way.is_cancelled());
    }

    SCENARIO("steps speak on two threads while the client goes away") {
        for (int round = 0; round < 1'000; ++round) {
            UnderWay under_way;
            std::atomic<int> late = 0;
            const auto first = under_way.next_step();
            std::thread core(
                [&] { under_way.cancel_with(under_way.next_step(), [&] { ++late; }); });
            std::thread client([&] { under_way.cancel(); });
            under_way.cancel_with(first, [] {});
            core.join();
            client.join();
            CHECK(late == 1);
        }
    }
}
