// Runs retries.py, whose scenarios mostly wait, and therefore run side by side.
#include <doctest/doctest.h>

#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

TEST_SUITE("cluster") {
    TEST_CASE("commands retry by one rule, and find a node that answers") {
        const TemporaryDirectory libraries;
        for (const std::string name : {"slow_dns", "faked_clock"})
            preloading("tests/support/" + name + "_preload.c", libraries.path() / (name + ".so"));
        good(run({python(), "-B", "tests/cluster/retries.py", cmq_binary(), libraries.path()}));
    }
}
