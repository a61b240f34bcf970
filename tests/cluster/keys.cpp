// Real processes: keys that are created, disabled and declared while brokers run.

#include <doctest/doctest.h>

#include <future>
#include <nlohmann/json.hpp>

#include "client/connection.h"
#include "tests/chaos/load.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

/// Development brokers, their operator, and the clients of other keys.
class KeyedCluster {
public:
    explicit KeyedCluster(std::size_t count) : nodes(std::vector<chaos::Place>(count)) {}

    /// Returns a client that signs with this key; without one, the operator.
    Command user(const client::Signer& key) const {
        return key.secret_id.empty() ? Command(nodes.options())
                                     : nodes.with_key(key.secret_id, key.secret_key);
    }
    client::Signer create_key(std::vector<std::string> options,
                              const client::Signer& as = {}) const {
        options.insert(options.begin(), {"key", "create"});
        const auto key = user(as).json(std::move(options));
        return {key.at("secret_id").get<std::string>(), key.at("secret_key").get<std::string>()};
    }
    /// Returns an admin of a new namespace that has the queue "orders".
    client::Signer create_team() const {
        good(nodes.cmq({"namespace", "create", "team"}));
        auto admin = create_key({"--namespace", "team", "--role", "admin"});
        good(user(admin).cmq({"queue", "create", "orders"}));
        return admin;
    }

    /// It asks only this node, and only once.
    client::Client client_at(chaos::Number node, const std::string& scheme,
                             const client::Signer& as) const {
        auto options = nodes.broker({node});
        options.endpoints = nodes.url(node, scheme);
        options.signer = as;
        options.patience = 0ms;
        options.connect_time = options.answer_time = 60s;
        auto opened = client::Client::open(std::move(options));
        REQUIRE(opened);
        return *std::move(opened);
    }

    /// Sends to "orders" through each API of the node. Returns "accepted" or "refused" if they all
    /// agree, and otherwise what each said.
    std::string verdict(chaos::Number node, const client::Signer& as) const {
        std::vector<std::string> said;
        for (const auto* scheme : {"https", "tcp"}) {
            const auto sent =
                client_at(node, scheme, as).send("orders", std::vector<std::string>{"x"});
            const bool is_refused = !sent && sent.error().code == Code::unauthenticated;
            said.push_back(sent ? "accepted" : is_refused ? "refused" : sent.error().message);
        }
        const auto sqs = run({tool("curl"), "-s", "--noproxy", "*", "--aws-sigv4",
                              "aws:amz:us-east-1:sqs", "--user", as.secret_id + ':' + as.secret_key,
                              "-d", "Action=SendMessage&MessageBody=x&Version=2012-11-05",
                              nodes.url(node, "http") + "/000000000000/orders"})
                             .out;
        said.push_back(has(sqs, "<SendMessageResult>")    ? "accepted"
                       : has(sqs, "InvalidClientTokenId") ? "refused"
                                                          : sqs);
        if (said[0] == said[1] && said[1] == said[2]) return said[0];
        return "HTTP: " + said[0] + "; TCP: " + said[1] + "; SQS: " + said[2];
    }
    void check_everywhere(const client::Signer& as, const std::string& expected) const {
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            CAPTURE(node);
            CHECK(verdict(node, as) == expected);
        }
    }
    bool knows(chaos::Number node, const client::Signer& as) const {
        return client_at(node, "https", as).list_queues("", 0, 1).has_value();
    }

    void await_metric(chaos::Number node, const std::string& line) const {
        auto page = client::Connection::open(*client::parse_endpoint(nodes.url(node, "http")), {});
        REQUIRE(page);
        await(line, [&] {
            const auto answer = page->get("/metrics", {60s});
            return answer && has(answer->body, '\n' + line + '\n');
        });
    }
    void await_log(chaos::Number node, const std::string& event, std::size_t times = 1) const {
        await(event, [&] { return count(nodes.log(node), event) >= times; });
    }

    chaos::Nodes nodes;
};

/// Starts `cmq serve` with the configuration in `home`, and stops it in the end.
class ConfiguredBroker {
public:
    ConfiguredBroker(const TemporaryDirectory& home, const std::string& keys)
        : process_(command(home, keys), {.environment = {{"HOME", home.path()}}}) {
        const auto line = process_.read_line();
        const auto begin = line.find("http://");
        if (begin != line.npos)
            url_ = line.substr(begin, line.find_last_of("0123456789") + 1 - begin);
    }
    bool knows(client::Signer key) const {
        auto opened = client::Client::open({.endpoints = url_, .signer = std::move(key)});
        REQUIRE(opened);
        const auto listed = opened->list_queues("", 0, 1);
        if (!listed) CHECK(listed.error().code == Code::unauthenticated);
        return listed.has_value();
    }
    Outcome stop() {
        process_.signal(SIGTERM);
        return process_.finish();
    }

private:
    static std::vector<std::string> command(const TemporaryDirectory& home,
                                            const std::string& keys) {
        home.write("keys.yaml", "keys:\n" + keys);
        home.write("cmq.yaml", "http_port: 0\nkeys: keys.yaml\nlimits: {disk_reserve: 0}\n");
        return {cmq_binary(), "serve", "--config", home.path() / "cmq.yaml", "--print-env"};
    }

