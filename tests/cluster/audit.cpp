// Real processes: the audit log across failovers, and the rotation of a key under load.

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <map>
#include <mutex>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/good.h"
#include "tests/support/shards.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;
using Json = nlohmann::json;

namespace {

struct AuditedCluster : chaos::Nodes {
    using Nodes::Nodes;

    Json records() const { return json({"audit", "--count", "100000"})["records"]; }
    client::Client connect(const std::vector<chaos::Number>& nodes) const {
        auto opened = client::Client::open(broker(nodes));
        REQUIRE(opened);
        return *std::move(opened);
    }
    void fail_over(const std::atomic<int>& progress, int step) {
        const auto go_on = [&] {
            const int from = progress;
            await("progress", [&] { return progress >= from + step; });
        };
        go_on();
        const auto old = await_leader();
        kill(old);
        go_on();
        start(old);
        await_in_sync();
    }
};

/// Gives control commands with unique texts, and remembers which were acknowledged.
void keep_changing(client::Client client, const std::string& prefix, const std::string& key,
                   const std::stop_token& stop, std::map<std::string, bool>& acknowledged,
                   std::atomic<int>& progress) {
    constexpr int rounds_max = 1'500;  // so that the log keeps all records
    for (int round = 0; round < rounds_max && !stop.stop_requested(); ++round) {
        const auto name = prefix + std::to_string(round);
        acknowledged["CreateQueue " + name] = client.create_queue(name, {}).has_value();
        const bool is_set = client.tenants().set_key({key, name}).has_value();
        acknowledged["SetKey description=" + name] = is_set;
        if (is_set) ++progress;
        std::this_thread::sleep_for(std::chrono::milliseconds{10});
    }
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("each control command is in the audit log exactly once, despite failovers") {
        AuditedCluster nodes;
        const std::string key = nodes.json({"key", "create", "--role", "admin"})["secret_id"];
        std::array<std::map<std::string, bool>, 3> acknowledged;
        std::atomic<int> progress = 0;
        {
            std::vector<std::jthread> clients;
            clients.reserve(acknowledged.size());
            for (chaos::Number node = 0; node < acknowledged.size(); ++node)
                clients.emplace_back([&, node, client = nodes.connect({node, nodes.other(node)})](
                                         const std::stop_token& stop) mutable {
                    keep_changing(std::move(client), 'q' + std::to_string(node) + '-', key, stop,
                                  acknowledged.at(node), progress);
                });
            nodes.fail_over(progress, 10);
            nodes.fail_over(progress, 10);
        }

        const auto records = nodes.records();
        std::map<std::string, int> recorded;
        for (std::size_t at = 0; at < records.size(); ++at) {
            const auto& record = records[at];
            REQUIRE(record["number"] == at + 1);
            const std::string action = record["action"];
            if (action != "CreateQueue" && action != "SetKey") continue;
            CHECK(record["key"] == nodes.broker().signer.secret_id);
            CHECK(record["client"].get<std::string>().starts_with("127.0.0.1:"));
            const std::string text = record[action == "SetKey" ? "detail" : "target"];
            ++recorded[action + ' ' + text];
        }
        for (const auto& of_client : acknowledged)
            for (const auto& [command, is_acknowledged] : of_client) {
                const auto& what = command;
                CAPTURE(what);
                CHECK(recorded[command] <= 1);
                if (is_acknowledged) CHECK(recorded[command] == 1);
            }
        const auto queues = nodes.json({"queue", "list"})["queues"];
        for (const auto& queue : queues)
            CHECK(recorded["CreateQueue " + queue["queue"].get<std::string>()] == 1);
        CHECK(count(records.dump(), "\"CreateQueue\"") == queues.size());
        CHECK(count(records.dump(), "\"CreateJoinToken\"") == 2);
        CHECK(count(records.dump(), "\"AddNode\"") == 2);

        INFO("every record is in the process log, and a replaced node has them all");
        std::string logs;
        for (chaos::Number node = 0; node < nodes.count(); ++node) logs += nodes.log(node);
        for (const auto& record : records)
            REQUIRE(has(logs, " info audit number=" + record["number"].dump() + ' '));
        const chaos::Number replaced = nodes.await_leader() == 1 ? 2 : 1;
        nodes.kill(replaced);
        nodes.replace(replaced);
        nodes.await_in_sync();
        nodes.await("the transfer", [&] {
            return nodes.cmq({"cluster", "transfer", nodes.id(replaced)}).status == 0 &&
                   nodes.leader() == replaced;
        });
        auto later = nodes.records();
        CHECK(has(later.dump(), "\"TransferLead\""));
        REQUIRE(later.size() > records.size());
        later.erase(later.begin() + std::ssize(records), later.end());
        CHECK(later == records);
    }

    SCENARIO("the shard of a queue records an operator's reads once, whichever node is asked") {
        Shards cluster(6);
        good(cluster.cmq({"namespace", "create", "team"}));
        for (const auto* queue : {"first", "last"}) {
            good(cluster.cmq({"queue", "create", queue, "--namespace", "team"}));
            good(cluster.cmq({"send", queue, "body", "--namespace", "team"}));
        }
        const auto leader = cluster.leader_of(cluster.split({"--namespace", "team"}));
        auto& nodes = cluster.nodes();
        const auto peek_at = [&](chaos::Number node, const std::string& queue) {
            good(cluster.cmq_at(node, {"queue", "peek", queue, "--namespace", "team"}));
            const auto line = "action=ReadMessages target=" + queue;
            nodes.await("the record", [&] { return has(nodes.log(leader), line); });
        };
        for (chaos::Number node = 0; node < nodes.count(); ++node) peek_at(node, "first");
        const auto hours =
            good(cluster.cmq({"audit", "--action", "ReadMessages", "-o", "template={detail}"})).out;
        CHECK(count(hours, hours.substr(0, hours.find('\n') + 1)) == 1);
        for (const auto node : cluster.nodes_of(1)) nodes.kill(node);
        peek_at(leader, "last");
    }

    SCENARIO("rotating a key under load causes no client error") {
        const AuditedCluster nodes(chaos::steady_places());
        good(nodes.cmq({"queue", "create", "orders"}));
        const auto signer_of = [](const Json& key) {
            return client::Signer{key["secret_id"], key["secret_key"]};
        };
        const auto first = signer_of(nodes.json({"key", "create", "--allow", "send:orders"}));
        std::mutex mutex;
        auto newest = first;
        std::vector<std::string> errors;
        std::array<std::atomic<int>, 3> rounds{};
        /// Sends with the key that it has, and then takes the newest.
        const auto keep_sending = [&](const std::stop_token& stop, chaos::Number node) {
            auto options = nodes.broker({node});
            options.signer = first;
            const std::vector<std::string> bodies{"order"};
            while (!stop.stop_requested()) {
                auto client = client::Client::open(options);
                for (int sends = 0; sends < 10; ++sends) {
                    const auto sent = client.value().send("orders", bodies);
                    const std::lock_guard lock(mutex);
                    if (!sent) errors.push_back(sent.error().message);
                    options.signer = newest;
                }
                ++rounds.at(node);
            }
        };
        {
            std::vector<std::jthread> senders;
            senders.reserve(rounds.size());
            for (chaos::Number node = 0; node < rounds.size(); ++node)
                senders.emplace_back(keep_sending, node);
            for (int rotation = 0; rotation < 4; ++rotation) {
                const auto old = newest.secret_id;
                const auto next = signer_of(nodes.json({"key", "rotate", old, "--grace", "1h"}));
                {
                    const std::lock_guard lock(mutex);
                    newest = next;
                }
                for (const auto& done : rounds) {
                    const int from = done;
                    nodes.await("sends with the new key", [&] { return done >= from + 2; });
                }
                CHECK(nodes.json({"key", "show", old})["expires"].is_string());
                good(nodes.cmq({"key", "delete", old, "--yes"}));
            }
        }
        CHECK(errors == std::vector<std::string>{});

        INFO("without a grace period, the old key ends at once on every node");
        good(nodes.cmq({"key", "rotate", newest.secret_id, "--grace", "0s"}));
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            auto options = nodes.broker({node});
            options.signer = newest;
            const auto refused = client::Client::open(options).value().queue("orders");
            REQUIRE_FALSE(refused);
            CHECK(refused.error().code == Code::unauthenticated);
        }
    }
}
