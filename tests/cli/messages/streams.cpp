// Commands that move or follow messages lose none, whatever happens around them. This runs a sample
// of the grid in tests/cli/streams; `make long-streams` runs all of it.
#include <doctest/doctest.h>

#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

TEST_SUITE("cli") {
    SCENARIO("each stream accounts for every message, in each ordinary event") {
        const auto outcome =
            run({python(), "-B", "tests/cli/messages/streams/grid.py", cmq_binary(), "--sample"});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO(
        "a pipelined group keeps its order through refusals, a purge and kills of the leader") {
        const auto outcome = run({python(), "-B", "tests/cli/messages/streams/order.py", cmq_binary()});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }
}
