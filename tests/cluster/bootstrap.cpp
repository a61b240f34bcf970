// Real processes with one configuration file, as a StatefulSet or Compose starts them. Node N is
// named N, and lives at 127.0.0.N.

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "net/addresses.h"
#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;

namespace {

namespace fs = std::filesystem;

std::string host_of(int node) { return "127.0.0." + std::to_string(node); }

class IdenticalNodes {
public:
    IdenticalNodes() : IdenticalNodes("") {}
    /// `settings` are more lines of the section "cluster".
    explicit IdenticalNodes(const std::string& settings) {
        const auto ports = net::free_ports("127.0.0.1", 2);
        REQUIRE(ports);
        port_ = std::to_string(ports->front());
        const auto peer_port = std::to_string(ports->back());
        // Kubernetes mounts the files of a Secret as links into a directory that it replaces.
        fs::create_directories(path("secret/..data"));
        const auto made = run({cmq_binary(), "init", "--secrets", path("secret/..data/cluster")});
        REQUIRE_MESSAGE(made.status == 0, made.err);
        directory_.write("ca.pem", made.out);
        directory_.write("secret/..data/key", "the-first-secret\n");
        directory_.write("secret/..data/keys.yaml", "keys: [{id: first, secret_key_file: key}]\n");
        for (const auto* name : {"cluster", "key", "keys.yaml"})
            fs::create_symlink(fs::path("..data") / name, fs::path(path("secret")) / name);
        std::string seeds;
        for (const int seed : {1, 2, 3}) seeds += "\n    - " + host_of(seed) + ':' + peer_port;
        directory_.write("cmq.yaml", "https_port: " + port_ +
                                         "\nkeys: secret/keys.yaml"
                                         "\ntls: {names: [cmq.example.org]}"
                                         "\nlimits: {disk_reserve: 0B}"
                                         "\ntimer_speedup: 10"
                                         "\ncluster:\n  secrets: secret/cluster"
                                         "\n  advertise: https://127.0.0.{name}:" +
                                         port_ + "\n  peer_port: " + peer_port +
                                         "\n  seeds:" + seeds + '\n' + settings);
    }

    std::string path(const std::string& name) const { return (directory_.path() / name).string(); }
    std::string data(int node) const { return path("data-" + std::to_string(node)); }
    std::string log_file(int node) const { return data(node) + ".log"; }

    void start(int node, const std::string& name = {}) {
        ProcessOptions options;
        options.environment = {{"CMQ_CONFIG", path("cmq.yaml")},
                               {"CMQ_DATA", data(node)},
                               {"CMQ_LISTEN", host_of(node)},
                               {"CMQ_NODE_NAME", name.empty() ? std::to_string(node) : name},
                               {"HOME", path("home")}};
        // Only the first start is quick: later, members need the default time to call the seeds.
        if (fs::exists(log_file(node))) options.environment["CMQ_TIMER_SPEEDUP"] = "1";
        options.error_file = log_file(node);
        running_[node] =
            std::make_unique<Process>(std::vector<std::string>{cmq_binary(), "serve"}, options);
    }

    /// Adds a line to the section "cluster", for the next starts.
    void add_setting(const std::string& line) const {
        directory_.write("cmq.yaml", read_file(path("cmq.yaml")) + "  " + line + '\n');
    }

    int end(int node, int signal) {
        running_.at(node)->signal(signal);
        const int status = running_.at(node)->finish().status;
        running_.erase(node);
        return status;
    }

    /// The node loses its volume, and starts again.
    void wipe(const std::vector<int>& nodes) {
        for (const int node : nodes) end(node, SIGKILL);
        for (const int node : nodes) fs::remove_all(data(node));
        for (const int node : nodes) start(node);
    }

    /// Returns a client of this node alone.
    Command at(int node) const {
        return Command({.environment = {{"CMQ_ENDPOINT", "https://" + host_of(node) + ':' + port_},
                                        {"CMQ_CA_FILE", path("ca.pem")},
                                        {"CMQ_SECRET_ID", "first"},
                                        {"CMQ_SECRET_KEY_FILE", path("secret/key")},
                                        {"HOME", path("home")}}});
    }

