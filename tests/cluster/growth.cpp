// The commands with which an operator makes a cluster grow, and watches it.
#include <doctest/doctest.h>

#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>

#include "tests/chaos/load.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/shards.h"
#include "tests/support/text.h"

namespace {

using namespace cmq;
using support::good;
using support::has;
using Json = nlohmann::json;

void check_refused(const support::Outcome& outcome, int status, std::string_view cause) {
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(has(outcome.err, cause), outcome.err);
}

/// Waits until each queue has got more messages, so that the load surrounds what comes between.
void await_sends(const support::Shards& cluster) {
    auto client = client::Client::open(cluster.nodes().broker()).value();
    std::map<std::string, std::uint64_t> first_seen;
    cluster.nodes().await("sends to both queues", [&] {
        int busy = 0;
        for (const auto& queue : client.all_queues("", client::Client::Counts::wanted)
                                     .value_or(std::vector<client::QueueName>{})) {
            const auto sent = queue.counts.value_or(client::QueueCounts{}).sent;
            if (sent > first_seen.try_emplace(queue.name, sent).first->second + 3) ++busy;
        }
        return busy == 2;
    });
}

void check_refusals(const support::Shards& cluster) {
    check_refused(cluster.cmq({"cluster", "split", "1"}), 7, "too few queues");
    check_refused(cluster.cmq({"cluster", "split", "9"}), 3, "no such shard");
    check_refused(cluster.cmq({"cluster", "split", "0"}), 2, "numbered from 1");
    check_refused(cluster.cmq({"cluster", "split", "--queue", "no good"}), 2, "not a queue name");
    check_refused(cluster.cmq({"cluster", "split", "--queue", "nobody/orders"}), 3, "nobody");
    CHECK(cluster.status().shards.size() == 1);
}

void check_views(const support::Shards& cluster) {
    const auto status = cluster.json({"cluster", "status"});
    CHECK(status["groups"].size() == 2);
    CHECK(status["shards"][1]["parent"] == 1);
    CHECK(status["settings"]["replicas"] == 3);
    CHECK(status["critical_zones"].empty());
    cluster.nodes().await("the spare and the leader of shard 2 in the table", [&] {
        const auto table = cluster.cmq({"cluster", "status", "-o", "table"}).out;
        return has(table, "replicas: 3, spares: 1") && has(table, "shard 2: leader node");
    });
    const auto top = good(
        cluster.cmq({"top", "--shards", "--count", "1", "--interval", "100ms", "-o", "table"}));
    for (const auto* part : {"BUSY %", "leaves", "stays"})
        CHECK_MESSAGE(has(top.out, part), top.out);
    CHECK(cluster.json({"namespace", "create", "shop", "--shard", "2"})["shards"] ==
          Json::array({"2"}));
    const auto audit = good(cluster.cmq({"audit", "-o", "json"})).out;
    for (const auto* part : {"replicas=3", "PlanShard", "queueName=1/leaves"})
        CHECK_MESSAGE(has(audit, part), audit);
}

void await_metrics(const support::Shards& cluster, chaos::Number spare) {
    const auto& nodes = cluster.nodes();
    const auto page_of = [&nodes](chaos::Number node) {
        return support::run({support::tool("curl"), "--silent", "--noproxy", "*",
                             nodes.url(node, "http") + "/metrics"})
            .out;
    };
    nodes.await("metrics of shards", [&] {
        const auto page = page_of(cluster.leader_of(1));
        for (const std::string name :
             {"cmq_shard_replicas_missing", "cmq_shard_stored_bytes", "cmq_shard_disk_ratio",
              "cmq_shard_busy_ratio", "cmq_shard_splitting", "cmq_outbox_messages"})
            if (!has(page, '\n' + name + "{shard=\"2\"} ")) return false;
        return has(page, "\ncmq_spares 1\n") && has(page, "\ncmq_shard_serving{shard=\"2\"} 1\n") &&
               has(page_of(spare), "\ncmq_shard 0\n");
    });
}

/// A split waits for all replicas of its parent, so this one cannot finish first.
void check_cancellation(support::Shards& cluster) {
    auto& nodes = cluster.nodes();
    check_refused(cluster.cmq({"cluster", "split", "--cancel"}), 3, "no split to cancel");
    check_refused(cluster.cmq({"cluster", "split", "--cancel", "--queue", "a"}), 2, "no names");
    const auto follower = (cluster.leader_of(1) + 1) % 3;
    nodes.kill(follower);
    nodes.await("two replicas", [&] { return cluster.status().shards.at(0).copies_in_sync == 2; });
    auto client = client::Client::open(nodes.broker()).value();
    REQUIRE(client.admin().plan_shard({.queues = {"orders"}}));
    nodes.await("the plan", [&] { return cluster.status().shards.size() == 2; });
    CHECK(cluster.json({"cluster", "split", "1", "--cancel", "--dry-run"})["shard"] == 2);
    const auto forwarder = 3 - follower - cluster.leader_of(1);
    CHECK(good(cluster.cmq_at(forwarder, {"cluster", "split", "--cancel"})).out ==
          "cancelled shard 2\n");
    CHECK(has(good(cluster.cmq({"audit"})).out, "CancelSplit"));
    nodes.start(follower);
    cluster.await_settled();
}

/// Gives "orders", with a message and a subscription from the first shard, a shard of its own.
void split_off_orders(const support::Shards& cluster) {
    good(cluster.cmq({"queue", "create", "orders"}));
    good(cluster.cmq({"send", "orders", "old"}));
    good(cluster.cmq({"topic", "create", "news"}));
    good(cluster.cmq({"subscribe", "news", "all", "--to", "queue:orders"}));
    cluster.split({"--queue", "orders"});
}

/// "orders" is the only queue of the second shard, and new ones go to the first.
void check_quota_scope(const support::Shards& cluster) {
    const auto queues = cluster.json({"namespace", "show"})["queues"].dump();
    const auto has_room = [&cluster] {
        const auto made = cluster.cmq({"queue", "create", "extra"});
        if (made.status == 0) good(cluster.cmq({"queue", "delete", "extra", "--yes"}));
        return !has(made.err, "quota of queues");
    };
    good(cluster.cmq({"namespace", "set", "1", "--max-queues", queues}));
    CHECK(has_room());
    good(cluster.cmq({"namespace", "set", "1", "--quota-scope", "cluster"}));
    cluster.nodes().await("the usage of the second shard", [&] { return !has_room(); });
    good(cluster.cmq({"namespace", "set", "1", "--max-queues", "unlimited", "--max-bytes", "6"}));

    good(cluster.cmq({"queue", "create", "extra"}));
    check_refused(cluster.cmq({"send", "extra", "four"}), 8, "quota of stored bytes");  // and "old"
    good(cluster.cmq({"send", "extra", "two"}));
    good(cluster.cmq({"queue", "purge", "orders", "--yes"}));
    cluster.nodes().await("the room that the second shard has made", [&] {
        return cluster.cmq({"send", "extra", "x"}).status == 0;
    });
    good(cluster.cmq({"queue", "delete", "extra", "--yes"}));
    good(cluster.cmq({"namespace", "set", "1", "--max-bytes", "unlimited"}));
    cluster.nodes().await("room in the second shard", [&] {
        return cluster.cmq({"send", "orders", "old"}).status == 0;
    });
}

void await_order(const support::Shards& cluster, const std::string& body) {
    std::string got;
    cluster.nodes().await("a message in orders", [&] {
        got = cluster.cmq({"receive", "orders", "-o", "template={body}"}).out;
        return !got.empty();
    });
    CHECK(got == body + '\n');
}

void run_emptying_recipe(const support::Shards& cluster) {
    const auto page = support::read_file("man/shards.md");
    const auto from = page.find("\ncmq ", page.find("### Emptying a shard"));
    REQUIRE(from != std::string::npos);
    const auto script =
        R"(cd "$1"; cmq() { "$0" "$@"; })" + page.substr(from, page.find("```", from) - from);
    good(cluster.cmq({"queue", "pause", "orders"}));
    good(support::run(
        {"/bin/sh", "-ec", script, std::filesystem::absolute(support::cmq_binary()).string(),
         cluster.nodes().directory().string()},
        cluster.options()));
    CHECK(cluster.cmq({"queue", "show", "orders", "-o", "template={paused}"}).out == "true\n");
    good(cluster.cmq({"queue", "resume", "orders"}));
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("cluster set refuses what is out of range, and keeps what it is not given") {
        const support::Broker alone;
        const auto set = [&alone](std::vector<std::string> words) {
            words.insert(words.begin(), {"cluster", "set", "-o", "json"});
            return alone.cmq(words);
        };
        CHECK(Json::parse(good(set({})).out)["replicas"] == 0);
        CHECK_FALSE(has(good(alone.cmq({"cluster", "status", "-o", "json"})).out, "shard"));
        check_refused(set({"--heal-after", "1m"}), 2, "cluster set --replicas 3");
        check_refused(alone.cmq({"cluster", "add-shard"}), 7, "cluster set --replicas 3");
        check_refused(alone.cmq({"cluster", "split"}), 7, "cluster set --replicas 3");
        check_refused(set({"--replicas", "4"}), 2, "--replicas");
        check_refused(set({"--replicas", "3", "--split-at-disk", "101"}), 2, "0 to 100");
        check_refused(set({"--replicas", "3", "--copy-rate", "1023"}), 2, "1 KiB to 1 TiB");

        good(set({"--replicas", "3", "--heal-after", "90s"}));
        good(set({"--split-at-disk", "100", "--copy-rate", "1KiB"}));
        const auto settings = Json::parse(good(set({})).out);
        CHECK(settings["replicas"] == 3);
        CHECK(settings["heal_after"] == 90);
        CHECK(settings["split_at_disk"] == 100);
        CHECK(settings["copy_rate"] == 1'024);
        const auto findings = alone.cmq({"doctor", "-o", "json"}).with_status({1}).out;
        for (const auto* kind : {"shard-short", "no-spare"})
            CHECK_MESSAGE(has(findings, kind), findings);
    }

    SCENARIO("a split can be cancelled and doubts unknown names, and a lost majority is named") {
        support::Shards cluster(6);
        auto& nodes = cluster.nodes();
        good(cluster.cmq({"queue", "create", "orders"}));
        check_cancellation(cluster);

        support::Process asking(
            {support::cmq_binary(), "cluster", "split", "--queue", "odrers"},
            {.environment = nodes.environment(), .on_terminal = support::OnTerminal::all});
        asking.type("n\n");
        CHECK(has(asking.finish().out, "Split anyway?"));
        CHECK(cluster.status().shards.size() == 2);
        CHECK(has(good(cluster.cmq({"cluster", "split", "--queue", "odrers"})).err,
                  "warning: no such queue or topic: odrers"));

        // Requests go to the old leader first, which holds them while it hopes for an election.
        cluster.await_settled();
        const auto survivor = cluster.leader_of(3);
        for (const auto node : cluster.nodes_of(3))
            if (node != survivor) nodes.kill(node);
        nodes.await("no leader", [&] { return cluster.status().shards.back().leader == "0"; });
        check_refused(cluster.cmq({"queue", "show", "odrers"}), 12,
                      "shard 3 has lost its majority");
        check_refused(cluster.cmq_at(cluster.leader_of(1), {"send", "odrers", "x"}), 12,
                      "shard 3 has lost its majority");
        good(cluster.cmq({"send", "orders", "still served"}));
    }

    SCENARIO("a cluster shrinks back to three nodes by the manual's recipe") {
        support::Shards cluster(6);
        split_off_orders(cluster);
        check_quota_scope(cluster);
        chaos::Load staying(chaos::light(cluster.nodes().broker(cluster.nodes_of(1)), "stays"));
        const auto leaving = cluster.nodes_of(2);
        check_refused(cluster.cmq({"cluster", "remove-shard", "1"}), 7, "holds the directory");
        check_refused(cluster.cmq({"cluster", "remove-shard", "9"}), 3, "no such shard");
        check_refused(cluster.cmq({"cluster", "remove-shard", "2"}), 7, "holds queue \"orders\"");
        check_refused(cluster.cmq({"cluster", "remove-shard", "2", "--lost", "--yes"}), 7,
                      "has a leader");
        CHECK(has(good(cluster.cmq({"cluster", "remove-shard", "2", "--dry-run"})).out,
                  "queue default/orders"));

        run_emptying_recipe(cluster);
        cluster.await_settled();
        CHECK(cluster.nodes_of(0) == leaving);
        for (const auto& node : cluster.status().nodes)
            if (node.duty == "spare") good(cluster.cmq({"cluster", "remove", node.id}));
        CHECK(cluster.status().nodes.size() == 3);
        await_order(cluster, "old");
        good(cluster.cmq({"publish", "news", "new"}));
        await_order(cluster, "new");
        staying.check_undisturbed();
    }

    SCENARIO("a cluster loses a whole shard, gives it up, and goes on") {
        support::Shards cluster(6);
        auto& nodes = cluster.nodes();
        split_off_orders(cluster);
        chaos::Load staying(chaos::light(nodes.broker(cluster.nodes_of(1)), "stays"));
        const auto lost = cluster.nodes_of(2);
        for (const auto node : lost) nodes.pause(node);
        good(cluster.cmq_at(0, {"publish", "news", "waits"}));
        nodes.await("a shard without a leader", [&] {
            return cluster.cmq_at(0, {"cluster", "remove-shard", "2", "--lost", "--dry-run"})
                       .status == 0;
        });
        const auto unconfirmed = cluster.cmq_at(0, {"cluster", "remove-shard", "2", "--lost"});
        for (const auto* part : {"queue default/orders", "go on serving old data", "--yes"})
            check_refused(unconfirmed, 2, part);
        for (const auto* said : {"removed shard 2", "was removed already"})
            CHECK(has(
                good(cluster.cmq_at(0, {"cluster", "remove-shard", "2", "--lost", "--yes"})).out,
                said));

        for (const auto node : lost) nodes.resume(node);
        for (const auto node : lost) {
            nodes.await_end(node);
            CHECK(has(nodes.log(node), "node_removed"));
            CHECK_FALSE(std::filesystem::is_empty(nodes.data(node) / "log"));
        }
        CHECK(cluster.status().nodes.size() == 3);
        CHECK_FALSE(has(good(cluster.cmq({"queue", "list"})).out, "orders"));
        good(cluster.cmq({"apply", "--export"}));
        CHECK(has(good(cluster.cmq({"audit", "-o", "json"})).out, "shard=2 lost=true"));
        good(cluster.cmq({"queue", "create", "orders"}));
        await_order(cluster, "waits");
        staying.check_undisturbed();
        const auto backups = (nodes.directory() / "backups").string();
        good(cluster.cmq({"backup", backups}));
        good(cluster.cmq({"restore", backups, "--data", (nodes.directory() / "new").string()}));
    }

    SCENARIO("a busy shard splits by itself, and its clients see no error") {
        const support::Shards cluster(7);  // one spare must be left
        const auto& nodes = cluster.nodes();
        chaos::Load orders(chaos::light(nodes.broker(), "orders", 500)),
            returns(chaos::light(nodes.broker(), "returns", 500));
        await_sends(cluster);
        CHECK(cluster.status().shards.size() == 1);

        good(cluster.cmq({"cluster", "set", "--split-at-load", "1", "--split-load-for", "1s"}));
        nodes.await("a second shard", [&] { return cluster.status().shards.size() == 2; });
        cluster.await_settled();
        await_sends(cluster);
        orders.stop();
        returns.stop();
        orders.check_undisturbed();
        returns.check_undisturbed();

        CHECK(has(nodes.log(0) + nodes.log(1) + nodes.log(2), "automatic_split shard=1"));
        nodes.await("one queue in each shard", [&] {
            return std::ranges::count(cluster.status().shards, 1U, &client::ClusterShard::queues) ==
                   2;
        });
    }

    SCENARIO("a shard splits under load, and status, top, the audit log and the metrics show it") {
        support::Shards cluster(7);
        check_refusals(cluster);
        const auto broker = cluster.nodes().broker();
        chaos::Load leaving(chaos::light(broker, "leaves")), staying(chaos::light(broker, "stays"));
        await_sends(cluster);

        const auto preview = cluster.json({"cluster", "split", "--dry-run"});
        CHECK(preview["shard"] == 2);
        CHECK(preview["nodes"].size() == 3);
        CHECK_FALSE(preview["departing"].empty());
        CHECK(cluster.status().shards.size() == 1);

        const auto plan = cluster.json({"cluster", "split", "--queue", "default/LEAVES"});
        CHECK(plan["departing"][0]["name"] == "leaves");
        cluster.await_settled();
        await_sends(cluster);
        leaving.stop();
        staying.stop();
        leaving.check_undisturbed();
        staying.check_undisturbed();
        check_refused(cluster.cmq({"cluster", "add-shard"}), 7, "a shard needs 3");
        check_views(cluster);
        std::vector<chaos::Number> spares;
        cluster.nodes().await("the spare", [&] { return !(spares = cluster.nodes_of(0)).empty(); });
        const auto witness = spares.at(0);
        await_metrics(cluster, witness);

        // Without the directory's leader, any node asks the others.
        for (chaos::Number node = 0; node < 3; ++node) cluster.nodes().kill(node);
        cluster.nodes().await("status without shard 1", [&] {
            const auto shown = cluster.cmq_at(witness, {"cluster", "status", "-o", "table"}).out;
            return has(shown, "warning: shard 1 has no leader") &&
                   has(shown, "shard 2: leader node");
        });
    }
}
