// When commands use the Unix socket of a development broker; local_socket.py has the cases.
#include <doctest/doctest.h>

#include <string>

#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

namespace {

void check_local_socket(const std::string& group) {
    const auto outcome = run({python(), "-B", "tests/cli/server/local_socket.py", cmq_binary(), group});
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("commands reach a development broker through its socket") {
        check_local_socket("Socket");
    }

    TEST_CASE("commands use HTTPS unless the socket serves their endpoint and CA, and is private") {
        check_local_socket("Https");
    }

    TEST_CASE("commands use no socket of another user") {
        need_root();
        check_local_socket("OtherUser");
    }
}
