// What the program says about its own version.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <regex>

#include "api/format_version.h"
#include "tests/support/process.h"

using namespace cmq::support;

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
}
