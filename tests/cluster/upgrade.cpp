// Real processes of two releases: `cmq`, and `cmq_previous`, which knows one format less.

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "api/format_version.h"
#include "api/limits.h"
#include "tests/chaos/load.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/needs.h"
#include "tests/support/remedy.h"
#include "tests/support/shards.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

const std::uint64_t newest = broker::latest_format.value,
                    older = broker::oldest_served_format.value;
const auto too_old = "this cluster uses format " + std::to_string(newest) + ", this cmq knows " +
                     std::to_string(older) + ": install the release that runs on the other nodes";

std::uint64_t in_force(const chaos::Nodes& nodes) {
    const auto status = nodes.status();
    return status ? status->format_version : 0;
}

/// What every node is said to know.
bool all_know_the_newest(const chaos::Nodes& nodes) {
    const auto status = nodes.status();
    return status && std::ranges::all_of(status->nodes, [](const auto& node) {
               return node.newest_format == newest;
           });
}

chaos::Place place_of(std::string program) {
    chaos::Place place;
    place.program = std::move(program);
    return place;
}

chaos::Place place_of_old() { return place_of(cmq_previous_binary()); }

void replace_program(chaos::Nodes& nodes, chaos::Number node, std::string program = cmq_binary()) {
    nodes.stop(node);
    nodes.place(node).program = std::move(program);
    nodes.start(node);
    nodes.await_in_sync();
}

/// Makes `node` the leader, and returns when it has committed a hundred entries of the load.
void lead_for_a_while(const chaos::Nodes& nodes, chaos::Number node) {
    auto client = client::Client::open(nodes.broker());
    REQUIRE(client);
    await("the node leads",
          [&] { return nodes.leader() == node || client->admin().transfer_lead(nodes.id(node)); });
    std::uint64_t first = 0;
    await("the load goes on", [&] {
        const auto status = nodes.status();
        if (!status) return false;
        const auto committed = status->groups.front().commit;
        if (first == 0) first = committed;
        return committed >= first + 100;
    });
}

Outcome run_old(const chaos::Nodes& nodes, std::vector<std::string> words) {
    words.insert(words.begin(), cmq_previous_binary());
    return run(words, nodes.options());
}

const client::Signer tenant{"AKIDtenant", "of all files"};

/// Gives the nodes files that agree about `tenant`, and differ about more keys.
void declare_old_keys(chaos::Nodes& nodes) {
    for (chaos::Number node = 0; node < nodes.count(); ++node) {
        const std::string enabled = node == 2 ? "false" : "true";
        nodes.write_keys(
            node, {"{id: AKIDtenant, secret_key: of all files, namespace: 2}",
                   std::string("{secret_key: same, namespace: 2, id: ") +
                       (node == 0 ? "AKIDnew}" : "AKIDremoved}"),
                   "{id: AKIDoff, secret_key: same, namespace: 2, enabled: " + enabled + '}',
                   "{id: AKIDdiffers, secret_key: s" + std::to_string(node) + ", namespace: 3}"});
        replace_program(nodes, node, nodes.place(node).program);
    }
}

client::Options as_tenant(client::Options broker, client::Signer key = tenant) {
    broker.signer = std::move(key);
    return broker;
}

/// A key that any file disables is disabled, and otherwise the oldest member's file holds.
void check_imported_keys(const chaos::Nodes& nodes) {
    const auto knows = [&nodes](chaos::Number node, client::Signer key) {
        auto client = client::Client::open(as_tenant(nodes.broker({node}), std::move(key)));
        return client && client->list_queues("", 0, 1);
    };
    for (chaos::Number node = 0; node < nodes.count(); ++node)
        await("the files are imported", [&] {
            return knows(node, tenant) && knows(node, {"AKIDdiffers", "s0"}) &&
                   !knows(node, {"AKIDdiffers", "s1"}) && !knows(node, {"AKIDoff", "same"});
        });
    await("doctor names the key", [&] {
        const auto findings = nodes.cmq({"doctor"}).with_status({0, 1});
        return findings.out.find("AKIDdiffers") != std::string::npos;
    });
}

