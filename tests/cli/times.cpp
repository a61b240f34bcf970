// Times on the command line and in seed files, and the warning about a zone that cannot be loaded.
// tests/console/times.json has all forms of a time.
#include <doctest/doctest.h>

#include <chrono>
#include <fstream>

#include "base/text.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using CommandLine = std::vector<std::string>;

/// Returns a command for each option that takes a time.
std::vector<CommandLine> commands_at(const std::string& time) {
    return {{"send", "q", "x", "--at", time},
            {"rewind", "q", "--to", time},
            {"audit", "--since", time},
            {"trace", "--queue", "q", "--since", time},
            {"key", "create", "k", "--role", "admin", "--expires", time},
            {"restore", "none", "--data", "new", "--to-time", time}};
}

void check_told(const Outcome& outcome, int status, const std::string& part) {
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(has(outcome.err, part), outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("every option refuses an unknown zone, and only for a local time") {
        const Broker own({}, {{"TZ", "Asia/Beijing"}});
        good(own.cmq({"queue", "create", "q", "--trace", "on"}));
        for (const auto& words : commands_at("2025-11-23T18:30")) {
            INFO(words[0]);
            check_told(own.cmq(words), 2, "TZ=Asia/Beijing");
        }
        for (const auto* time : {"2025-11-23 18:30:00 UTC", "2025-11-23T19:30+01:00", "1763922600"})
            for (const auto& words : commands_at(time)) {
                const auto err = own.cmq(words).with_status({0, 2, 3}).err;
                INFO(words[0], ": ", err);
                for (const auto* part : {"TZ", "is not a time", "a date alone"})
                    CHECK_FALSE(has(err, part));
            }
        good(own.cmq({"receive", "q"}));
        for (const auto* ago : {"10m", "3m 20s ago"}) {
            CHECK(good(own.cmq({"audit", "--since", ago})).err.empty());
            CHECK(good(own.cmq({"trace", "--queue", "q", "--since", ago})).err.empty());
            CHECK_FALSE(has(good(own.cmq({"rewind", "q", "--to", ago, "--dry-run"})).err, "TZ"));
        }
    }

    SCENARIO("just those values of TZ are refused that would silently mean UTC") {
        need_time_zones();
        const Broker own;
        const TemporaryDirectory empty;
        good(own.cmq({"queue", "create", "q"}));
        const auto told = [&](const Broker::Environment& variables) {
            const CommandLine send{"send", "q", "x", "--at", "2025-11-23 09:00"};
            return own.with(variables).cmq(send);
        };
        for (const auto* zone : {"Asia/Beijing", "\"Asia/Shanghai\"", "europe/berlin", "PST",
                                 ":Asia/Beijing", "Europe", "zone.tab", "+08:00", "AB-8"}) {
            for (const auto* part : {"TZ=", zone, "a name from tzdata"})
                check_told(told({{"TZ", zone}}), 2, part);
        }
        CHECK_FALSE(has(told({{"TZ", "\x1b[2J"}}).with_status({2}).err, "\x1b"));
        for (const auto* zone : {"Asia/Shanghai", ":Asia/Shanghai", "Etc/GMT-8"}) {
            CHECK(good(told({{"TZ", zone}})).err ==
                  "cmq: --at: \"2025-11-23 09:00\" is 2025-11-23T01:00:00.000Z\n");
            check_told(told({{"TZ", zone}, {"TZDIR", empty.path().string()}}), 2, "install tzdata");
        }
        // These need no directory of zones.
        for (const auto* zone :
             {"CST-8", "<+08>-8", "/usr/share/zoneinfo/PRC", ":/usr/share/zoneinfo/Asia/Shanghai",
              "CET-1CEST,M3.5.0,M10.5.0/3", "PST8PDT", "", ":", "UTC", "utc", "UTC0", "Etc/UTC",
              "GMT", "Etc/GMT+0", "Zulu"}) {
            good(told({{"TZ", zone}, {"TZDIR", empty.path().string()}}));
        }
        good(told({{"TZDIR", empty.path().string()}}));
    }

    SCENARIO("a seed file takes the times that mean the same on every machine") {
        const Broker own;
        const auto file = (own.directory() / "seed.yaml").string();
        const auto apply = [&](const std::string& time) {
            std::ofstream(file) << "namespaces: {default: {keys: {a: {role: admin, expires: '"
                                << time << "'}}}}\n";
            return own.cmq({"apply", file, "--save-secrets", (own.directory() / "keys").string()});
        };
        for (const auto* local : {"2090-01-31T12:00", "tomorrow"})
            CHECK(has(apply(local).with_status({2}).err, "is not a time"));
        good(apply("2090-01-31 12:00:00 UTC"));
        CHECK(has(good(own.cmq({"key", "list", "-o", "json"})).out, "2090-01-31T12:00:00"));
    }

    SCENARIO("a rewind reaches the oldest kept message, and says how to keep more") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--rewind", "1h"}));
        good(own.cmq({"send", "q", "old"}));
        good(own.cmq({"receive", "q"}));
        good(own.cmq({"clock", "advance", "2h"}));
        check_told(own.cmq({"rewind", "q", "--to", "oldest"}), 0, "cmq queue set q --rewind auto");
        check_told(own.cmq({"rewind", "q", "--to", "yesterday"}), 2,
                   "the earliest possible time is 2");
        check_told(own.cmq({"rewind", "q", "--to", "tomorrow 12:00"}), 2, "is in the future");
        good(own.cmq({"clock", "freeze"}));
        good(own.cmq({"send", "q", "kept"}));
        good(own.cmq({"receive", "q"}));
        good(own.cmq({"clock", "advance", "59m"}));
        CHECK(has(good(own.cmq({"rewind", "q", "--to", "oldest"})).out, "1 message came back"));
        good(own.cmq({"queue", "set", "q", "--rewind", "15d"}));
        CHECK(good(own.cmq({"receive", "q"})).out == "kept\n");
        CHECK(has(own.cmq({"rewind", "q", "--to", "yesterday"}).with_status({10}).out,
                  "1 message came back"));
    }

    SCENARIO("options take local times, and refuse those that daylight saving makes unclear") {
        // In 2025 the clocks skip 00:00 to 01:00 on March 30, and repeat 02:00 to 03:00 on
        // October 26.
        const Broker own({}, {{"TZ", "AAA-1BBB,M3.5.0/0,M10.5.0/3"}});
        good(own.cmq({"queue", "create", "q", "--trace", "on"}));
        const auto send_at = [&](const char* time) {
            return own.cmq({"send", "q", "x", "--at", time});
        };
        check_told(send_at("2025-11-23 14:30"), 0, "is 2025-11-23T13:30:00");
        check_told(send_at("2025-03-30 9:30:05"), 0, "is 2025-03-30T07:30:05");
        check_told(send_at("2025-03-30"), 0, "is 2025-03-29T23:00:00");
        check_told(send_at("2025-03-30 00:30"), 2, "does not exist");
        check_told(send_at("2025-10-26 02:30"), 2, "occurs twice");
        for (const auto* wrong : {"", "today ", "today 24:00", "2025-02-30", "14:30", "today 1pm"})
            check_told(send_at(wrong), 2, "is not a time");
        const auto told = good(send_at("yesterday 12:00")).err;
        const auto age = std::chrono::system_clock::now() -
                         cmq::parse_rfc3339(told.substr(told.rfind(' ') + 1, 24)).value();
        CHECK((age >= std::chrono::hours{11} && age < std::chrono::hours{38}));
        CHECK(has(good(own.cmq({"audit", "--since", "yesterday"})).out, "CreateQueue"));
        CHECK_FALSE(has(good(own.cmq({"audit", "--since", "tomorrow 12:00"})).out, "CreateQueue"));
        check_told(own.cmq({"trace", "--queue", "q", "--since", "tomorrow 12:00"}), 4,
                   "since tomorrow");
        check_told(
            own.cmq({"key", "create", "k", "--role", "admin", "--expires", "tomorrow 12:00"}), 0,
            "12:00\" is 2");
        check_told(own.cmq({"restore", "none", "--data", "new", "--to-time", "2025-11-23 14:30"}),
                   3, "T13:30");
    }
}
