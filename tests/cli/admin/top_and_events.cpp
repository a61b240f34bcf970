// `cmq top` and `cmq events`: what they see of a broker at work.
#include <doctest/doctest.h>

#include <cmath>
#include <nlohmann/json.hpp>
#include <set>

#include "client/connection.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

constexpr int exit_interrupted = 130;

/// `cmq top` on a terminal, after its first picture.
std::unique_ptr<Process> top_on_terminal() {
    auto options = broker().options();
    options.on_terminal = OnTerminal::all;
    options.environment["TERM"] = "xterm";
    auto top = std::make_unique<Process>(Words{cmq_binary(), "top", "shown"}, options);
    REQUIRE(top->read_line().find("cmq top") != std::string::npos);
    return top;
}

constexpr std::string_view leave = "\033[?7h\033[?25h\033[?1049l";

/// Watches, and tells the events as they come: "queue-created orders".
class Watcher {
public:
    explicit Watcher(ProcessOptions options) {
        options.error_file = notes_.path() / "err";
        watcher_ = std::make_unique<Process>(
            Words{cmq_binary(), "events", "--interval", "100ms", "-o", "ndjson"}, options);
        await("the first poll",
              [&] { return read_file(*options.error_file).find("watching") != std::string::npos; });
    }
    void signal(int number) const { watcher_->signal(number); }
    /// Those until this one, with it.
    std::set<std::string> until(const std::string& last) {
        std::set<std::string> events;
        await("the event " + last,
              [&] {
                  const auto event = Json::parse(watcher_->read_line());
                  auto text = event["event"].get<std::string>();
                  if (event["subject"].is_string())
                      text += ' ' + event["subject"].get<std::string>();
                  if (event["detail"].is_string()) details[text] = event["detail"];
                  events.insert(std::move(text));
                  return events.contains(last);
              },
              {.pause_max = {}});
        return events;
    }

    std::map<std::string, std::string> details{};

private:
    TemporaryDirectory notes_;
    std::unique_ptr<Process> watcher_;
};

