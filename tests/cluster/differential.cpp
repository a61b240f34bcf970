// The commands of a cluster of two shards answer as those of one broker do.

#include <doctest/doctest.h>

#include <iterator>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/remedy.h"
#include "tests/support/shards.h"

using namespace cmq;
using support::good;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

Words words_in(const std::string& line) {
    std::istringstream text(line);
    return {std::istream_iterator<std::string>(text), {}};
}

void check_has(const std::string& text, const std::string& part) {
    CHECK_MESSAGE(text.find(part) != std::string::npos, "no \"" << part << "\" in: " << text);
}

/// The queues "far" and "jobs" and the topic "remote" lie in shard 2.
struct SplitCluster {
    /// The split has to wait for a node, until the advice of doctor is followed.
    SplitCluster() {
        auto& nodes = shards.nodes();
        person.options.environment["CMQ_ENDPOINT"] = nodes.broker({0}).endpoints;
        nodes.stop(2);
        nodes.await("two replicas",
                    [&] { return shards.status().shards.at(0).copies_in_sync == 2; });
        auto words = words_in("cluster split 1 --queue far --queue jobs --topic remote");
        words.insert(words.begin(), support::cmq_binary());
        support::Process split(words, person.options);
        person.await_finding("split-waits");
        nodes.start(2);
        good(split.finish());
        shards.await_settled();
        person.await_end("split-waits");
    }

    support::Outcome run(const std::string& line) const { return shards.cmq_at(0, words_in(line)); }
    std::string out(const std::string& line) const { return good(run(line)).out; }
    Json json(const std::string& line) const { return Json::parse(out(line + " -o json")); }
    void await_output(const std::string& line, const std::string& expected) const {
        shards.nodes().await(expected, [&] { return run(line).out == expected; });
    }

    support::Shards shards{6};
    support::OnCall person{{.environment = shards.nodes().environment()}};
};

/// Returns the id of a key that has made a link in each shard.
std::string link_with_new_key(const SplitCluster& cluster) {
    const auto key = cluster.json("key create --role admin");
    auto environment = cluster.shards.nodes().environment();
    environment.erase("CMQ_SECRET_KEY_FILE");
    environment["CMQ_SECRET_ID"] = key.at("secret_id").get<std::string>();
    environment["CMQ_SECRET_KEY"] = key.at("secret_key").get<std::string>();
    for (const auto* line :
         {"subscribe local all --to queue:far", "subscribe remote all --to queue:near",
          "queue create jobs --max-receives 1 --dead-letter dead"}) {
        auto words = words_in(line);
        words.insert(words.begin(), support::cmq_binary());
        good(support::run(words, {.environment = environment}));
    }
    return environment["CMQ_SECRET_ID"];
}

/// Two messages wait for "far", which has room for one and is full. It leaves them so.
void check_waiting(const SplitCluster& cluster) {
    cluster.out("wait");
    CHECK(cluster.out("receive far -o template={body}") == "first\n");
    cluster.out("queue pause far --for 1m");
    cluster.out("wait");
    CHECK(cluster.out("queue peek far -o template={body}") == "second\n");
    cluster.out("publish local fourth");
    const auto stepped = cluster.out("clock advance 2m --step");
    check_has(stepped, " far: pause\n");
    check_has(stepped, "local.all: 2 messages waiting for far");
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("commands report on all shards, or name the one that they lack") {
        SplitCluster cluster;
        for (const auto* line :
             {"queue create near --max-messages 1", "queue create far --max-messages 1 --trace on",
              "queue create dead", "topic create local --trace on", "topic create remote"})
            cluster.out(line);
        const auto key = link_with_new_key(cluster);
        const auto disabled = cluster.json("key disable " + key);
        CHECK(disabled.at("links").get<Words>() == Words{"subscription local.all to far",
                                                         "subscription remote.all to near",
                                                         "dead-letter queue jobs to dead"});
        CHECK(disabled.at("unlisted_shards").empty());
        CHECK(cluster.json("namespace set default --max-queues 9").at("queues") == 4);

        cluster.out("send jobs work");
        CHECK(cluster.run("receive jobs -- false").status == 1);
        cluster.await_output("queue peek dead -o template={body}", "work\n");
        cluster.out("queue delete near --yes");
        const auto findings = cluster.run("doctor -o plain").with_status({0, 1}).out;
        check_has(findings, "dead-letter queue \"dead\" holds 1 message");
        cluster.await_output("subscription show remote.all -o template={failure}",
                             "the queue does not exist\n");

        const auto id = cluster.out("publish local first");
        for (const auto* line : {"publish local second", "publish local third", "clock advance 1h",
                                 "publish remote one"})
            cluster.out(line);
        const std::string list =
            "cluster outboxes -o "
            "template={shard},{namespace},{kind},{source},{target},{messages},{failure}";
        cluster.await_output(list,
                             "1,default,subscription,local.all,far,2,the queue is full\n"
                             "2,default,subscription,remote.all,near,1,the queue does not exist\n");
        CHECK(cluster.json("cluster outboxes").at("outboxes").at(0).at("oldest_age") >= 3'590);
        check_has(cluster.out("trace " + id), "arrive");
        check_waiting(cluster);

        const auto& person = cluster.person;
        good(person.shell("seq 1000 | cmq publish remote --lines"));
        person.follow("outbox-backlog");
        person.await_finding("outbox-blocked");
        cluster.out("subscription set local.all --retention 68m");  // "third" has waited an hour.
        person.await_finding("messages-expire");
        check_has(person.finding("messages-expire", "what"), "of the outbox of \"local.all\"");
        person.cure("messages-expire");

        const auto leader = cluster.shards.leader_of(2);
        cluster.shards.nodes().kill(leader);
        cluster.shards.nodes().kill(leader == 3 ? 4 : 3);
        const auto trace = cluster.run("trace " + id);
        CHECK(trace.status == 12);
        check_has(trace.err, "shard 2");
        const auto partial = cluster.run(list);
        CHECK(partial.status == 12);
        check_has(partial.out, "local.all,far,2,");
        check_has(partial.err, "shard 2 does not answer");
        const auto deleted = good(cluster.run("key delete " + key + " --yes -o json"));
        CHECK(Json::parse(deleted.out).at("unlisted_shards").get<Words>() == Words{"2"});
        check_has(deleted.err, "shard 2 did not list");

        const auto outage = cluster.run("doctor -o plain").with_status({0, 1}).out;
        check_has(outage, "could not check the queues of shard 2");
        for (const auto* kind : {"shard-down", "node-down", "no-spare"}) check_has(outage, kind);
        cluster.shards.nodes().start(leader);
        cluster.shards.nodes().start(leader == 3 ? 4 : 3);
        cluster.shards.join();
        for (const auto* kind :
             {"not-checked", "shard-down", "node-down", "node-behind", "no-spare"})
            person.await_end(kind);
        support::await("open outboxes", [&] {
            const auto remedy = person.finding("outbox-blocked");
            good(person.shell(remedy));
            return remedy.empty();
        });
        for (const auto* kind : {"outbox-blocked", "outbox-backlog"}) person.await_end(kind);
    }
}