/// Adds three spares, and gives them the namespace of `tenant`.
void split_off_tenant(chaos::Nodes& nodes) {
    await("the number of replicas is set", [&] {
        return nodes.cmq({"cluster", "set", "--replicas", "3"}).status == 0;
    });
    for (int spare = 0; spare < 3; ++spare) nodes.add();
    await("the spares have reported", [&] {
        return nodes.cmq({"cluster", "split", "1", "--namespace", "2", "--dry-run"}).status == 0;
    });
    const auto split = nodes.cmq({"cluster", "split", "1", "--namespace", "2"});
    REQUIRE_MESSAGE(split.status == 0, split.err);
    await("the new shard has the queue", [&] {
        const auto status = nodes.status();
        return status && status->shards.size() == 2 && status->shards.back().queues == 1;
    });
    auto client = client::Client::open(as_tenant(nodes.broker({0})));
    REQUIRE(client);
    CHECK(client->queue("load"));
}

/// `make test-upgrade` builds the release and names it in CMQ_RELEASE_BINARY.
std::string last_release() {
    skip_if(!std::getenv("CMQ_RELEASE_BINARY"),
            "it builds the last release; run make test-upgrade");
    return std::getenv("CMQ_RELEASE_BINARY");
}

void check_job_result(const chaos::Nodes& nodes, const std::string& queue,
                      const std::string& then = "") {
    await("the queue is created", [&] {
        return nodes.cmq({"queue", "create", queue, "--results", "on"}).status == 0;
    });
    Process worker({cmq_binary(), "receive", queue, "--wait", "5m", "--arg", "--", "sh", "-c",
                    "echo did $0; " + then},
                   nodes.options());
    CHECK(good(nodes.cmq({"send", queue, "job", "--results"})).out == "did job\n");
    good(worker.finish());
}

void check_refused(const Outcome& outcome) {
    CHECK(outcome.status == 7);
    CHECK_MESSAGE(outcome.err.find(too_old) != std::string::npos, outcome.err);
    CHECK(outcome.err.find("corrupt") == std::string::npos);
}

/// Restarts `node` as `program`, with a queue of its own and these subscriptions of "news".
void restart_seeded(chaos::Nodes& nodes, chaos::Number node, const std::string& program,
                    const std::string& subscriptions) {
    const auto seed =
        nodes.home().write("seed.yaml", "topics: {news: {subscriptions: {" + subscriptions + "}}}");
    nodes.place(node).options = {"--seed", seed.string(), "--queue", "of-" + std::to_string(node)};
    replace_program(nodes, node, program);
}

client::SubscriptionDetails subscription_of(const chaos::Nodes& nodes, const std::string& name) {
    std::optional<client::SubscriptionDetails> found;
    await("the subscription is shown", [&] {
        auto client = client::Client::open(nodes.broker());
        if (!client) return false;
        if (auto shown = client->topics().subscription("news", name)) found = *std::move(shown);
        return found.has_value();
    });
    return found.value_or(client::SubscriptionDetails{});
}

