// Schedules in time zones: daylight saving, zone files of every kind, and none at all.
#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/text.h"
#include "schedule/next_run.h"
#include "tests/support/needs.h"
#include "tests/support/temporary.h"

namespace cmq::schedule {
namespace {

using namespace std::string_literals;

/// Returns the next `count` runs in UTC, or the error.
std::string runs(const std::string& cron, const std::string& zone, const char* after,
                 int count = 1) {
    std::string text;
    for (auto time = parse_rfc3339(after).value(); count > 0; --count) {
        const auto next = next_run({{}, cron, zone}, time);
        if (!next) return next.error().message;
        time = *next;
        text += (text.empty() ? "" : " ") + to_rfc3339(time).substr(0, 16);
    }
    return text;
}

/// An empty directory of time zones, which is in use while this object lives.
class ZoneDirectory {
public:
    ZoneDirectory() {
        if (const char* const given = std::getenv("TZDIR")) before_ = given;
        ::setenv("TZDIR", directory_.path().c_str(), 1);
    }
    ZoneDirectory(const ZoneDirectory&) = delete;
    ZoneDirectory& operator=(const ZoneDirectory&) = delete;
    ~ZoneDirectory() { ::setenv("TZDIR", before_.c_str(), 1); }

    /// Writes a file as "zic -b slim" does (RFC 8536): one transition, in 1996, and then a rule.
    void add_slim_zone(const std::string& name) const {
        const auto header = [](char transitions, char types, char characters) {
            return "TZif2"s + std::string(15 + 12, '\0') + "\0\0\0"s + transitions + "\0\0\0"s +
                   types + "\0\0\0"s + characters;
        };
        std::ofstream(directory_.path() / name, std::ios::binary)
            << header(0, 1, 1) << std::string(7, '\0') << header(1, 2, 9)
            << "\0\0\0\0\x31\x5d\xd9\x10\1"s
            << "\0\0\x0e\x10\0\0"s
            << "\0\0\x1c\x20\1\4"s
            << "CET\0CEST\0"s
            << "\nCET-1CEST,M3.5.0,M10.5.0/3\n";
    }

private:
    support::TemporaryDirectory directory_;
    std::string before_;
};

}  // namespace

TEST_SUITE("unit/schedule") {
    TEST_CASE("cron: nicknames, ranges up to Sunday, and steps beyond a field") {
        const char* const friday = "2026-12-25T08:06:00Z";
        for (const auto* daily :
             {"@daily", "@midnight", " @DAILY ", "0 */24 * * *", "*/60 0 * * *"})
            CHECK(runs(daily, "", friday, 2) == "2026-12-26T00:00 2026-12-27T00:00");
        CHECK(runs("@hourly", "", friday, 2) == "2026-12-25T09:00 2026-12-25T10:00");
        CHECK(runs("@weekly", "", friday, 2) == "2026-12-27T00:00 2027-01-03T00:00");
        CHECK(runs("@monthly", "", friday, 2) == "2027-01-01T00:00 2027-02-01T00:00");
        for (const auto* yearly : {"@yearly", "@annually"})
            CHECK(runs(yearly, "", friday, 2) == "2027-01-01T00:00 2028-01-01T00:00");
        for (const auto* weekend : {"0 0 * * SAT-SUN", "0 0 * * 6-7", "0 0 * * 6-0"})
            CHECK(runs(weekend, "", friday, 3) ==
                  "2026-12-26T00:00 2026-12-27T00:00 2027-01-02T00:00");
        CHECK(runs("0 0 * * sun-sun", "", friday, 2) == "2026-12-27T00:00 2027-01-03T00:00");
        CHECK(runs("@reboot", "", friday).find("@daily") != std::string::npos);
        CHECK(runs("0 22-2 * * *", "", friday).find("runs backwards") != std::string::npos);
    }

    TEST_CASE("cron: if a day field begins with *, both must match, however rare that is") {
        CHECK(runs("0 0 */2 * mon", "", "2026-12-25T00:00:00Z") == "2027-01-11T00:00");
        CHECK(runs("0 0 29 2 */7", "", "2032-03-01T00:00:00Z") == "2060-02-29T00:00");
    }

    TEST_CASE("cron: a job with a wildcard follows the new time when the clocks change") {
        support::need_time_zones();
        const std::string berlin = "Europe/Berlin";
        CHECK(runs("30 * * * *", berlin, "2026-03-29T00:00:00Z", 2) ==
              "2026-03-29T00:30 2026-03-29T01:30");
        CHECK(runs("*/30 2 * * *", berlin, "2026-03-28T12:00:00Z") == "2026-03-30T00:00");
        CHECK(runs("*/30 2 * * *", berlin, "2026-10-24T12:00:00Z", 5) ==
              "2026-10-25T00:00 2026-10-25T00:30 2026-10-25T01:00 2026-10-25T01:30 "
              "2026-10-26T01:00");
        // The clocks went back from midnight to 23:00 of the day before.
        CHECK(runs("30 * * * *", "America/Sao_Paulo", "2018-02-18T01:00:00Z", 3) ==
              "2018-02-18T01:30 2018-02-18T02:30 2018-02-18T03:30");
    }

    TEST_CASE("cron: a skipped time is made up for, unless the change is three hours or more") {
        support::need_time_zones();
        CHECK(runs("15 2 * * *", "Australia/Lord_Howe", "2026-10-03T00:00:00Z", 2) ==
              "2026-10-03T15:30 2026-10-04T15:15");
        // Samoa had no 30 December 2011.
        CHECK(runs("0 12 * * *", "Pacific/Apia", "2011-12-29T00:00:00Z", 2) ==
              "2011-12-29T22:00 2011-12-30T22:00");
    }

    TEST_CASE("cron: the rule at the end of a zone file applies after its last transition") {
        const ZoneDirectory zones;  // the future rules of a real zone may change
        zones.add_slim_zone("Slim");
        CHECK(runs("0 12 1 1,7 *", "Slim", "2040-02-01T00:00:00Z", 2) ==
              "2040-07-01T10:00 2041-01-01T11:00");
        CHECK(runs("0 12 1 1,7 *", "Slim", "2026-02-01T00:00:00Z", 2) ==
              "2026-07-01T10:00 2027-01-01T11:00");
    }

    TEST_CASE("cron: UTC needs no zone files, and a zone works as soon as it is installed") {
        const char* const now = "2026-12-25T08:06:00Z";
        const ZoneDirectory zones;
        for (const auto* utc : {"", "UTC", "Etc/UTC"})
            CHECK(runs("@daily", utc, now) == "2026-12-26T00:00");
        CHECK(runs("@daily", "Late", now).find("install tzdata") != std::string::npos);
        zones.add_slim_zone("Late");
        CHECK(runs("@daily", "Late", now) == "2026-12-25T23:00");
    }

    TEST_CASE("cron: the name of a zone is not a path") {
        support::need_time_zones();
        for (const auto* name : {"/usr/share/zoneinfo/Europe/Berlin", "../zoneinfo/Europe/Berlin",
                                 "Europe//Berlin", "Europe", "zone.tab", "leapseconds"})
            CHECK(runs("@daily", name, "2026-12-25T08:06:00Z").find("is not a time zone") !=
                  std::string::npos);
    }
}

}  // namespace cmq::schedule
