// Real processes: three nodes on loopback.

#include <doctest/doctest.h>
#include <signal.h>

#include <nlohmann/json.hpp>

#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/process.h"
#include "tests/support/remedy.h"
#include "tests/support/writes.h"

using namespace cmq;
using namespace cmq::support;

TEST_SUITE("cluster") {
    SCENARIO("the demo: nodes join, the leader is killed, the shard splits, and nothing is lost") {
        const auto outcome = run({"/bin/bash", "tests/demo/three_nodes.sh", cmq_binary()});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("Done.") != std::string::npos);
    }

    SCENARIO("cmq bench with all addresses outlives the leader, and says how long that took") {
        cmq::chaos::Nodes nodes;
        ProcessOptions options;
        options.environment = nodes.environment();
        Process bench({cmq_binary(), "bench", "--senders", "3", "--receivers", "3", "--duration",
                       "1d", "--verify", "-o", "json"},
                      options);
        await_writes(nodes.plain_broker().endpoints);
        const auto leader = nodes.await_leader();
        nodes.kill(leader);
        nodes.start(leader);
        await_writes(nodes.plain_broker().endpoints);
        bench.signal(SIGINT);
        const auto outcome = bench.finish();
        REQUIRE_MESSAGE(outcome.status == 130, outcome.out << outcome.err);
        const auto report = nlohmann::json::parse(outcome.out);
        CHECK(report["verify"]["good"] == true);
        CHECK(report["sent"] > 0);
        CHECK(report["longest_gap_ms"] > 100);  // nobody stands for election sooner
    }

    SCENARIO("with all copies asked for, sends are refused while a node is missing") {
        auto strict = chaos::steady_place();
        strict.options = {"--copies", "all"};
        cmq::chaos::Nodes nodes(std::vector(3, strict));
        const auto send = [&](const char* body) { return nodes.cmq({"send", "orders", body}); };
        REQUIRE(nodes.cmq({"queue", "create", "orders"}).status == 0);
        CHECK(send("three copies").status == 0);

        const auto follower = nodes.other(nodes.await_leader());
        nodes.kill(follower);
        CHECK(send("taken, but one copy is missing").status == 12);
        const auto refused = send("not taken");
        CHECK(refused.status == 12);
        CHECK_MESSAGE(refused.err.find("`copies: all`") != std::string::npos, refused.err);
        CHECK(OnCall{nodes.options()}
                  .await_finding("messages-refused")
                  .starts_with("systemctl start"));

        nodes.start(follower);
        OnCall{nodes.options()}.await_end("messages-refused");
        nodes.await_in_sync();
        CHECK(send("three again").status == 0);
        const auto received = nodes.cmq({"receive", "orders", "--drain"});
        CHECK(received.out.starts_with("three copies\n"));
        CHECK(received.out.ends_with("three again\n"));
        CHECK(received.out.find("not taken") == std::string::npos);
    }

    SCENARIO("a leader is not removed while nobody may take over, and is told why") {
        cmq::chaos::Nodes nodes(chaos::steady_places(2));
        const auto leader = nodes.await_leader(), other = nodes.other(leader);
        auto patient = nodes.broker();
        patient.answer_time = std::chrono::minutes{1};  // a removal includes an election
        auto client = cmq::client::Client::open(patient);
        REQUIRE(client);
        const auto remove = [&] {
            return client->admin().remove_node(nodes.id(leader),
                                               cmq::client::Admin::Zones::may_be_one);
        };
        REQUIRE(client->admin().drain_node(nodes.id(other)));
        const auto refused = remove();
        REQUIRE_FALSE(refused);
        CHECK_MESSAGE(
            refused.error().message.find("restart one first (11044)") != std::string::npos,
            refused.error().message);
        nodes.stop(other);
        nodes.start(other);
        nodes.await_in_sync();
        const auto removed = remove();
        CHECK_MESSAGE(removed, removed.error().message);
        CHECK(nodes.await_leader() == other);
    }

    SCENARIO("each node answers as the leader does") {
        chaos::Nodes nodes(chaos::steady_places());
        const auto leader = nodes.await_leader();
        const auto run = [&](chaos::Number node, const std::vector<std::string>& words) {
            const auto outcome = nodes.at(node).cmq(words);
            return std::to_string(outcome.status) + '\n' + outcome.out + outcome.err;
        };
        const auto other = nodes.other(leader);
        for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
                 {"queue", "create", "dead", "--trace", "on"},
                 {"queue", "create", "orders", "--max-receives", "1", "--dead-letter", "dead"},
                 {"topic", "create", "news"},
                 {"topic", "set", "news", "--trace", "on"},
                 {"subscribe", "news", "pull"},
                 {"subscribe", "news", "copy", "--to", "queue:dead", "--tag", "x"},
                 {"schedule", "add", "tick", "--every", "1h", "--to", "orders", "now"},
                 {"send", "orders", "one", "--attribute", "a=b"},
                 {"receive", "orders", "--", "false"},
                 {"publish", "news", "two", "--tag", "x"},
                 {"receive", "news.pull"}})
            CHECK_MESSAGE(run(other, words).find("cmq: could not") == std::string::npos, words[0]);
        for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
                 {"queue", "show", "orders", "-o", "json"},
                 {"queue", "show", "none", "-o", "json"},
                 {"queue", "list", "-o", "json"},
                 {"queue", "peek", "dead", "-o", "json"},
                 {"topic", "show", "news", "-o", "json"},
                 {"topic", "list", "-o", "json"},
                 {"subscription", "show", "news", "copy", "-o", "json"},
                 {"subscription", "list", "news", "-o", "json"},
                 {"subscription", "test", "news", "copy", "-o", "json"},
                 {"schedule", "list", "-o", "json"},
                 {"schedule", "add", "tick", "--every", "1h", "--to", "orders", "now"},
                 {"send", "none", "x"},
                 {"cluster", "remove", "9", "--yes"},
                 {"delete", "orders", "5"}}) {
            const auto there = run(leader, words);
            CHECK_MESSAGE(run(other, words) == there, words[0] << ' ' << words[1]);
        }
    }

    SCENARIO("nodes that come back at other addresses are found, even a majority of them") {
        bool all = false;
        SUBCASE("one went on") {}
        SUBCASE("all were killed, and their states are older than their logs") { all = true; }
        chaos::Nodes nodes;
        if (all) nodes.kill(0);
        for (chaos::Number node = 1; node < nodes.count(); ++node) nodes.kill(node);
        for (chaos::Number node = 1; node < nodes.count(); ++node) {
            nodes.place(node).address = "127.0.0." + std::to_string(10 + node);
            nodes.start(node);
        }
        if (all) nodes.start(0);
        nodes.await_in_sync();
        const auto leader = nodes.await_leader();
        nodes.await_at_home();
        nodes.kill(leader);  // the others know each other, too
        CHECK(nodes.await_leader() != leader);
    }

    SCENARIO(
        "when all nodes have new addresses, one address is enough for each to find the others") {
        chaos::Nodes nodes(chaos::steady_places());
        for (chaos::Number node = 0; node < nodes.count(); ++node) nodes.kill(node);
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            auto& place = nodes.place(node);
            place.address = "127.0.0." + std::to_string(20 + node);
            if (node > 0) place.options = {"--peer", nodes.peer_address(node - 1)};
            nodes.start(node);
        }
        nodes.await_in_sync();
        nodes.await_at_home();
    }

    SCENARIO("two nodes that were away while all others were replaced say that they are lost") {
        chaos::Nodes nodes(chaos::steady_places(5));
        const std::vector<chaos::Number> away{3, 4};
        for (const auto node : away) nodes.kill(node);
        for (const chaos::Number replaced : {1, 2, 0}) {  // the first one admits new nodes
            nodes.add(chaos::steady_place());
            await("four in-sync replicas", [&] {
                const auto status = nodes.status();
                return status && status->copies_in_sync == 4;
            });
            const auto removed = nodes.cmq({"cluster", "remove", nodes.id(replaced)});
            REQUIRE_MESSAGE(removed.status == 0, removed.err);
            nodes.await_end(replaced);
        }
        for (const auto node : away) nodes.start(node);
        for (const auto node : away) {
            const auto log = nodes.directory() / ("node" + std::to_string(node) + ".log");
            const auto advice = "cmq cluster replace " + nodes.id(node);
            const auto is_said = [&] { return read_file(log).find(advice) != std::string::npos; };
            await("the advice to replace the node", is_said,
                  {.seen = [&] { return read_file(log); }});
        }
    }
}
