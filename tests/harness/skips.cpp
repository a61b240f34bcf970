// How tests/main.cpp reports the cases that are skipped.
#include <doctest/doctest.h>

#include <string>

#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

TEST_SUITE("harness") {
    SCENARIO("a tool is found on the PATH") {
        const auto path = tool("sh");  // Inside CHECK, a skip would be caught as an exception.
        CHECK(path.ends_with("/sh"));
    }

    SCENARIO("a case that lacks something is skipped by name, unless that is forbidden") {
        const auto without_tools = [](const std::string& skip) {
            return run(
                {"/proc/self/exe", "--test-case=*a tool is found on the PATH"},
                {.environment = {
                     {"PATH", "/nowhere"}, {"TEST_SKIP", skip}, {"CMQ_BINARY", cmq_binary()}}});
        };
        const auto skipped = without_tools("");
        CHECK(skipped.status == 0);
        CHECK_MESSAGE(skipped.out.ends_with("a tool is found on the PATH: needs sh\n"
                                            "0 passed, 0 failed, 1 skipped\n"),
                      skipped.out);
        const auto failed = without_tools("never");
        CHECK(failed.status == 1);
        CHECK_MESSAGE(failed.out.ends_with("needs sh\n0 passed, 1 failed\n"), failed.out);
    }

    SCENARIO("a case of another run is listed with its command, and is no failure") {
        const auto listed =
            run({"/proc/self/exe", "--test-case=*kill -9 of any node*"},
                {.environment = {{"TEST_SKIP", "never"}, {"CMQ_BINARY", cmq_binary()}}});
        CHECK(listed.status == 0);
        CHECK_MESSAGE(listed.out.ends_with("again and again: it takes minutes; run make chaos\n"
                                           "0 passed, 0 failed, 1 skipped\n"),
                      listed.out);
    }
}
