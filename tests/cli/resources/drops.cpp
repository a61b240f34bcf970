// Whatever the broker drops by itself is counted, and shows wherever a user may look.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/raw_server.h"
#include "tests/support/readiness.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

struct Site : Broker {
    Json show(const std::string& name) const {
        const auto* noun = has(name, ".") ? "subscription" : "queue";
        return json({noun, "show", name});
    }
    std::string metrics() const {
        return good(run({tool("curl"), "-sf", http() + "/metrics"})).out;
    }

    void expect_drops(const std::string& name, const std::string& reason, int count) const {
        const auto sample = "cmq_queue_dropped_total{namespace=\"1\",queue=\"" + name +
                            "\",reason=\"" + reason + "\"} " + std::to_string(count) + '\n';
        await(sample, [&] { return has(metrics(), sample); });
        const auto shown = show(name);
        CHECK(shown["dropped"] == count);
        CHECK(shown["dropped_by_reason"] == Json{{reason, count}});
        const auto* noun = has(name, ".") ? "subscription" : "queue";
        CHECK_FALSE(has(good(cmq({noun, "show", name, "-o", "table"})).out, "final_answer"));
        CHECK(has(log(), "messages_dropped namespace=1 queue=" + name + " reason=" + reason));
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("expired messages are counted, but deleted and purged ones are no drops") {
        Site site;
        site.out({"queue", "create", "jobs", "--retention", "1h"});
        site.out({"send", "jobs", "purged"});
        site.out({"queue", "purge", "jobs", "--yes"});
        site.out({"send", "jobs", "--lines"}, "deleted\na\nb\n");
        site.out({"receive", "jobs"});
        site.out({"topic", "create", "news"});
        site.out({"subscribe", "news", "idle", "--retention", "1d"});
        site.out({"publish", "news", "unread"});
        CHECK(site.show("jobs")["dropped"] == 0);
        CHECK(has(site.metrics(), "cmq_messages_dropped_total{reason=\"retention\"} 0\n"));

        auto options = site.options();
        const auto notes = site.directory() / "events.err";
        options.error_file = notes;
        Process events({cmq_binary(), "events", "--interval", "100ms", "-o", "ndjson"}, options);
        await("the first poll", [&] { return has(read_file(notes), "watching"); });
        site.out({"clock", "advance", "25h"});
        std::set<std::string> seen;
        await("two drop events", [&] {
            if (const auto event = Json::parse(events.read_line()); event["event"] == "dropped")
                seen.insert(event.value("subject", "") + ' ' + event.value("detail", ""));
            return seen.size() >= 2;
        });
        CHECK(seen == std::set<std::string>{"jobs 2 messages: retention",
                                            "news.idle 1 message: retention"});
        site.expect_drops("jobs", "retention", 2);
        site.expect_drops("news.idle", "retention", 1);
        CHECK(has(site.metrics(), "cmq_messages_dropped_total{reason=\"retention\"} 3\n"));

        site.stop();
        site.restart();
        CHECK(site.show("jobs")["dropped_by_reason"] == Json{{"retention", 2}});
    }

    SCENARIO("each drop has its reason") {
        const Site site;
        RawServer server;
        site.out({"queue", "create", "small", "--max-message-size", "1024", "--retention", "4d"});
        site.out({"topic", "create", "shop"});
        site.out({"subscribe", "shop", "small", "--to", "queue:small", "--sns-rules", "on"});
        site.out({"subscribe", "shop", "web", "--to", server.url(), "--final-4xx", "on"});
        site.out({"publish", "shop", std::string(2'000, 'x')});
        auto connection = server.accept();
        CHECK(has(connection.read_request(), "xxx"));
        connection.write("HTTP/1.1 422 X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        site.expect_drops("shop.small", "size", 1);
        site.expect_drops("shop.web", "final_answer", 1);

        site.out({"send", "small", "undecided", "--transaction"});
        site.out({"clock", "advance", "8d"});
        site.out({"clock", "advance", "8d"});
        site.expect_drops("small", "undecided_transaction", 1);
    }

    SCENARIO("what SNS cannot deliver to a deleted queue is counted") {
        const Site site;
        site.out({"queue", "create", "gone"});
        site.out({"topic", "create", "shop"});
        good(run({tool("curl"), "-sf", site.http(), "-d", "Action=Subscribe&Protocol=sqs", "-d",
                  "TopicArn=arn:aws:sns:us-east-1:000000000000:shop", "-d",
                  "Endpoint=arn:aws:sqs:us-east-1:000000000000:gone"}));
        const auto subscriptions = [&] {
            return Json::parse(
                site.out({"subscription", "list", "shop", "-o", "json"}))["subscriptions"];
        };
        const auto name = "shop." + subscriptions().at(0).value("subscription", "");
        site.out({"queue", "delete", "gone", "--yes"});
        site.out({"publish", "shop", "lost"});
        site.expect_drops(name, "missing_target", 1);
    }

    SCENARIO("a stream of drops does not flood the log") {
        const TemporaryDirectory home;  // Broker runs with --verbose, which suppresses no line.
        const ProcessOptions user{.environment = {{"HOME", home.path()}}};
        Readiness ready;
        auto options = user;
        options.error_file = home.path() / "log";
        options.inherited = ready.descriptor();
        const Process server({cmq_binary(), "serve", "--dev", "--data", home.path() / "data",
                              "--port", "0", "--ready-fd", std::to_string(ready.descriptor())},
                             options);
        REQUIRE(ready.wait());
        good(run({cmq_binary(), "topic", "create", "ticks"}, user));
        good(run({cmq_binary(), "subscribe", "ticks", "slow", "--max-messages", "1"}, user));
        std::string lines;
        for (int batch = 1; batch <= 16; ++batch)
            good(run({cmq_binary(), "publish", "ticks", "--lines"}, user, lines += "tick\n"));
        CHECK(has(good(run({cmq_binary(), "subscription", "show", "ticks.slow"}, user)).out,
                  "backlog_limit=135\n"));
        const auto log = read_file(home.path() / "log");
        CHECK(has(log, "queue=ticks.slow reason=backlog_limit"));
        int written = 0;
        for (auto at = log.find(" dropped="); at != std::string::npos;
             at = log.find(" dropped=", at + 1))
            ++written;
        CHECK(written <= 10);  // five a minute
    }
}
