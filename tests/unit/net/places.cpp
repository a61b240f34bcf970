// Places for connections, and what those cost that get none.
#include "net/serve/places.h"

#include <doctest/doctest.h>

using namespace cmq::net;

TEST_SUITE("unit/net") {
    SCENARIO("an address has so many places, and all together so many") {
        const Places::Limits limits{3, 2};
        Places places;
        std::vector<Places::Number> asked;
        const auto take = [&](const char* address) {
            const auto taken = places.take(address, limits, 0);
            if (taken.ousted) asked.push_back(taken.ousted->place);
            return taken.number;
        };
        const auto first = take("a"), second = take("a"), third = take("b");
        CHECK(asked.empty());
        WHEN("all have a reason to be there") {
            for (const auto place : {first, second, third}) places.keep(place);
            CHECK(take("a") == 0);
            CHECK(take("c") == 0);
            CHECK(places.taken() == 3);
            THEN("there is one when one of them goes") {
                places.give_back(first);
                CHECK(take("b") != 0);
            }
        }
        WHEN("none has") {
            THEN("the oldest of the address must go, each of them once") {
                CHECK(take("a") != 0);
                CHECK(take("a") != 0);
                CHECK(asked == std::vector{first, second});
            }
            THEN("or the oldest of all") {
                places.offer(first);
                CHECK(take("c") != 0);
                CHECK(asked == std::vector{second});
            }
        }
    }

    SCENARIO("a connection is asked to close on its own loop") {
        Places places;
        const auto first = places.take("a", {1, 1}, 3).number;
        const auto ousted = places.take("a", {1, 1}, 5).ousted;
        REQUIRE(ousted);
        CHECK(ousted->place == first);
        CHECK(ousted->loop == 3);
    }

    SCENARIO("addresses that get no place are not remembered") {
        const Places::Limits limits{1, 1};
        Places places;
        const auto first = places.take("a", limits, 0).number;
        places.keep(first);
        for (int number = 0; number < 1'000; ++number)
            CHECK(places.take(std::to_string(number), limits, 0).number == 0);
        CHECK(places.addresses() == 1);
        places.give_back(first);
        CHECK(places.addresses() == 0);
        for (int number = 0; number < 10; ++number)
            CHECK(places.take(std::to_string(number), {9, 0}, 0).number == 0);
        CHECK(places.addresses() == 0);
    }
}