    /// Returns the body and the status of a page. The node is asked by the name of its service.
    std::string page(int node, const std::string& route) const {
        const auto service = "cmq.example.org:" + port_;
        return run({curl_, "-sS", "-w", "%{http_code}", "--cacert", path("ca.pem"), "--resolve",
                    service + ':' + host_of(node), "https://" + service + route})
            .out;
    }

    void await_page(int node, const std::string& part) const {
        INFO(read_file(log_file(node)));
        await("/readyz of node " + std::to_string(node) + " has: " + part,
              [&] { return has(page(node, "/readyz"), part); });
    }

    /// `members` are their numbers and incarnations, in any order; three of them must vote.
    void await_members(const std::multiset<std::string>& members) const {
        for (const auto& [node, process] : running_) await_page(node, "\"ready\":true");
        const int asked = running_.begin()->first;
        std::string status;
        INFO(status);
        await("the members are in sync", [&] {
            status = at(asked).cmq({"cluster", "status", "-o", "template={id} {role} {state}"}).out;
            return count(status, "\n") == members.size() &&
                   count(status, " up\n") == members.size() &&
                   count(status, "learner") == members.size() - 3 &&
                   std::ranges::all_of(members, [&](const auto& id) { return has(status, id); });
        });
    }

    std::size_t foundings() const {
        std::size_t all = 0;
        for (const int node : {1, 2, 3, 4})
            all += count(read_file(log_file(node)), "bootstrap_founding");
        return all;
    }

    std::string id_of(int node) const {
        const auto host = host_of(node) + ':';
        const auto status =
            await_output(node, {"cluster", "status", "-o", "template={address} {id}"}, host);
        const auto line = status.find(host);
        const auto id = status.find(' ', line) + 1;
        return status.substr(id, status.find('\n', id) - id);
    }

    /// A busy machine may cause an election at any time, so the command is repeated.
    std::string await_output(int node, const std::vector<std::string>& words,
                             const std::string& part) const {
        Outcome outcome;
        INFO(outcome.out, outcome.err);
        await("cmq " + words.front() + " prints: " + part, [&] {
            outcome = at(node).cmq(words);
            return outcome.status == 0 && has(outcome.out, part);
        });
        return outcome.out;
    }

    void store_message() const {
        await("the queue exists", [&] {
            const int status = at(2).cmq({"queue", "create", "orders"}).status;
            return status == 0 || status == 7;
        });
        await_output(3, {"send", "orders", "kept"}, "\n");
    }

