// Times on the command line and in seed files, and the warning about a zone that cannot be loaded.
// tests/console/times.json has all forms of a time.
#include <doctest/doctest.h>

#include <fstream>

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

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("every option warns once of an unknown zone, and only for a local time") {
        const Broker own({}, {{"TZ", "Asia/Beijing"}});
        good(own.cmq({"queue", "create", "q", "--trace", "on"}));
        for (const auto& words : commands_at("2025-11-23T18:30")) {
            const auto err = own.cmq(words).err;
            INFO(words[0], ": ", err);
            CHECK(count(err, "warning: TZ=Asia/Beijing") == 1);
            CHECK(has(err, "is 2025-11-23T18:30:00.000Z"));
        }
        for (const auto* time : {"2025-11-23 18:30:00 UTC", "2025-11-23T19:30+01:00", "1763922600"})
            for (const auto& words : commands_at(time)) {
                const auto err = own.cmq(words).err;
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

    SCENARIO("the warning comes for just those values of TZ that silently mean UTC") {
        need_time_zones();
        const Broker own;
        const TemporaryDirectory empty;
        good(own.cmq({"queue", "create", "q"}));
        const auto told = [&](const Broker::Environment& variables) {
            const CommandLine send{"send", "q", "x", "--at", "2025-11-23 09:00"};
            return good(own.with(variables).cmq(send)).err;
        };
        for (const auto* zone : {"Asia/Beijing", "\"Asia/Shanghai\"", "europe/berlin", "PST",
                                 ":Asia/Beijing", "Europe", "zone.tab", "+08:00", "AB-8"}) {
            const auto err = told({{"TZ", zone}});
            for (const auto* part : {"warning: TZ=", zone, "read as UTC", "a name from tzdata",
                                     "is 2025-11-23T09:00:00"})
                CHECK_MESSAGE(has(err, part), err);
        }
        CHECK_FALSE(has(told({{"TZ", "\x1b[2J"}}), "\x1b"));
        for (const auto* zone : {"Asia/Shanghai", ":Asia/Shanghai", "Etc/GMT-8"}) {
            CHECK(told({{"TZ", zone}}) ==
                  "cmq: --at: \"2025-11-23 09:00\" is 2025-11-23T01:00:00.000Z\n");
            const auto err = told({{"TZ", zone}, {"TZDIR", empty.path().string()}});
            for (const auto* part : {"read as UTC", "install tzdata", "is 2025-11-23T09:00:00"})
                CHECK_MESSAGE(has(err, part), err);
        }
        // These need no directory of zones.
        for (const auto* zone :
             {"CST-8", "<+08>-8", "/usr/share/zoneinfo/PRC", ":/usr/share/zoneinfo/Asia/Shanghai",
              "CET-1CEST,M3.5.0,M10.5.0/3", "PST8PDT", "", ":", "UTC", "utc", "UTC0", "Etc/UTC",
              "GMT", "Etc/GMT+0", "Zulu"}) {
            const auto err = told({{"TZ", zone}, {"TZDIR", empty.path().string()}});
            CHECK_MESSAGE(!has(err, "warning"), err);
        }
        CHECK_FALSE(has(told({{"TZDIR", empty.path().string()}}), "warning"));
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
            CHECK(has(apply(local).err, "is not a time"));
        good(apply("2090-01-31 12:00:00 UTC"));
        CHECK(has(good(own.cmq({"key", "list", "-o", "json"})).out, "2090-01-31T12:00:00"));
    }
}