void check_seeded_upgrade(const std::string& old_program) {
    chaos::Nodes nodes(std::vector(3, place_of(old_program)));
    await("the old format is in force", [&] { return in_force(nodes) == older; });
    restart_seeded(nodes, 0, old_program, "old: {}, hook: {to: 'http://127.0.0.1:1/'}");
    good(nodes.shell("seq 3 | cmq publish news --lines"));
    await("a push fails", [&] { return !subscription_of(nodes, "hook").failure.empty(); });

    // The limit would drop messages, so each start skips it.
    const std::string seeded = "old: {max_messages: 1}, seeded: {}";
    const auto status_of_giving_up = [&nodes] {
        const auto* file = "topics: {news: {subscriptions: {hook: {final_4xx: on}}}}";
        return int{nodes.cmq({"apply", "-", "--diff", "--refuse-loss"}, file).status};
    };
    const auto status_of_naming_auto = [&nodes] {
        return int{nodes.cmq({"queue", "create", "automatic", "--rewind", "auto"}).status};
    };
    for (chaos::Number node = 0; node < 2; ++node)
        restart_seeded(nodes, node, cmq_binary(), seeded);
    CHECK(status_of_giving_up() == 7);
    CHECK(status_of_naming_auto() == 7);  // All replicas must judge a change alike.
    REQUIRE(in_force(nodes) == older);

    restart_seeded(nodes, 2, cmq_binary(), seeded);
    await("the newest format is in force", [&] { return in_force(nodes) == newest; });
    CHECK(status_of_giving_up() == 7);
    CHECK(status_of_naming_auto() == 0);
    CHECK(subscription_of(nodes, "seeded").attributes.retention == broker::forever);
    CHECK(subscription_of(nodes, "old").attributes.max_messages == broker::no_backlog_limit);
    CHECK(subscription_of(nodes, "old").waiting == 3);

    auto client = client::Client::open(nodes.broker());
    REQUIRE(client);
    for (const auto* name : {"of-1", "of-2"})
        CHECK(client->queue(name).value().attributes.retention == broker::forever);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a file that would drop messages is refused through a follower, and changes nothing") {
        chaos::Nodes nodes(std::vector(3, chaos::steady_place()));
        const auto follower =
            nodes.with({{"CMQ_ENDPOINT", nodes.url(nodes.other(nodes.await_leader()), "https")}});
        good(follower.shell(
            "cmq topic create t && cmq subscribe t s && seq 2 | cmq publish t --lines"));
        const auto refused =
            follower.cmq({"apply", "-"},
                         "{queues: {q: {}}, topics: {t: {subscriptions: {s: {max_messages: 1}}}}}");
        CHECK(refused.status == 7);
        CHECK_MESSAGE(refused.err.find("2 messages") != std::string::npos, refused.err);
        CHECK(follower.cmq({"queue", "show", "q"}).status == 3);
    }

    SCENARIO(
        "nodes with --seed and --queue are upgraded, and the new rules begin with the format") {
        check_seeded_upgrade(cmq_previous_binary());
    }

    SCENARIO("the last release is replaced on nodes with --seed and --queue") {
        check_seeded_upgrade(last_release());
    }

    SCENARIO("three nodes are upgraded one after the other under load; the old program is out") {
        chaos::Nodes nodes(std::vector(3, place_of_old()));
        chaos::Chance chance("upgrade");
        await("all that the old release knows is in force",
              [&] { return in_force(nodes) == older; });
        declare_old_keys(nodes);
        chaos::Load load(as_tenant(nodes.broker()), chance);
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            CHECK(in_force(nodes) == older);
            replace_program(nodes, node);
        }
        await("the newest format is in force", [&] { return in_force(nodes) == newest; });
        check_imported_keys(nodes);
        await("all nodes are said to know it", [&] { return all_know_the_newest(nodes); });
        CHECK(nodes.cmq({"topic", "create", "news"}).status == 0);
        CHECK(nodes.cmq({"subscribe", "news", "all"}).status == 0);
        CHECK(nodes.cmq({"publish", "news", "hello"}).status == 0);
        const auto report = load.finish();
        MESSAGE(chaos::text_of(report));
        CHECK(report.verdict->good());
        CHECK(report.verdict->acknowledged > 0);
        CHECK(report.refused + report.unknown + report.failed == 0);

        const auto data = nodes.data(2).string();
        check_refused(
            run_old(nodes, {"cluster", "join", nodes.join_address(), "--token", nodes.join_token(),
                            "--data", nodes.directory() / "late", "--port", "0"}));
        nodes.stop(2);
        check_refused(run_old(nodes, {"serve", "--dev", "--data", data, "--port", "0"}));
        check_refused(run_old(nodes, {"verify", data}));
        nodes.start(2);
        nodes.await_in_sync();
        nodes.stop(2);
        CHECK(run({cmq_binary(), "verify", data}).status == 0);
        nodes.start(2);
        nodes.await_in_sync();
        split_off_tenant(nodes);
    }

    SCENARIO("the last release is replaced on three nodes under load, and then splits") {
        const auto release = last_release();
        chaos::Nodes nodes(std::vector(3, place_of(release)));
        std::uint64_t before = 0;
        await("all that the release knows is in force", [&] {
            const auto status = nodes.status();
            before = status ? status->format_version : 0;
            return status && status->nodes.front().newest_format == before;
        });
        chaos::Chance chance("release");
        declare_old_keys(nodes);
        chaos::Load load(as_tenant(nodes.broker()), chance);

        // Two nodes are upgraded, write the log as leaders, and go back.
        for (chaos::Number node = 0; node < 2; ++node) {
            replace_program(nodes, node);
            lead_for_a_while(nodes, node);
        }
        check_job_result(nodes, "left-open", "sleep 2 &");
        lead_for_a_while(nodes, 2);
        for (chaos::Number node = 0; node < 2; ++node) replace_program(nodes, node, release);

        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            await("the old format is still in force", [&] { return in_force(nodes) == before; });
            replace_program(nodes, node);
        }
        await("the newest format is in force", [&] { return in_force(nodes) == newest; });
        check_imported_keys(nodes);
        check_job_result(nodes, "jobs");
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            lead_for_a_while(nodes, node);
            replace_program(nodes, node);  // loads a checkpoint of the newest format
        }
        split_off_tenant(nodes);

        const auto report = load.finish();
        MESSAGE("format " << before << " to " << newest << ": " << chaos::text_of(report));
        CHECK(report.verdict->good());
        CHECK(report.verdict->acknowledged > 0);
        CHECK(report.refused + report.unknown + report.failed == 0);
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            nodes.stop(node);
            CHECK(run({cmq_binary(), "verify", nodes.data(node)}).status == 0);
        }
        // Without a new format, the release can come back at any time.
        for (const chaos::Number node : {chaos::Number{0}, nodes.count() - 1})
            CHECK(run({release, "verify", nodes.data(node)}).status == (before < newest ? 7 : 0));
    }

    SCENARIO("the last release is replaced on two shards and a spare under load") {
        const auto release = last_release();
        Shards cluster(7, {}, place_of(release));
        auto& nodes = cluster.nodes();
        cluster.split({"1", "--queue", "far", "--queue", "far-inbox", "--queue", "far-jobs"});
        good(cluster.cmq({"queue", "create", "far-inbox"}));
        good(cluster.cmq({"topic", "create", "news"}));
        good(cluster.cmq({"subscribe", "news", "crossing", "--to", "queue:far-inbox"}));
        chaos::Load near(chaos::light(nodes.broker(), "near"));
        chaos::Load far(chaos::light(nodes.broker(), "far"));

        std::string published;
        const auto restart_all = [&] {
            for (chaos::Number node = 0; node < nodes.count(); ++node) {
                nodes.stop(node);
                nodes.place(node).program = cmq_binary();
                nodes.start(node);
                cluster.await_settled();
                const auto body = std::to_string(published.size());
                good(cluster.cmq_at(node, {"publish", "news", body}));
                published += body + '\n';
                await("each message has crossed once", [&] {
                    return cluster.cmq({"queue", "peek", "far-inbox", "--count", "100"}).out ==
                           published;
                });
            }
        };
        restart_all();
        await("the newest format is in force", [&] { return in_force(nodes) == newest; });
        check_job_result(nodes, "near-jobs");
        check_job_result(nodes, "far-jobs");
        restart_all();  // loads checkpoints of the newest format
        near.check_undisturbed();
        far.check_undisturbed();
        await("the second shard has its queues",
              [&] { return cluster.status().shards.at(1).queues == 3; });
        const auto spare = cluster.spare();
        for (chaos::Number node = 0; node < nodes.count(); ++node) {
            nodes.stop(node);
            if (node != spare) good(run({cmq_binary(), "verify", nodes.data(node)}));
        }
    }

    SCENARIO("a newer program joins an older cluster, and speaks its format") {
        chaos::Nodes nodes({place_of_old(), chaos::Place{}});
        await("the newer node is heard", [&] {
            const auto status = nodes.status();
            return status && status->nodes.size() == 2 && status->nodes[1].newest_format == newest;
        });
        CHECK(in_force(nodes) == older);
        const OnCall person{{.environment = nodes.environment()}};
        person.await_finding("versions-differ");
        replace_program(nodes, 0);
        person.await_end("versions-differ");
    }
}