    void check_has_message(int node) const {
        await_output(node, {"queue", "peek", "orders"}, "kept");
    }

private:
    const std::string curl_ = tool("curl");
    TemporaryDirectory directory_;
    std::string port_;
    std::map<int, std::unique_ptr<Process>> running_;
};

const std::multiset<std::string> first_members{"65537", "131073", "196609"};

/// They mostly wait, so three clusters run side by side.
using Clusters = std::array<IdenticalNodes, 3>;
using Order = std::array<int, 3>;

void form(Clusters& clusters, const std::array<Order, 3>& orders) {
    for (std::size_t step = 0; step < 3; ++step)
        for (std::size_t at = 0; at < clusters.size(); ++at) {
            auto& nodes = clusters.at(at);
            const int node = orders.at(at).at(step);
            nodes.start(node);
            if (step == 2) continue;
            nodes.await_page(node, "silent: " + (step == 1 ? host_of(orders.at(at)[2]) : ""));
            CHECK(nodes.page(node, "/readyz").ends_with("503"));
            CHECK(nodes.page(node, "/healthz").ends_with("200"));
        }
    for (auto& nodes : clusters) {
        nodes.await_members(first_members);
        CHECK(has(read_file(nodes.log_file(1)), "unless a member calls within 1 s"));
        nodes.store_message();
    }
}

/// Waits until five nodes are ready: three replicas and two spares. Returns the spares.
std::vector<int> await_two_spares(const IdenticalNodes& nodes) {
    for (const int node : {1, 2, 3, 4, 5}) nodes.await_page(node, "\"ready\":true");
    std::vector<int> spares;
    await("there are two spares", [&] {
        const auto status =
            nodes.at(1).cmq({"cluster", "status", "-o", "template={role} {address} {state}"}).out;
        spares.clear();
        for (const int node : {1, 2, 3, 4, 5})
            if (has(status, "spare " + host_of(node) + ':')) spares.push_back(node);
        return spares.size() == 2 && count(status, "\n") == 5 && count(status, " up\n") == 5;
    });
    return spares;
}

/// `nodes` are five with `cluster.replicas: 3`, of which the last two are no seeds.
void check_spares(IdenticalNodes& nodes) {
    const auto spares = await_two_spares(nodes);
    nodes.store_message();
    nodes.check_has_message(spares.front());
    nodes.wipe({spares.front()});
    nodes.check_has_message(spares.front());

    // A spare has no messages, but is not empty: no second cluster is founded beside it.
    std::vector<int> replicas{1, 2, 3, 4, 5};
    for (const int spare : await_two_spares(nodes)) std::erase(replicas, spare);
    nodes.wipe(replicas);
    nodes.await_page(replicas.front(), "could not join through");
    CHECK(nodes.foundings() == 1);
}

/// `nodes` have four members, of which 2 and 3 are voters; node 1 runs under the name 9.
void check_setting_takes_no_copy(IdenticalNodes& nodes) {
    nodes.add_setting("replicas: 3");
    for (const int node : {1, 2, 3}) nodes.end(node, SIGKILL);
    for (const int node : {1, 2, 3}) nodes.start(node, node == 1 ? "9" : "");
    await("the leader leaves the copies alone", [&] {
        return std::ranges::any_of(Order{1, 2, 3}, [&](int node) {
            return has(read_file(nodes.log_file(node)), "replicas_not_set");
        });
    });
    nodes.start(4);
    nodes.await_page(4, "\"ready\":true");
    const auto roles =
        nodes.await_output(4, {"cluster", "status", "-o", "template={id} {role}"}, "327681");
    CHECK_FALSE(has(roles, "spare"));
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("identical nodes form one cluster, and any one that is wiped joins it again") {
        IdenticalNodes with_spares("  replicas: 3\n");
        for (const int node : {5, 4, 3, 2, 1}) with_spares.start(node);
        Clusters clusters;
        form(clusters, {Order{1, 2, 3}, Order{2, 3, 1}, Order{3, 1, 2}});
        std::array expected{first_members, first_members, first_members};
        for (std::size_t at = 0; at < clusters.size(); ++at) {
            const int node = static_cast<int>(at) + 1;
            const auto id = clusters.at(at).id_of(node);
            expected.at(at).erase(id);
            expected.at(at).insert(std::to_string(std::stoull(id) + 1));  // its next incarnation
            clusters.at(at).wipe({node});
        }
        for (std::size_t at = 0; at < clusters.size(); ++at) {
            clusters.at(at).await_members(expected.at(at));
            clusters.at(at).check_has_message(static_cast<int>(at) + 1);
            CHECK(clusters.at(at).foundings() == 1);
        }
        check_spares(with_spares);
    }

    SCENARIO("identical nodes form one cluster in the other orders, and never a second one") {
        Clusters clusters;
        form(clusters, {Order{1, 3, 2}, Order{2, 1, 3}, Order{3, 2, 1}});

        auto& two_wiped = clusters[0];
        REQUIRE(two_wiped.end(3, SIGTERM) == 0);
        two_wiped.wipe({1, 2});
        auto& seeds_wiped = clusters[1];
        seeds_wiped.start(4);
        auto& restarted = clusters[2];
        for (const int node : {1, 2, 3}) restarted.end(node, SIGKILL);
        for (const int node : {3, 2}) restarted.start(node);

        // Nodes with data need no seed to be up.
        restarted.await_page(2, "\"ready\":true");
        restarted.check_has_message(2);

        // A node with another name does not replace the silent member whose address it has got.
        fs::remove_all(restarted.data(1));
        restarted.start(1, "9");
        restarted.await_page(1, "\"ready\":true");
        restarted.await_output(2, {"cluster", "status", "-o", "template={id}"},
                               "65537\n131073\n196609\n262145\n");

        // A member that is no seed keeps empty seeds from founding, also after it has gone.
        seeds_wiped.await_members({"65537", "131073", "196609", "262145"});
        seeds_wiped.wipe({1, 2, 3});
        seeds_wiped.await_page(1, "could not join through " + host_of(4));
        seeds_wiped.end(4, SIGKILL);
        CHECK(seeds_wiped.end(1, SIGTERM) == 0);
        seeds_wiped.start(1);
        seeds_wiped.await_page(1, "this node has seen a cluster");

        // Two empty nodes wait for the third. That has no majority, until it continues alone.
        two_wiped.await_page(1, "silent: " + host_of(3));
        await("a request is refused, with the reason", [&] {
            const auto refused =
                two_wiped.at(1).cmq({"--timeout", "1s", "queue", "list"}).with_status({0, 9, 12});
            return has(refused.err, "in no cluster yet");
        });
        two_wiped.start(3);
        two_wiped.await_page(1, "the cluster has no leader");
        REQUIRE(two_wiped.end(3, SIGTERM) == 0);
        const auto repaired =
            two_wiped.at(3).cmq({"repair", two_wiped.data(3), "--alone", "--apply"});
        REQUIRE_MESSAGE(repaired.status == 0, repaired.out << repaired.err);
        two_wiped.start(3);
        for (const int node : {1, 2}) {
            two_wiped.await_page(node, "\"ready\":true");
            two_wiped.check_has_message(node);
        }

        check_setting_takes_no_copy(restarted);
        for (const auto& nodes : clusters) CHECK(nodes.foundings() == 1);
    }

    SCENARIO("wrong settings for identical nodes are named, and nothing is written") {
        const TemporaryDirectory directory;
        const auto secrets = directory.path() / "secrets";
        REQUIRE(run({cmq_binary(), "init", "--secrets", secrets}).status == 0);
        directory.write("keys.yaml", "keys: [{id: first, secret_key: the-first-secret}]\n");
        const std::string usual = "cluster: {secrets: secrets, peer_port: 1, ";
        for (const auto& [settings, complaint] : std::map<std::string, std::string>{
                 {"cluster: {peer_port: 1, seeds: [a:1]}", "cluster.seeds needs cluster.secrets"},
                 {"cluster: {secrets: secrets, seeds: [a:1]}", "needs a cluster.peer_port"},
                 {usual + "seeds: [a:1, b]}", "cluster.seeds: \"b\" is not host:port"},
                 {usual + "seeds: 'a:1,b:1'}", "write a list"},
                 {usual + "seeds: [a:1, a:1]}", "a:1 is listed twice"},
                 {usual + "seeds: [[a:1]]}", "cluster.seeds needs a list of values"},
                 {usual + "seeds: [a:1, a:2, a:3, a:4, a:5, a:6, a:7, a:8, a:9, a:10]}",
                  "at most 9 seed nodes"},
                 {usual + "replicas: 4}", "cluster.replicas: \"4\" is not 3 or 5"},
                 {"cluster: {replicas: 3}", "cluster.replicas needs cluster.peer_port"},
                 {usual + "name: a b}", "cluster.name: \"a b\" is not"},
                 {"tls: {names: [cmq]}", "tls.names is for a certificate that the node issues"}}) {
            const auto file =
                directory.write("cmq.yaml", "http_port: 0\nkeys: keys.yaml\n" + settings + '\n');
            const auto outcome = run({cmq_binary(), "serve", "--config", file});
            CHECK_MESSAGE(outcome.status == 2, settings);
            CHECK_MESSAGE(has(outcome.err, complaint), outcome.err);
        }
        CHECK_FALSE(fs::exists(directory.path() / "data"));
    }
}
