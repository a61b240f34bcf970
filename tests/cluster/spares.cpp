// Real processes: spares, and the directory of keys and namespaces across two shards.

#include <doctest/doctest.h>

#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "client/connection.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/shards.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

using Words = std::vector<std::string>;

/// A client of the command line that knows one node.
/// Returns a client with a new key, which `maker` creates with these options.
Command with_new_key(const Command& maker, Words options) {
    options.insert(options.begin(), {"key", "create"});
    return maker.with_key(maker.json(std::move(options)));
}

void check_round_trip(const Command& caller, const std::string& body) {
    caller.out({"send", "orders", body});
    CHECK(has(caller.out({"receive", "orders"}), body));
}

constexpr int unauthenticated_status = 6;

/// Three replicas and four spares, at first.
struct SevenNodes {
    Command at(chaos::Number node, const Command& caller) const {
        return caller.with({{"CMQ_ENDPOINT", cluster.nodes().url(node, "https")}});
    }
    double metric(chaos::Number node, const std::string& name) const {
        const auto url = cluster.nodes().url(node, "http");
        auto connection = client::Connection::open(*client::parse_endpoint(url), {});
        REQUIRE(connection);
        const auto page = connection->get("/metrics", {60s});
        REQUIRE(page);
        const auto line = page->body.find('\n' + name + ' ');
        REQUIRE(line != std::string::npos);
        return std::stod(page->body.substr(line + name.size() + 2));
    }

    Shards cluster{7};
    Command boss{cluster.options()};
    TemporaryDirectory files;
};

