#include "base/turns.h"

#include <doctest/doctest.h>

#include <atomic>
#include <thread>

using namespace cmq;
using namespace std::chrono_literals;

TEST_SUITE("unit/base") {
    SCENARIO("who brings work while nobody is at it does it, with all that is there") {
        Turns<int> turns;
        auto first = turns.await();  // due at once, with nothing to do
        CHECK(first.empty());
        CHECK(turns.bring(1).empty());  // somebody has the turn
        turns.end({});
        const auto work = turns.bring(2);
        CHECK(std::vector<int>(work.begin(), work.end()) == std::vector{1, 2});
        CHECK(turns.bring(3).empty());
        CHECK(turns.more().front() == 3);
        turns.end({});
    }

    SCENARIO("the thread that has the turn takes one late value, and leaves several to the owner") {
        Turns<int> turns;
        REQUIRE(turns.bring(1).size() == 1);
        CHECK(turns.one_more().empty());
        CHECK(turns.bring(2).empty());
        const auto late = turns.one_more();
        CHECK(std::vector(late.begin(), late.end()) == std::vector{2});
        CHECK(turns.bring(3).empty());
        CHECK(turns.bring(4).empty());
        CHECK(turns.one_more().empty());
        turns.end({});
        const auto left = turns.await();
        CHECK(std::vector(left.begin(), left.end()) == std::vector{3, 4});
    }

    SCENARIO("work that was put off is done in one turn, in order, and only once") {
        Turns<int> turns;
        const auto copy = [](std::span<int> work) { return std::vector(work.begin(), work.end()); };
        CHECK(turns.put_off(1));
        CHECK_FALSE(turns.put_off(2));
        SUBCASE("by the thread that put it off") {
            CHECK(copy(turns.resume()) == std::vector{1, 2});
        }
        SUBCASE("by a thread that comes first") {
            CHECK(copy(turns.bring(3)) == std::vector{1, 2, 3});
        }
        CHECK_FALSE(turns.put_off(4));
        CHECK(turns.resume().empty());  // another thread has the turn
        turns.end({});
        CHECK(copy(turns.await()) == std::vector{4});
        turns.end({});
        CHECK(turns.resume().empty());
        CHECK(turns.put_off(5));  // so that took no turn
    }

    SCENARIO("no value is lost, none is seen twice, and two never work at once") {
        constexpr int each = 20'000;
        Turns<int> turns;
        std::atomic<int> inside = 0;
        long sum = 0;  // of the state: whose turn it is changes it
        bool collided = false;
        const auto work = [&](std::span<int> values) {
            collided = collided || ++inside > 1;
            for (const int value : values) sum += value;
            --inside;
        };
        constexpr long all = 3L * each * (each + 1) / 2;
        std::jthread own([&] {
            for (bool ends = false; !ends;) {
                work(turns.await());
                ends = sum == all;
                if (!ends) turns.end({});
            }
        });
        {
            std::vector<std::jthread> others;
            for (int thread = 0; thread < 3; ++thread)
                others.emplace_back([&] {
                    for (int value = 1; value <= each; ++value) {
                        const bool is_put_off = value % 2 == 0;
                        if (is_put_off && !turns.put_off(value)) continue;
                        const auto values = is_put_off ? turns.resume() : turns.bring(value);
                        if (values.empty()) continue;
                        work(values);
                        turns.end(sum == all ? std::optional(Steady::min()) : std::nullopt);
                    }
                });
        }
        own.join();
        CHECK(sum == all);
        CHECK_FALSE(collided);
    }

    SCENARIO("the own thread comes back when time has come, though nothing does") {
        Turns<int> turns;
        turns.await();
        const auto then = SystemClock().steady() + 5ms;
        turns.end(then);
        CHECK(turns.await().empty());
        CHECK(SystemClock().steady() >= then);
    }
}
