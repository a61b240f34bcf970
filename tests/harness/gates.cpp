// The programs that decide whether tests pass: tests/run.py, tests/long.py and tests/tidy/lint.py.
// Also third_party/install.sh, which decides what they run with.
#include <doctest/doctest.h>

#include <filesystem>

#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

namespace {

void check_gate(const std::string& gate) {
    const auto outcome = run({python(), "tests/harness/gates.py", "-v", gate});
    CHECK_MESSAGE(outcome.status == 0, outcome.err);
}

}  // namespace

TEST_SUITE("tidy") {
    SCENARIO("the test runner fails when it should") {
        need_tools({"make"});
        check_gate("Runner");
    }

    SCENARIO("the build fits the memory, and an edit compiles little") {
        need_tools({"make"});
        check_gate("Build");
    }

    SCENARIO("each kind of machine gets the packages that suit it") {
        const auto outcome = run({python(), "tests/harness/dependencies.py", "-v"});
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
    }

    SCENARIO("make test-long resumes, and fails when it should") {
        need_tools({"git", "make"});
        check_gate("Long");
    }

    SCENARIO("the linters fail when they should") {
        need_tools({"git", "flake8"});
        if (!std::filesystem::exists("/usr/bin/clang-tidy-16"))
            need_tools({"clang++", "clang-tidy"});
        need_npm_packages();
        check_gate("Lint");
    }

    SCENARIO("a case that lacks something is skipped by name, unless that is forbidden") {
        const auto without_tools = [](const std::string& skip) {
            return run(
                {"/proc/self/exe", "--test-case=*the linters fail when they should"},
                {.environment = {
                     {"PATH", "/nowhere"}, {"TEST_SKIP", skip}, {"CMQ_BINARY", cmq_binary()}}});
        };
        const auto skipped = without_tools("");
        CHECK(skipped.status == 0);
        CHECK_MESSAGE(skipped.out.ends_with("the linters fail when they should: needs git\n"
                                            "0 passed, 0 failed, 1 skipped\n"),
                      skipped.out);
        const auto failed = without_tools("never");
        CHECK(failed.status == 1);
        CHECK_MESSAGE(failed.out.ends_with("needs git\n0 passed, 1 failed\n"), failed.out);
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
