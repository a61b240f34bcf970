// Real processes: nodes leave and move while another one is down.

#include <doctest/doctest.h>
#include <signal.h>

#include <nlohmann/json.hpp>

#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/readiness.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

/// A cluster, and commands to it.
struct Cluster : chaos::Nodes {
    explicit Cluster(std::size_t count) : Nodes(chaos::steady_places(count)) {
        REQUIRE(cmq({"queue", "create", "orders"}).status == 0);
    }

    void require_service(const std::string& body) const {
        const auto sent = cmq({"send", "orders", body, "--dedup-id", body});
        REQUIRE_MESSAGE(sent.status == 0, sent.err);
    }
    /// Ids of all nodes, in order, with what each is: "65537 leader, 131073 voter".
    std::string members() const {
        const auto shown = cmq({"cluster", "status", "-o", "json"});
        if (shown.status != 0) return shown.err;
        std::string all;
        const auto status = nlohmann::json::parse(shown.out);
        for (const auto& node : status["nodes"])
            all += (all.empty() ? "" : ", ") + node["id"].get<std::string>() + ' ' +
                   node["role"].get<std::string>();
        return all;
    }
    void await_members(const std::string& wanted) const {
        support::await("the members " + wanted, [&] { return members() == wanted; },
                       {.seen = [&] { return members(); }});
    }

    /// While the node is up, to another directory.
    void move(chaos::Number node) {
        const auto data = directory() / "moved";
        const auto joined = cmq({"cluster", "replace", id(node), join_address(), "--token",
                                 join_token(), "--data", data.string(), "--port", "0"});
        REQUIRE_MESSAGE(joined.status == 0, joined.err);
        Readiness ready;
        ProcessOptions options;
        options.environment = steady_timers();
        options.environment["HOME"] = directory() / "work";
        options.inherited = ready.descriptor();
        options.error_file = directory() / "moved.log";
        successor = std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "serve", "--config",
                                     (data / "cmq.yaml").string(), "--ready-fd",
                                     std::to_string(ready.descriptor())},
            options);
        REQUIRE_MESSAGE(ready.wait(), read_file(directory() / "moved.log"));
        const auto ports = read_file(data / "ports");
        environment()["CMQ_ENDPOINT"] += ",https://127.0.0.1:" + ports.substr(0, ports.find(' '));
    }

    std::unique_ptr<Process> successor;
};

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("while one node of three is down, another is not removed, and is replaced") {
        Cluster cluster(3);
        cluster.kill(1);
        // At once, when the leader heard it a moment ago; and again when it knows.
        for (int times = 0; times < 2; ++times) {
            const auto refused = cluster.cmq({"cluster", "remove", "3"});
            CHECK(refused.status == 7);
            CHECK(refused.err.find("down or not in sync: 2;") != std::string::npos);
            cluster.require_service("nothing was removed");
        }

        cluster.move(2);
        cluster.await_members("65537 leader, 131073 voter, 196610 voter");
        cluster.await_end(2);
        cluster.require_service("its successor has the vote");

        CHECK(cluster.cmq({"cluster", "remove", "2"}).status == 0);
        cluster.await_members("65537 leader, 196610 learner");
        cluster.require_service("two nodes are left");
    }

    SCENARIO("a broker that runs alone moves, and survives the loss of a second node") {
        Cluster cluster(1);
        cluster.require_service("to one node");
        cluster.move(0);
        cluster.await_members("65538 leader");
        cluster.await_end(0);
        cluster.require_service("to its successor");
        const auto received = cluster.cmq({"receive", "orders", "--count", "10"});
        CHECK(received.out == "to one node\nto its successor\n");
    }

    SCENARIO("a node that was removed stops, and starts again only as a separate broker") {
        Cluster cluster(3);
        cluster.require_service("before");
        const auto gone = cluster.other(cluster.await_leader());
        const auto remove = [&] {
            const auto removed = cluster.cmq({"cluster", "remove", cluster.id(gone)});
            REQUIRE_MESSAGE(removed.status == 0, removed.err);
        };
        SUBCASE("while it runs") { remove(); }
        SUBCASE("while it is down, and all others have been restarted since") {
            cluster.stop(gone);
            remove();
            for (const std::size_t steps : {1, 2}) {
                cluster.stop(cluster.other(gone, steps));
                cluster.start(cluster.other(gone, steps));
            }
            cluster.start(gone);
        }
        cluster.await_end(gone);
        const auto log = read_file(cluster.directory() / ("node" + std::to_string(gone) + ".log"));
        CHECK_MESSAGE(log.find("node_removed") != std::string::npos, log);
        cluster.require_service("after");

        const auto data = cluster.data(gone).string();
        const auto port_file = (cluster.directory() / "alone.json").string();
        const std::vector<std::string> serve{"serve", "--dev",       "--data",
                                             data,    "--port-file", port_file};
        for (const auto& words : {serve, {"verify", data}, {"repair", data, "--apply"}}) {
            const auto refused = cluster.cmq(words);
            CHECK(refused.status == (words.front() == "verify" ? 0 : 7));
            CHECK_MESSAGE((refused.out + refused.err).find("was removed from its cluster") !=
                              std::string::npos,
                          refused.err);
        }
        const auto repaired = cluster.cmq({"repair", data, "--alone", "--apply"});
        REQUIRE_MESSAGE(repaired.status == 0, repaired.err);
        CHECK(repaired.err.find("its old cluster is not affected") != std::string::npos);
        const Broker alone(data);
        CHECK(alone.cmq({"receive", "orders", "--count", "10"}).out == "before\n");
    }

    SCENARIO("a join refuses a directory in which the new node would not start") {
        Cluster cluster(1);
        for (const auto* left : {"removed", "leaving", "state"}) {
            const auto data = cluster.directory() / left;
            std::filesystem::create_directories(data / left);
            const auto refused = cluster.cmq({"cluster", "join", "https://127.0.0.1:1", "--token",
                                              "unused", "--data", data.string()});
            CHECK(refused.status == 7);
            CHECK_MESSAGE(refused.err.find("an earlier node has left files") != std::string::npos,
                          refused.err);
        }
    }

    SCENARIO("of two nodes the one that stands by may fail, and either may be stopped") {
        Cluster cluster(2);
        cluster.await_members("65537 leader, 131073 learner");
        CHECK(cluster.cmq({"cluster", "status", "-o", "table"}).out.find("node 2 stands by") !=
              std::string::npos);
        cluster.kill(1);
        cluster.require_service("the second is dead");
        cluster.start(1);
        cluster.await_in_sync();
        cluster.stop(0);
        cluster.require_service("the first was stopped");
        cluster.await_members("65537 learner, 131073 leader");
        cluster.start(0);
        cluster.await_in_sync();
        CHECK(cluster.cmq({"cluster", "remove", "2"}).status == 0);
        cluster.await_members("65537 leader");
        cluster.require_service("the leader was removed");
    }
}
