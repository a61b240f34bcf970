#include "tests/support/await.h"

#include <doctest/doctest.h>

#include <chrono>
#include <thread>

namespace cmq::support {

void await(const std::string& what, const std::function<bool()>& holds) {
    constexpr std::chrono::milliseconds pause{50};
    for (int rounds = 0; rounds < 1'200; ++rounds, std::this_thread::sleep_for(pause))
        if (holds()) return;
    FAIL("still not: " << what);
}

}  // namespace cmq::support
