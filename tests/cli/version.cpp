// What the program says about its own version and build.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <regex>
#include <string>
#include <vector>

#include "api/format_version.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

constexpr const char* build_advice =
    "this binary is not optimized; for full speed, run `make demo` in the source directory, then "
    "`sudo make install` or use build/release/cmq";

/// The Makefile sets CMQ_TEST_OPTIMIZED to 0 or 1. Without it, the commands only have to agree.
bool expects_build_advice() {
    if (const char* optimized = std::getenv("CMQ_TEST_OPTIMIZED"))
        return std::string(optimized) == "0";
    return !run({cmq_binary(), "version"}).err.empty();
}

std::string expected_build_warning() {
    return expects_build_advice() ? "cmq: warning: " + std::string(build_advice) + '\n' : "";
}

/// Starts a broker, and stops it when it is ready.
Outcome serve_until_ready(std::vector<std::string> words, const ProcessOptions& options) {
    words.insert(words.begin(), {cmq_binary(), "serve", "--port=0", "--ready-line=ready"});
    Process process(words, options);
    CHECK(process.read_line() == "ready");
    process.signal(SIGTERM);
    return process.finish();
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("version prints the release, the commit and the data format") {
        const auto json = nlohmann::json::parse(run({cmq_binary(), "version", "-o", "json"}).out);
        const auto release = json.at("cmq").get<std::string>();
        const auto commit = json.at("commit").get<std::string>();
        const auto format = cmq::broker::latest_format.value;
        CHECK(std::regex_match(release, std::regex(R"(\d+\.\d+\.\d+)")));
        CHECK_MESSAGE(std::regex_match(commit, std::regex("[0-9a-f]{8,40}|unknown")), commit);
        CHECK(json.at("format") == format);
        CHECK(run({cmq_binary(), "version"}).out == "cmq " + release + "\ncommit " + commit +
                                                        "\nformat " + std::to_string(format) +
                                                        '\n');
        CHECK(run({cmq_binary(), "--version"}).out == "cmq " + release + '\n');
    }

    TEST_CASE("version warns if the binary is not optimized") {
        for (const auto* form : {"plain", "json"}) {
            const auto outcome = run({cmq_binary(), "version", "-o", form});
            CHECK(outcome.status == 0);
            CHECK(outcome.err == expected_build_warning());
        }
        CHECK(run({cmq_binary(), "--version"}).err.empty());
    }

    TEST_CASE("bench warns if the binary is not optimized, and `with` does not") {
        const TemporaryDirectory home;
        const ProcessOptions options{.environment = {{"HOME", home.path()}},
                                     .directory = home.path()};
        const auto outcome = run({cmq_binary(), "with", "--", "sh", "-c",
                                  R"("$0" bench --count 1 -o json 2> errors)", cmq_binary()},
                                 options);
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(nlohmann::json::parse(outcome.out).at("sent") == 1);
        CHECK(read_file(home.path() / "errors") == expected_build_warning());
        CHECK_MESSAGE(outcome.err.find(build_advice) == std::string::npos, outcome.err);
    }

    TEST_CASE("serve warns if the binary is not optimized, except with --dev") {
        const TemporaryDirectory home;
        const ProcessOptions options{.environment = {{"HOME", home.path()}},
                                     .directory = home.path()};
        REQUIRE(run({cmq_binary(), "init", "broker"}, options).status == 0);
        const auto foreground = serve_until_ready({"--config=broker/cmq.yaml"}, options);
        const auto background =
            run({cmq_binary(), "serve", "--config=broker/cmq.yaml", "--port=0", "--background"},
                options);
        CHECK(run({cmq_binary(), "stop", "--data", "broker"}, options).status == 0);
        const auto line = " warning not_optimized detail=\"" + std::string(build_advice) + "\"\n";
        for (const auto& outcome : {foreground, background}) {
            const bool warns = outcome.err.find(line) != std::string::npos;
            CHECK_MESSAGE(warns == expects_build_advice(), outcome.err);
            CHECK(outcome.status == 0);
            CHECK(outcome.out.empty());
        }
        const auto dev = serve_until_ready({"--dev", "--data", "dev"}, options);
        CHECK_MESSAGE(dev.err.find(build_advice) == std::string::npos, dev.err);
    }
}
