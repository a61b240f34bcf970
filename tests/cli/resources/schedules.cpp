// Schedules in a real broker: outages, missing time zones, and lists of more than one page.
#include <doctest/doctest.h>

#include <functional>
#include <nlohmann/json.hpp>

#include "client/client.h"
#include "tests/chaos/faked_clock.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"

namespace {

using namespace cmq::support;
namespace fs = std::filesystem;
using Words = std::vector<std::string>;
using Json = nlohmann::json;

void succeeds(const Broker& broker, const Words& words) {
    const auto outcome = broker.cmq(words);
    REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
}

Json schedules_of(const Broker& broker) {
    return Json::parse(broker.cmq({"schedule", "list", "-o", "json"}).out).at("schedules");
}

/// Polls until the first schedule meets `condition`, and returns it.
Json await_schedule(const Broker& broker, const std::function<bool(const Json&)>& condition) {
    Json schedule;
    await("the expected state of the schedule",
          [&] {
              schedule = schedules_of(broker).at(0);
              return condition(schedule);
          },
          {.seen = [&] { return schedule.dump(); }});
    return schedule;
}

cmq::client::Client client_of(const Broker& broker) {
    const auto& variables = broker.environment();
    auto key = read_file(variables.at("CMQ_SECRET_KEY_FILE"));
    key.erase(key.find_last_not_of('\n') + 1);
    return cmq::client::Client::open({.endpoints = variables.at("CMQ_ENDPOINT"),
                                      .ca_file = variables.at("CMQ_CA_FILE"),
                                      .signer = {variables.at("CMQ_SECRET_ID"), key}})
        .value();
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("schedules: an outage ends with the latest run, whatever the queue's size limit") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        Broker broker({}, clock.place().environment);
        const std::string body(2'000, 'x');
        succeeds(broker, {"queue", "create", "q"});
        succeeds(broker, {"schedule", "add", "report", "--every", "2h", "--to", "q", body});
        succeeds(broker, {"queue", "set", "q", "--max-message-size", "1KiB"});
        await_schedule(broker, [](const Json& one) { return !one.at("next").is_null(); });
        broker.stop();
        clock.move(std::chrono::hours{9});
        broker.restart();

        const auto after =
            await_schedule(broker, [](const Json& one) { return one.at("sent") > 0; });
        CHECK(after.at("sent") == 1);
        CHECK(after.at("missed") == 3);
        CHECK(broker.cmq({"receive", "q", "--drain"}).out == body + '\n');
    }

    TEST_CASE("schedules: one whose time zone is missing says so until it is installed") {
        need_time_zones();
        const TemporaryDirectory zones;
        const auto install = [&zones] {
            fs::create_directory_symlink("/usr/share/zoneinfo/Europe", zones.path() / "Europe");
        };
        install();
        Broker broker({}, {{"TZDIR", zones.path().string()}});
        succeeds(broker, {"queue", "create", "q"});
        succeeds(broker, {"schedule", "add", "berlin", "--cron", "* * * * *", "--time-zone",
                          "Europe/Berlin", "--to", "q", "x"});
        broker.stop();
        fs::remove(zones.path() / "Europe");
        broker.restart();

        const auto failed =
            await_schedule(broker, [](const Json& one) { return one.at("failure").is_string(); });
        CHECK(failed.at("failure").dump().find("install tzdata") != std::string::npos);
        CHECK(broker.cmq({"doctor"}).with_status({1}).out.find("install tzdata") !=
              std::string::npos);
        succeeds(broker,
                 {"schedule", "add", "utc", "--cron", "0 */24 * * SAT-SUN", "--to", "q", "x"});

        // More runs are missed than the leader counts at once, and only the latest is sent.
        succeeds(broker, {"clock", "advance", "20h"});
        install();
        const auto recovered =
            await_schedule(broker, [](const Json& one) { return one.at("missed") >= 1'190; });
        CHECK(recovered.at("failure").is_null());
        CHECK(recovered.at("sent") < 100);
        const auto log = broker.log();
        CHECK(log.find("schedule_fails") != std::string::npos);
        CHECK(log.find("schedule_fails") == log.rfind("schedule_fails"));
    }

    TEST_CASE(
        "schedules: the list has all of them in order, whether or not its last page is full") {
        const Broker broker;
        succeeds(broker, {"queue", "create", "q"});
        auto client = client_of(broker);
        constexpr auto page = cmq::broker::schedule_page_max;
        Words names;
        for (const auto count : {page, page + 1}) {
            while (names.size() < count) {
                names.push_back('s' + std::to_string(names.size()));
                cmq::client::Schedule hourly;
                hourly.name = names.back();
                hourly.queue = "q";
                hourly.body = "x";
                hourly.every = std::chrono::hours{1};
                REQUIRE(client.add_schedule(hourly));
            }
            Words listed;
            for (const auto& one : schedules_of(broker)) listed.push_back(one.at("schedule"));
            CHECK(listed == names);
        }
    }
}
