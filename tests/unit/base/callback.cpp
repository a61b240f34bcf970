#include "base/callback.h"

#include <doctest/doctest.h>

#include <functional>

using namespace cmq;

TEST_SUITE("unit/base") {
    TEST_CASE("a callback of any size survives moves, and frees its captures once") {
        const auto shared = std::make_shared<int>(1);
        Callback<int(int)> first;
        SUBCASE("inline") {
            first = [shared, own = std::make_unique<int>(2)](int n) { return *shared + *own + n; };
        }
        SUBCASE("allocated") {
            first = [shared, own = std::array<int, 64>{2}](int n) { return *shared + own[0] + n; };
        }
        auto second = std::move(first);
        CHECK(second(4) == 7);
        CHECK(shared.use_count() == 2);
        second = std::function<int(int)>();
        CHECK_FALSE(second);
        CHECK(shared.use_count() == 1);
    }
}