/// Three nodes: which of them leads, and how the last one is.
std::string cluster(int leader, int nodes, const std::string& state, bool in_sync) {
    auto json = Json{{"code", 0},
                     {"message", ""},
                     {"nodes", Json::array()},
                     {"copies_in_sync", nodes},
                     {"groups", Json::array()},
                     {"format_version", 5}};
    for (int node = 1; node <= nodes; ++node)
        json["nodes"].push_back({{"id", std::to_string(node)},
                                 {"number", node},
                                 {"incarnation", 1},
                                 {"address", "a:1"},
                                 {"endpoint", "https://n" + std::to_string(node)},
                                 {"zone", ""},
                                 {"role", node == leader ? "leader" : "voter"},
                                 {"state", node == 3 ? state : "up"},
                                 {"lag", node == 3 && !in_sync ? 7 : 0},
                                 {"in_sync", node != 3 || in_sync},
                                 {"progress", ""},
                                 {"newest_format", 5}});
    json["groups"].push_back({{"id", 1},
                              {"leader", std::to_string(leader)},
                              {"term", 10 + leader},
                              {"commit", 1},
                              {"replicas", Json::array()}});
    return json.dump();
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("top counts what comes into queues, and what leaves them") {
        good({"queue", "create", "busy"});
        good({"queue", "create", "quiet"});
        Process top({cmq_binary(), "top", "--interval", "100ms", "-o", "ndjson"},
                    broker().options());
        double in = 0, out = 0;
        const auto look = [&] {
            const auto view = Json::parse(top.read_line());
            for (const auto& queue : view["queues"]) {
                if (queue["queue"] != "busy") continue;
                in += queue["in_per_second"].get<double>() * view["seconds"].get<double>();
                out += queue["out_per_second"].get<double>() * view["seconds"].get<double>();
                return queue;
            }
            FAIL("the queue is missing: " << view);
            return Json();
        };
        (void)look();
        good({"send", "busy", "--lines"}, "1\n2\n3\n4\n5\n");
        await("top to count five sends", [&] {
            (void)look();
            return std::lround(in) >= 5;
        });
        CHECK(std::lround(in) == 5);
        CHECK(std::lround(out) == 0);
        good({"receive", "busy", "--count", "3"});
        good({"receive", "busy", "--no-ack"});
        await("top to count the receives",
              [&] { return look()["in_flight"] == 1 && std::lround(out) >= 3; });
        CHECK(std::lround(out) == 3);
        const auto queue = look();
        CHECK(queue["ready"] == 1);
        CHECK(queue["waiting_receives"] == 0);
        const auto waiting = broker().start_cmq({"receive", "quiet", "--wait", "1m"});
        await("top to show the waiting receive",
              [&] { return Json::parse(top.read_line())["all"]["waiting_receives"] == 1; });
        waiting->signal(SIGTERM);
        (void)waiting->finish();
    }

    SCENARIO("an interval that is too short or too long is refused") {
        for (const auto* command : {"top", "events"})
            for (const auto* interval : {"99ms", "4294967300ms"}) {
                const auto refused = broker().cmq({command, "--interval", interval});
                CHECK(refused.status == 2);
                CHECK_MESSAGE(refused.err.find("from 100ms to 1d") != std::string::npos,
                              refused.err);
            }
    }

    SCENARIO("top asks once, however many queues there are") {
        const auto asked = [] {
            auto connection =
                cmq::client::Connection::open(*cmq::client::parse_endpoint(broker().http()), {});
            const auto page = connection->get("/metrics", {std::chrono::seconds{60}});
            const std::string name = "cmq_requests_total{action=\"ListQueue\",result=\"ok\"} ";
            const auto at = page->body.find(name);
            REQUIRE_MESSAGE(at != std::string::npos, page->body);
            return std::stoi(page->body.substr(at + name.size()));
        };
        std::string seed = "queues:\n";
        for (int queue = 0; queue < 120; ++queue)
            seed += "  many-" + std::to_string(queue) + ": {}\n";
        const TemporaryDirectory folder;
        good({"apply", folder.write("many.yaml", seed).string()});
        const auto before = asked();
        const auto top =
            broker().cmq({"top", "many", "--count", "1", "--interval", "100ms", "-o", "ndjson"});
        REQUIRE_MESSAGE(top.status == 0, top.err);
        CHECK(Json::parse(top.out)["queues"].size() == 120);
        CHECK(asked() - before == 2);
    }

    SCENARIO("top gives the terminal back however it ends") {
        good({"queue", "create", "shown"});
        WHEN("by q") {
            const auto top = top_on_terminal();
            top->type("sq");
            const auto ended = top->finish();
            CHECK(ended.status == 0);
            CHECK(ended.out.find("shown") != std::string::npos);
            CHECK(ended.out.find(">IN-FLIGHT") != std::string::npos);
            CHECK(ended.out.ends_with(leave));
        }
        WHEN("by a signal, or two") {
            for (const auto& signals :
                 std::vector<std::vector<int>>{{SIGINT}, {SIGTERM}, {SIGHUP}, {SIGINT, SIGINT}}) {
                const auto top = top_on_terminal();
                for (const auto signal : signals) top->signal(signal);
                const auto ended = top->finish();
                CHECK(ended.status == exit_interrupted);
                CHECK(ended.out.ends_with(leave));
            }
        }
        WHEN("the terminal is a dumb one") {
            auto options = broker().options();
            options.on_terminal = OnTerminal::all;
            options.environment["TERM"] = "dumb";
            Process top({cmq_binary(), "top", "shown", "--interval", "100ms"}, options);
            CHECK(top.read_line().starts_with("QUEUE  IN/S"));
            CHECK(top.read_line().starts_with("shown  0.0"));
        }
    }

    SCENARIO("events tells what becomes of queues, topics and dead letters") {
        Broker own;
        const auto run_good = [&own](const Words& words) {
            const auto done = own.cmq(words);
            REQUIRE_MESSAGE(done.status == 0, done.err);
        };
        Watcher watcher(own.options());
        run_good({"queue", "create", "failed"});
        (void)watcher.until("queue-created failed");
        run_good({"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "failed"});
        (void)watcher.until("queue-created jobs");
        run_good({"queue", "set", "failed", "--retention", "1d"});
        (void)watcher.until("queue-changed failed");
        run_good({"topic", "create", "news"});
        (void)watcher.until("topic-created news");
        run_good({"topic", "delete", "news"});
        (void)watcher.until("topic-deleted news");
        run_good({"send", "jobs", "bad"});
        CHECK(own.cmq({"receive", "jobs", "--", "false"}).status != 0);
        (void)watcher.until("dead-letter failed");
        CHECK(watcher.details["dead-letter failed"] == "1 from jobs");
        run_good({"queue", "delete", "jobs", "--yes"});
        (void)watcher.until("queue-deleted jobs");
        own.stop();
        (void)watcher.until("broker-lost");
        own.restart();
        CHECK(watcher.until("leader-elected 1").contains("broker-back"));
    }

    SCENARIO("events reports a dead letter that was deleted between two polls") {
        const Broker own;
        Watcher watcher(own.options());
        REQUIRE(own.cmq({"queue", "create", "failed", "--rewind", "0s"}).status == 0);
        REQUIRE(
            own.cmq({"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "failed"})
                .status == 0);
        (void)watcher.until("queue-created jobs");
        watcher.signal(SIGSTOP);
        REQUIRE(own.cmq({"send", "jobs", "bad"}).status == 0);
        CHECK(own.cmq({"receive", "jobs", "--", "false"}).status != 0);
        CHECK(own.cmq({"receive", "failed"}).out == "bad\n");
        watcher.signal(SIGCONT);
        (void)watcher.until("dead-letter failed");
        CHECK(watcher.details["dead-letter failed"] == "1 of unknown origin, already deleted");
    }

    SCENARIO("events tells what becomes of nodes") {
        FakeBroker fake;
        const auto is = [&fake](const std::string& answer) {
            fake.on("DescribeCluster", [answer](const auto&) { return answer; });
        };
        fake.on("ListQueue", [](const auto&) {
            return R"({"code":0,"message":"","totalCount":0,"queueList":[]})";
        });
        fake.on("ListTopic", [](const auto&) {
            return R"({"code":0,"message":"","totalCount":0,"topicList":[]})";
        });
        fake.on_get("/readyz", 200);
        is(cluster(1, 2, "up", true));
        auto options = broker().options();
        options.environment["CMQ_ENDPOINT"] = fake.url();
        Watcher watcher(options);
        is(cluster(1, 3, "up", true));
        (void)watcher.until("node-in-sync 3");
        CHECK(watcher.details["node-joined 3"] == "https://n3");
        is(cluster(1, 3, "up", false));
        (void)watcher.until("node-behind 3");
        is(cluster(1, 3, "down", false));
        (void)watcher.until("node-down 3");
        is(cluster(2, 3, "up", true));
        CHECK(watcher.until("leader-elected 2").contains("node-up 3"));
        CHECK(watcher.details["leader-elected 2"] == "term 12, before: node 1");
        is(cluster(2, 2, "up", true));
        (void)watcher.until("node-left 3");
        fake.on_get("/readyz", 503, R"({"ready":false,"why":"the disk is full"})");
        (void)watcher.until("not-ready");
        CHECK(watcher.details["not-ready"].find("the disk is full") != std::string::npos);
    }
}
