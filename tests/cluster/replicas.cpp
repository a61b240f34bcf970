// Real processes: replicas that differ, the loss of a zone, and endpoints of two clusters.

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "broker/queue/queue.h"
#include "client/connection.h"
#include "engine/storage/checkpoint.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/good.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;

namespace {

/// One node for each letter, in that zone.
std::vector<chaos::Place> places_in(const std::string& zones) {
    std::vector<chaos::Place> places(zones.size());
    for (std::size_t at = 0; at < zones.size(); ++at)
        places[at].options = {"--zone", zones.substr(at, 1)};
    return places;
}

struct Cluster : chaos::Nodes {
    Cluster() : Nodes(chaos::steady_places()) {}
    explicit Cluster(const std::string& zones) : Nodes(places_in(zones)) {}

    void await_success(const std::vector<std::string>& words) const {
        await("success of " + words.front(), [&] { return cmq(words).status == 0; });
    }
    /// Returns what doctor says about `kind`; null if it says nothing.
    Json finding(const std::string& kind) const {
        const auto report = Json::parse(cmq({"doctor", "-o", "json"}).with_status({0, 1}).out);
        for (const auto& one : report["findings"])
            if (one["finding"] == kind) return one;
        return {};
    }
    /// `wanted` has a letter for each node: its digest [m]atches or [d]iffers.
    void await_digests(const std::string& wanted) const {
        await(wanted, [&] {
            const auto now = status().value_or(client::ClusterDetails{});
            std::string initials;
            for (const auto& node : now.nodes) initials += node.digest.substr(0, 1);
            return initials == wanted;
        });
    }
    void lead(chaos::Number node) const {
        await("transfer", [&] {
            return cmq({"cluster", "transfer", id(node)}).status == 0 && leader() == node;
        });
    }

    client::Endpoint endpoint(chaos::Number node) const {
        const auto parsed = client::parse_endpoint(broker({node}).endpoints);
        REQUIRE(parsed);
        return *parsed;
    }
    client::Connection connect(chaos::Number node) const {
        auto connection = client::Connection::open(endpoint(node), {.ca_file = broker().ca_file});
        REQUIRE(connection);
        return *std::move(connection);
    }
    std::string metrics(chaos::Number node) const {
        const auto answer = connect(node).get("/metrics", {1min});
        REQUIRE(answer);
        return answer->body;
    }
    Json call(const std::string& action, const auth::Parameters& parameters) {
        const auto at = endpoint(0);
        const auto form = client::signed_form(action, parameters, broker().signer, at.authority(),
                                              at.path, {SystemClock().wall(), ++nonce});
        const auto answer = connect(0).post(form, {1min});
        REQUIRE(answer);
        return Json::parse(answer->body);
    }
    std::string log(chaos::Number node) const {
        return read_file(directory() / ("node" + std::to_string(node) + ".log"));
    }

