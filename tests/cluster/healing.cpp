// A lost node is replaced by a spare, and becomes a spare when it returns; with real nodes.
#include <doctest/doctest.h>

#include <chrono>
#include <filesystem>

#include "cluster/join/identity.h"
#include "node/shards/renewal.h"
#include "tests/support/shards.h"

namespace {

using namespace cmq;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

/// Only for a node that does not run.
bool has_on_disk(const fs::path& data, const std::string& text) {
    for (const auto& entry : fs::recursive_directory_iterator(data))
        if (entry.is_regular_file() && support::read_file(entry).find(text) != std::string::npos)
            return true;
    return false;
}

void heal_after(const support::Shards& cluster, const std::string& delay) {
    support::good(cluster.cmq({"cluster", "set", "--heal-after", delay}));
}

bool shows_first_node(const support::Shards& cluster, std::uint64_t incarnation,
                      const std::string& duty) {
    return std::ranges::any_of(cluster.status().nodes, [&](const client::ClusterNode& shown) {
        return shown.number == 1 && shown.incarnation == incarnation && shown.duty == duty;
    });
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a spare takes the place of a killed node, which returns as a spare") {
        support::Shards cluster(4, {"--heal-after", "1h"});
        auto& nodes = cluster.nodes();
        auto user = client::Client::open(nodes.broker());
        REQUIRE(user);
        support::good(cluster.cmq({"queue", "create", "orders"}));
        const std::vector<std::string> bodies{"a body that three nodes keep"};
        REQUIRE(user->send("orders", bodies));
        cluster.await_settled();  // a slow replica may have been left out
        support::good(cluster.cmq({"cluster", "transfer", nodes.id(2)}));  // which is never killed

        nodes.kill(0);  // the founder, which has no certificate on its disk
        REQUIRE(has_on_disk(nodes.data(0), bodies.front()));
        const auto killed = std::chrono::steady_clock::now();
        heal_after(cluster, "2s");
        nodes.await("three copies", [&] { return shows_first_node(cluster, 1, "released"); });
        const auto took = std::chrono::steady_clock::now() - killed;
        MESSAGE("with --heal-after 2s, three copies were back after " << took / 1ms << " ms");
        heal_after(cluster, "1h");
        CHECK(cluster.nodes_of(1) == std::vector<chaos::Number>{1, 2, 3});

        nodes.start(0);
        nodes.await("a new incarnation", [&] { return shows_first_node(cluster, 2, "spare"); });
        cluster.await_settled();
        CHECK(cluster.status().nodes.size() == 4);
        nodes.stop(0);
        CHECK_FALSE(has_on_disk(nodes.data(0), bodies.front()));

        // It is still that spare, and the former spare has the message and a vote.
        nodes.start(0);
        CHECK(broker::incarnation_of(NodeId{std::stoull(nodes.id(0))}) == 2);
        nodes.kill(1);
        nodes.await("the message", [&] {
            const auto peeked = cluster.cmq_at(0, {"queue", "peek", "orders", "-o", "json"});
            return peeked.out.find(bodies.front()) != std::string::npos;
        });
        nodes.kill(3);
        CHECK(has_on_disk(nodes.data(3), bodies.front()));
    }

    SCENARIO("a start finishes a renewal that was interrupted") {
        const support::TemporaryDirectory data;
        const auto files = store::system_files();
        const std::string name(32, 'a');
        const auto next = broker::node_id(3, 2);
        REQUIRE(cmq::cluster::adopt_identity(
            *files, data.path(), cmq::cluster::identity_of(broker::node_id(3, 1), name)));
        REQUIRE(cmq::cluster::note_log(*files, data.path()));
        const auto certificate = data.write("identity/node.pem", "old");
        const auto state = data.write("state/0001.db", "the log is erased already");

        data.write("renewing", "0 " + name + "\nnew");
        CHECK_FALSE(node::finish_renewal(*files, data.path()));
        CHECK(fs::exists(state));

        data.write("renewing", std::to_string(next.value) + ' ' + name + "\nnew");
        REQUIRE(node::finish_renewal(*files, data.path()));
        CHECK_FALSE(fs::exists(state));
        CHECK_FALSE(fs::exists(data.path() / "renewing"));
        CHECK(support::read_file(certificate) == "new");
        const auto identity = cmq::cluster::open_identity(*files, data.path());
        REQUIRE(identity);
        CHECK(identity->node == next);
        CHECK(identity->is_new);
    }
}
