// The reader of times, and the console's, on the cases of tests/console/times.json.
#include "config/times.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/text.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

namespace {

nlohmann::json table_of_times() {
    std::ifstream file("tests/console/times.json");
    return nlohmann::json::parse(file);
}

/// Sets TZ for as long as it lives.
class LocalZone {
public:
    explicit LocalZone(const std::string& zone) {
        if (const char* const given = std::getenv("TZ")) before_ = given;
        ::setenv("TZ", zone.c_str(), 1);
    }
    LocalZone(const LocalZone&) = delete;
    LocalZone& operator=(const LocalZone&) = delete;
    ~LocalZone() {
        if (before_)
            ::setenv("TZ", before_->c_str(), 1);
        else
            ::unsetenv("TZ");
    }

private:
    std::optional<std::string> before_;
};

}  // namespace

TEST_SUITE("unit/config") {
    TEST_CASE("times: the command reads each case of the table") {
        using cmq::support::has;
        cmq::support::need_time_zones();
        const auto table = table_of_times();
        const auto now = cmq::parse_rfc3339(table.at("now").get<std::string>()).value();
        REQUIRE_FALSE(table.at("cases").empty());
        for (const auto& row : table.at("cases")) {
            INFO(row.dump());
            const LocalZone zone(row.at("zone").get<std::string>());
            const auto text = row.at("text").get<std::string>();
            const auto ago = cmq::config::parse_time_ago(text);
            CHECK((ago ? ago->count() : -1) == row.value("ago", std::int64_t{-1}));
            std::ostringstream err;
            const auto time = cmq::config::parse_time("--at", text, err, {}, now);
            CHECK((time ? cmq::to_rfc3339(*time) : "") == row.value("time", ""));
            if (!time) CHECK(has(time.error().message, row.value("either", "is not a time")));
            CHECK_FALSE(has(err.str(), "warning"));
        }
    }

    TEST_CASE("times: the console reads each case of the table") {
        using namespace cmq::support;
        const auto checked = good(run({tool("node"), "tests/console/times.mjs"}));
        CHECK(checked.out == std::to_string(table_of_times().at("cases").size()) + " cases\n");
    }
}