    std::uint64_t nonce = 0;
};

/// Changes the first queue in the checkpoint of a stopped node, as a bug might.
void change_retention(const std::filesystem::path& data) {
    const auto files = store::system_files();
    auto checkpoint = engine::CheckpointWriter::open(*files, data / "state" / "0001.db");
    REQUIRE(checkpoint);
    const auto head = checkpoint->head();
    REQUIRE(head);
    engine::FlushJob job{head->position, head->configuration, {}, head->bodies_lack};
    REQUIRE(checkpoint->each(broker::Table::queue, [&job](const broker::Row& row) -> Status {
        if (!job.rows.empty()) return {};
        broker::Totals totals;
        broker::Queue queue(row.key, totals);
        REQUIRE(queue.decode(row.value.value_or("")));
        ++queue.attributes.retention;
        job.rows.push_back({row.table, row.key, queue.encoded()});
        return {};
    }));
    REQUIRE(job.rows.size() == 1);
    REQUIRE(checkpoint->write(job));
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO(
        "a restarted replica keeps its attributes; one that differs is reported until replaced") {
        Cluster cluster;
        const auth::Parameters queue{{"queueName", "payments"}};
        auto transactional = queue;
        transactional.insert(transactional.end(), {{"transaction", "1"}, {"maxQueryCount", "2"}});
        REQUIRE(cluster.call("CreateQueue", transactional)["code"] == 0);
        cluster.await_in_sync();
        cluster.stop(2);
        cluster.start(2);
        cluster.lead(2);
        cluster.await_digests("mmm");
        const auto attributes = cluster.call("GetQueueAttributes", queue).dump();
        CHECK_MESSAGE(has(attributes, "axQueryCount\":2"), attributes);
        CHECK(cluster.finding("replica-differs").is_null());

        cluster.stop(2);
        change_retention(cluster.data(2));
        cluster.start(2);
        cluster.lead(0);
        cluster.await_digests("mmd");
        const auto replace = "cmq cluster replace " + cluster.id(2) + ' ';
        CHECK(has(cluster.log(0), "replica_differs node=" + cluster.id(2)));
        CHECK(has(cluster.log(0), "parts=attributes"));
        CHECK(has(cluster.log(0), replace));
        CHECK(has(cluster.metrics(0), "\ncmq_replicas_differing 1\n"));
        const auto table = cluster.cmq({"cluster", "status", "-o", "table"}).out;
        CHECK(has(table, "the state of node 3 differs"));
        CHECK(has(table, replace));
        CHECK(cluster.finding("replica-differs").value("remedy", "").starts_with(replace));

        cluster.lead(2);  // the two others outvote it
        cluster.await_digests("mmd");
        CHECK(cluster.finding("replica-differs")
                  .value("remedy", "")
                  .starts_with("cmq cluster transfer "));

        auto fresh = chaos::steady_place();
        fresh.data = cluster.directory() / "fresh";
        OnCall{{.environment = cluster.environment()}}.follow(
            "replica-differs", {{"NEW_DIRECTORY", fresh.data.string() + " --port 0"}});
        cluster.add_joined(fresh);
        cluster.await_digests("mmm");
        CHECK(cluster.finding("replica-differs").is_null());
    }

    SCENARIO("a cluster in zones a, a, b, c survives the loss of zone a") {
        Cluster cluster("aab");
        CHECK(has(cluster.finding("zone-critical").value("what", ""), "zone \"a\""));
        const auto added = cluster.add();
        cluster.stop(added);
        cluster.place(added).options = {"--zone", "c"};
        cluster.start(added);
        cluster.await("one voter in each zone", [&] {
            const auto now = cluster.status().value_or(client::ClusterDetails{});
            std::string zones;
            for (const auto& node : now.nodes)
                if (node.role != "learner") zones += node.zone;
            return zones == "abc";
        });
        CHECK(cluster.finding("zone-critical").is_null());
        cluster.await_success({"queue", "create", "orders"});
        cluster.await_success(
            {"send", "orders", "before"});  // so the change of voters is committed
        cluster.kill(0);
        cluster.kill(1);
        cluster.await_success({"send", "orders", "after"});
        CHECK(has(cluster.cmq({"queue", "peek", "orders"}).out, "before"));
    }

    SCENARIO("repair --alone shows which survivor is the most recent") {
        Cluster cluster;
        good(cluster.cmq({"queue", "create", "orders"}));
        cluster.stop(2);
        good(cluster.cmq({"send", "orders", "late"}));
        cluster.kill(0);
        cluster.kill(1);
        const auto recency = [&cluster](int node) {
            const auto data = cluster.data(node).string();
            const auto plan = nlohmann::json::parse(
                cluster.cmq({"repair", data, "--alone", "-o", "json"}).with_status({0, 7}).out);
            const std::pair last{plan.at("last_term").get<int>(), plan.at("last_index").get<int>()};
            const auto text = cluster.cmq({"repair", data, "--alone"}).with_status({0, 7}).out;
            CHECK(has(text, "term " + std::to_string(last.first) + ", index " +
                                std::to_string(last.second) + ":"));
            CHECK(has(text, "changes of keys may be lost"));
            return last;
        };
        CHECK((recency(2) < recency(0)));
    }

    SCENARIO(
        "doctor reports endpoints of two clusters when old nodes return after repair --alone") {
        Cluster cluster;
        CHECK(cluster.finding("clusters-differ").is_null());
        cluster.stop(2);
        const auto repaired =
            cluster.cmq({"repair", cluster.data(2).string(), "--alone", "--apply"});
        REQUIRE_MESSAGE(repaired.status == 0, repaired.err);
        CHECK(has(repaired.err, "context add NAME --context NAME --endpoint URL --replace"));
        cluster.start(2);
        const auto what = cluster.finding("clusters-differ").value("what", "");
        CHECK(has(what, "2 different clusters"));
        CHECK(has(what, cluster.endpoint(0).url() + ", " + cluster.endpoint(1).url() + " ("));
        CHECK(has(what, cluster.endpoint(2).url() + " ("));
        OnCall person{{.environment = cluster.environment()}};
        person.follow("clusters-differ");
        person.options.environment["CMQ_ENDPOINT"] = cluster.endpoint(2).url();
        person.await_end("clusters-differ");
    }
}