    Process process_;
    std::string url_;
};

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("under load, a key holds on every node and API once its command returns") {
        KeyedCluster cluster(3);
        auto& nodes = cluster.nodes;
        const auto admin = cluster.create_team();
        const auto boss = cluster.create_key({"--role", "operator"});
        chaos::Chance chance("keys");
        chaos::Load load(nodes.broker(), chance);

        const auto key = cluster.create_key({"--allow", "send:orders"}, admin);
        cluster.check_everywhere(key, "accepted");
        CHECK(cluster.user(admin).json({"key", "disable", key.secret_id}).at("lacking").empty());
        cluster.check_everywhere(key, "refused");
        good(cluster.user(admin).cmq({"key", "enable", key.secret_id}));
        cluster.check_everywhere(key, "accepted");

        // A node misses the change, and then becomes the leader.
        const auto away = nodes.other(nodes.await_leader());
        nodes.stop(away);
        CHECK(cluster.user(admin).json({"key", "disable", key.secret_id}).at("lacking") ==
              nlohmann::json::array({nodes.id(away)}));
        const auto later = cluster.create_key({"--allow", "send:orders"}, admin);
        nodes.start(away);
        CHECK(cluster.verdict(away, key) == "refused");
        good(
            cluster.nodes.cmq({"health", "--wait", "60s", "--endpoint", nodes.url(away, "https")}));
        CHECK(cluster.verdict(away, later) == "accepted");
        await("it leads", [&] {
            return nodes.leader() == away ||
                   cluster.nodes.cmq({"cluster", "transfer", nodes.id(away)}).status == 0;
        });
        cluster.check_everywhere(key, "refused");

        nodes.kill(away);
        nodes.await_leader();
        for (const auto node : {nodes.other(away), nodes.other(away, 2)}) {
            await("the other key works",
                  [&] { return cluster.verdict(node, later) == "accepted"; });
            CHECK(cluster.verdict(node, key) == "refused");
        }
        const auto report = load.finish();
        CHECK_MESSAGE(report.verdict->good(), chaos::text_of(report));
        CHECK(report.verdict->acknowledged > 0);

        // Alone, a node that has missed the end of an operator's key gives it no join token.
        good(cluster.nodes.cmq({"key", "disable", boss.secret_id}));
        for (const auto node : {nodes.other(away), nodes.other(away, 2)}) nodes.kill(node);
        nodes.start(away);
        const auto token = cluster.client_at(away, "https", boss).admin().create_join_token(10min);
        REQUIRE_FALSE(token);
        CHECK_MESSAGE(token.error().code == Code::unavailable, token.error().message);
    }

    SCENARIO("disabling a key ends its long polls and TCP connections, and those of no other") {
        const KeyedCluster cluster(2);
        const auto admin = cluster.create_team();
        const auto key = cluster.create_key({"--allow", "receive:orders"}, admin);
        const auto child = cluster.create_key({"--ttl", "1h"}, key);
        const auto leader = cluster.nodes.await_leader(), follower = cluster.nodes.other(leader);
        CHECK(cluster.nodes.json({"key", "show", child.secret_id}).at("last_used").is_null());

        const auto poll = [&cluster](chaos::Number node, const char* scheme,
                                     const client::Signer& as) {
            return std::async(std::launch::async,
                              [client = cluster.client_at(node, scheme, as)]() mutable {
                                  return client.receive("orders", {.count = 1, .wait = 30s});
                              });
        };
        std::vector<std::future<Result<std::vector<client::Message>>>> polls;
        for (const auto node : {leader, follower})
            for (const auto* scheme : {"https", "tcp"}) polls.push_back(poll(node, scheme, key));
        polls.push_back(poll(follower, "https", child));
        auto other = poll(follower, "tcp", admin);
        auto idle = cluster.client_at(leader, "tcp", key);
        REQUIRE(idle.queue("orders"));
        cluster.await_metric(leader, "cmq_parked_polls 6");
        // Only the follower has seen this key.
        CHECK(cluster.nodes
                  .json({"key", "show", child.secret_id, "--endpoint",
                         cluster.nodes.url(leader, "https")})
                  .at("last_used")
                  .is_string());

        good(cluster.nodes.cmq({"key", "disable", key.secret_id}));
        for (auto& ended : polls) {
            const auto received = ended.get();
            REQUIRE_FALSE(received);
            CHECK_MESSAGE(received.error().code == Code::unauthenticated, received.error().message);
        }
        cluster.await_metric(leader, "cmq_tcp_connections 0");
        good(cluster.user(admin).cmq({"send", "orders", "for the other"}));
        const auto received = other.get();
        REQUIRE(received);
        CHECK(received->front().body == "for the other");
    }

    SCENARIO("a key ends when it expires, and a temporary one has only what its parent still has") {
        const KeyedCluster cluster(1);
        const auto admin = cluster.create_team();
        const auto parent =
            cluster.create_key({"--allow", "send:*", "--allow", "receive:*"}, admin);
        const auto child = cluster.create_key({"--ttl", "1h"}, parent);
        auto connection = cluster.client_at(0, "tcp", child);
        const std::vector<std::string> bodies{"x"};
        CHECK(connection.send("orders", bodies));
        good(cluster.user(admin).cmq({"key", "set", parent.secret_id, "--allow", "receive:*"}));
        const auto narrowed = connection.send("orders", bodies);
        REQUIRE_FALSE(narrowed);
        CHECK(narrowed.error().code == Code::forbidden);
        CHECK(connection.receive("orders", {}));

        good(cluster.nodes.cmq({"clock", "advance", "61m"}));
        CHECK_FALSE(cluster.knows(0, child));
        CHECK(cluster.knows(0, parent));
        good(cluster.user(admin).cmq({"key", "set", parent.secret_id, "--expires", "2s"}));
        await("the key expires", [&] { return !cluster.knows(0, parent); });
    }

    SCENARIO("an edit of one node's file holds for the cluster, but never undoes a command") {
        KeyedCluster cluster(2);
        auto& nodes = cluster.nodes;
        const client::Signer one{"AKIDone", "first"}, two{"AKIDtwo", "second"};
        const std::string entry_one = "{id: AKIDone, secret_key: first, namespace: 2",
                          entry_two = "{id: AKIDtwo, secret_key: second";
        std::size_t reloads = 0;
        const auto reload = [&](const std::vector<std::string>& entries) {
            nodes.write_keys(1, entries);
            nodes.hang_up(1);
            cluster.await_log(1, "keys_reloaded", ++reloads);
        };
        good(cluster.nodes.cmq({"health", "--wait", "60s", "--endpoint", nodes.url(1, "https")}));
        reload({entry_one + '}', entry_two + '}'});
        await("the other node has the keys", [&] { return cluster.knows(0, one); });
        CHECK(cluster.knows(0, two));
        CHECK(has(cluster.nodes.cmq({"doctor", "-o", "json"}).out, "keys-too-wide"));
        CHECK(has(nodes.log(1), "file_keys_are_operators"));

        nodes.write_keys(1, {"{id: AKIDone}"});
        nodes.hang_up(1);
        cluster.await_log(1, "reload_failed");
        CHECK(cluster.knows(1, one));

        good(cluster.nodes.cmq({"key", "delete", two.secret_id, "--yes"}));
        reload({entry_one + ", enabled: false}", entry_two + ", allow_sha1: false}"});
        await("the other node refuses the key", [&] { return !cluster.knows(0, one); });
        CHECK_FALSE(cluster.knows(1, two));
        CHECK(has(nodes.log(1), "key_change_ignored"));
        const auto findings = cluster.nodes.cmq({"doctor", "-o", "json"}).with_status({1}).out;
        CHECK_MESSAGE(has(findings, "key AKIDtwo in the file of node 2 is ignored"), findings);
        CHECK_FALSE(has(findings, "keys-too-wide"));

        good(cluster.nodes.cmq({"key", "enable", one.secret_id}));
        nodes.stop(1);
        nodes.start(1);
        good(cluster.nodes.cmq({"health", "--wait", "60s", "--endpoint", nodes.url(1, "https")}));
        CHECK(cluster.knows(1, one));
        CHECK_FALSE(cluster.knows(1, two));

        const cmq::support::OnCall person{{.environment = nodes.environment()}};
        person.follow("key-not-in-force");
        nodes.write_keys(1, {entry_one + '}'});
        nodes.hang_up(1);
        person.await_end("key-not-in-force");
    }

    SCENARIO("a single broker starts with its edited file in force") {
        const TemporaryDirectory home;
        ConfiguredBroker first(home, "- {id: a, secret_key: old}\n- {id: b, secret_key: gone}\n");
        CHECK(first.knows({"a", "old"}));
        CHECK(first.knows({"b", "gone"}));
        CHECK(first.stop().status == 0);

        ConfiguredBroker second(home, "- {id: a, secret_key: new}\n- {id: c, secret_key: added}\n");
        CHECK(second.knows({"a", "new"}));
        CHECK(second.knows({"c", "added"}));
        CHECK_FALSE(second.knows({"a", "old"}));
        CHECK_FALSE(second.knows({"b", "gone"}));
        CHECK(second.stop().status == 0);

        // The next number would name the topics of namespace 0.
        const auto refused =
            ConfiguredBroker(home, "- {id: a, secret_key: new, namespace: 4611686018427387904}\n")
                .stop();
        CHECK_MESSAGE(has(refused.err, "the highest namespace is 4611686018427387903"),
                      refused.err);
    }
}
