// Readers of standard output that are late, stall or die; pipes.py has the cases.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

namespace {

void check_pipes(const std::string& group) {
    const Broker own;
    const auto script = std::filesystem::absolute("tests/cli/messages/pipes.py").string();
    const auto outcome = run({python(), "-B", script, cmq_binary(), group}, own.options());
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("nothing is lost or changed in a pipe") { check_pipes("shell"); }

    TEST_CASE("Node.js gets the output of a child process, early or late") {
        need_tools({"node"});
        check_pipes("node");
    }

    TEST_CASE("a user who is not root waits for a visible reader, and is warned otherwise") {
        need_root();
        check_pipes("users");
    }
}