void check_three_replicas(const SevenNodes& site) {
    const auto spares = site.cluster.nodes_of(0), replicas = site.cluster.nodes_of(1);
    REQUIRE(spares.size() == 4);
    REQUIRE(replicas.size() == 3);
    std::map<chaos::Number, double> before;
    for (chaos::Number node = 0; node < 7; ++node)
        before[node] = site.metric(node, "cmq_log_bytes_written_total");
    good(site.boss.cmq({"queue", "create", "orders"}));
    const std::string body(10'000, 'x');
    for (const auto spare : spares) {
        good(site.at(spare, site.boss).cmq({"health", "--wait", "60s"}));
        check_round_trip(site.at(spare, site.boss), body);
    }
    good(site.boss.cmq({"cluster", "drain", site.cluster.nodes().id(spares.front())}));
    for (const auto node : replicas)
        site.cluster.nodes().await("the replica has the messages", [&] {
            return site.metric(node, "cmq_log_bytes_written_total") >= before[node] + 40'000;
        });
    for (const auto spare : spares) {
        CHECK(site.metric(spare, "cmq_log_bytes_written_total") == before[spare]);
        CHECK(site.metric(spare, "cmq_applied_index") == 0);
        const auto file = site.cluster.nodes().data(spare) / "directory.db";
        CHECK(std::filesystem::status(file).permissions() == std::filesystem::perms{0600});
    }
}

void check_revocation(const SevenNodes& site, const Command& team) {
    const auto worker = with_new_key(team, {"--allow", "inspect:orders"});
    good(worker.cmq({"queue", "show", "orders"}));
    const auto id = worker.environment().at("CMQ_SECRET_ID");
    site.cluster.nodes().await("confirmation by every node", [&] {
        return team.json({"key", "disable", id}).at("lacking").empty();
    });
    for (chaos::Number node = 0; node < 7; ++node)
        CHECK(site.at(node, worker).cmq({"queue", "show", "orders"}).status ==
              unauthenticated_status);
}

void check_namespace_deletion(const Command& boss) {
    good(boss.cmq({"namespace", "create", "brief", "--shard", "2"}));
    const auto leave = [&boss](const Command& admin) {
        good(boss.cmq({"key", "delete", admin.environment().at("CMQ_SECRET_ID"), "--yes"}));
        return boss.cmq({"namespace", "delete", "brief"});
    };
    const auto first = with_new_key(boss, {"--namespace", "brief", "--role", "admin"});
    good(first.cmq({"queue", "create", "notes"}));
    const auto refused = leave(first).with_status({7});
    CHECK_MESSAGE(has(refused.err, "a shard still has"), refused.err);
    CHECK_FALSE(has(good(boss.cmq({"audit"})).out, "DeleteNamespace"));

    const auto second = with_new_key(boss, {"--namespace", "brief", "--role", "admin"});
    good(second.cmq({"queue", "delete", "notes", "--yes"}));
    good(leave(second));
    CHECK_FALSE(has(good(boss.cmq({"namespace", "list"})).out, "brief"));
    const auto records = good(boss.cmq({"audit"})).out;  // of both shards
    CHECK_MESSAGE((has(records, "DeleteNamespace") && has(records, "DeleteQueue")), records);

    good(boss.cmq({"namespace", "create", "leaving", "--shard", "2", "--max-schedules", "0"}));
    const auto last = with_new_key(boss, {"--namespace", "leaving", "--role", "admin"});
    good(last.cmq({"queue", "create", "notes"}));
    CHECK(last.cmq({"schedule", "add", "tick", "x", "--to", "notes", "--every", "1h"}).status == 8);
    good(boss.cmq({"namespace", "delete", "leaving", "--with-contents", "--yes"}));
}

void check_each_shard_alone(SevenNodes& site, const Command& boss, const Command& team) {
    auto& nodes = site.cluster.nodes();
    const auto first = site.cluster.nodes_of(1), second = site.cluster.nodes_of(2);
    const auto spare = site.cluster.spare();
    const auto follower = second.at(site.cluster.leader_of(2) == second.front() ? 1 : 0);
    for (const auto node : first) nodes.kill(node);
    check_round_trip(team, "without the first shard");

    // These two have only their disks to tell them the keys, and where the queue is.
    for (const auto node : {spare, follower}) {
        nodes.kill(node);
        nodes.start(node);
    }
    for (const auto node : {spare, follower}) {
        good(site.at(node, team).cmq({"health", "--wait", "60s"}));
        check_round_trip(site.at(node, team), "after a restart");
    }

    for (const auto node : first) nodes.start(node);
    site.cluster.await_settled();
    for (const auto node : second) nodes.kill(node);
    check_round_trip(boss, "without the second shard");
    for (const auto node : second) nodes.start(node);
    site.cluster.await_settled();
}

/// A node can still open what was sealed under the previous root key, so it takes two rotations to
/// show that the second shard has sealed its secret again.
void check_rotation(const SevenNodes& site, Command boss, Command team) {
    good(team.cmq({"topic", "create", "news"}));
    good(team.cmq({"subscribe", "news", "hook", "--to", site.cluster.nodes().url(0, "http"),
                   "--secret-file", site.files.write("secret", "signs-pushes")}));
    for (const auto* name : {"first.pem", "second.pem"}) {
        const auto started = boss.json({"cluster", "rotate", "start"});
        const auto both = site.files.write(name, started.at("ca").get<std::string>());
        boss = boss.with({{"CMQ_CA_FILE", both}});
        team = team.with({{"CMQ_CA_FILE", both}});
        const auto finished = boss.json({"cluster", "rotate", "finish"});
        CHECK(finished.at("phase") == "done");
        CHECK(finished.at("nodes").size() + finished.at("lacking").size() == 7);
    }
    CHECK(team.json({"subscription", "show", "news.hook", "--reveal"}).at("secret") ==
          "signs-pushes");
    check_round_trip(team, "with new secrets");
}

constexpr auto three_teams = R"(
namespaces:
  shop:
    shard: 2
    max_queues: 2
    max_bytes: 1GiB
    quota_scope: cluster
    keys:
      admin: {role: admin, description: "shop: all"}
      web: {allow: ['send:orders', 'inspect:*'], expires: '2099-01-01T00:00:00Z'}
    queues:
      failed:
      orders: {max_receives: 3, dead_letter: failed, messages: [first]}
  billing:
    shard: 1
    max_schedules: 1
    keys: {admin: {role: admin, enabled: false}}
    queues: {orders: {retention: 1d}}
    schedules: {night: {every: 12h, to: orders, body: go}}
  mail:
    shard: 2
    max_subscriptions: 1
    keys: {reader: {allow: 'receive:*'}}
    queues: {inbox: {}}
    topics: {news: {subscriptions: {all: {to: 'queue:inbox'}}}}
)";

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a file gives two shards three teams, changes nothing twice, and equals the export") {
        const Shards cluster{6};
        REQUIRE(cluster.add_shard() == 2);
        const TemporaryDirectory files;
        const auto secrets = (files.path() / "secrets").string();
        good(cluster.cmq({"apply", "-", "--save-secrets", secrets}, three_teams));
        const auto audit = good(cluster.cmq({"audit"})).out;
        const auto again = good(cluster.cmq({"apply", "-", "--prune", "--yes"}, three_teams)).out;
        CHECK(has(again, "unchanged key shop/web\n"));
        CHECK(good(cluster.cmq({"audit"})).out == audit);

        const Words export_all{"apply", "--export", "--all-namespaces"};
        const auto exported = good(cluster.cmq(export_all)).out;
        good(cluster.cmq({"apply", "-", "--diff", "--prune"}, exported));
        const Broker copy;
        good(copy.cmq({"apply", "-", "--save-secrets", secrets + "2"}, exported));
        CHECK(good(copy.cmq(export_all)).out == exported);
        const auto compared =
            copy.cmq({"apply", "-", "--diff", "--prune"}, three_teams).with_status({11});
        CHECK_MESSAGE(compared.out == "+ 1 message to shop/orders\n", compared.err);

        CHECK(good(cluster.cmq({"receive", "orders", "--namespace", "shop"})).out == "first\n");
        good(
            cluster.cmq({"apply", "-"}, "namespaces: {shop: {max_queues: 3, queues: {more: {}}}}"));
    }

    SCENARIO("spares store nothing, and two shards share keys but do not depend on each other") {
        SevenNodes site;
        check_three_replicas(site);

        REQUIRE(site.cluster.add_shard() == 2);
        const auto boss = site.at(site.cluster.spare(), site.boss);
        good(boss.cmq({"namespace", "create", "team", "--shard", "2"}));
        const auto team = with_new_key(boss, {"--namespace", "team", "--role", "admin"});
        good(team.cmq({"queue", "create", "orders"}));
        const auto holder = site.cluster.leader_of(2);
        site.cluster.nodes().await("the second shard has the queue",
                                   [&] { return site.metric(holder, "cmq_queues") == 1; });

        check_revocation(site, team);
        check_namespace_deletion(boss);
        check_each_shard_alone(site, boss, team);
        check_rotation(site, boss, team);
    }
}
