// The manual is complete and current; tests/manual has the scripts that check it.
#include <doctest/doctest.h>

#include <string>

#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

namespace {

void check_passes(const Outcome& outcome) {
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("the pages of commands, the completions and the manual's tables are up to date") {
        check_passes(run({python(), "-B", "tests/manual/generate.py", "--check", cmq_binary()}));
    }

    TEST_CASE("no link in the documents is dead, and the indexes list every page") {
        check_passes(run({python(), "-B", "tests/manual/check.py", "links"}));
    }

    TEST_CASE("every man page that was released or is named anywhere is installed, and renders") {
        need_tools({"go-md2man", "groff"});
        check_passes(run({python(), "-B", "tests/manual/check.py", "pages"}));
    }

    TEST_CASE("the benchmark's results become the tables and the chart for the manual") {
        check_passes(run({python(), "-B", "tests/bench/test_peers_report.py"}));
    }
}
