// Real processes: the APIs through a spare, in a cluster of two shards.

#include <doctest/doctest.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "client/session.h"
#include "tests/chaos/amounts.h"
#include "tests/support/needs.h"
#include "tests/support/shards.h"

using namespace cmq;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

/// Seven nodes: a shard, three for its child, and a spare that is asked.
class ThroughSpare {
public:
    support::Shards cluster{7};

    /// Splits shard 1. From then on the node that is asked is the spare that is left.
    void split(Words names) {
        names.insert(names.begin(), "1");
        REQUIRE(cluster.split(names) == 2);
        node_ = cluster.spare();
    }

    chaos::Number node() const { return node_; }

    Json ask(std::string_view action, const auth::Parameters& parameters = {}) const {
        const auto broker = cluster.nodes().broker({node_});
        const auto answer = client::Session::open(broker).value()->call(action, parameters);
        REQUIRE_MESSAGE(answer, answer.error().message);
        return Json::parse(*answer);
    }

    /// Returns the command line of a script in tests/api.
    Words script(const std::string& name, const Words& more = {}) const {
        const auto signer = cluster.nodes().broker().signer;
        const auto url = cluster.nodes().url(node_, "http");
        Words words{support::python(), "tests/api/" + name, url.substr(url.rfind('/') + 1),
                    signer.secret_id, signer.secret_key};
        words.insert(words.end(), more.begin(), more.end());
        return words;
    }

    void check_script(const std::string& name, const Words& more = {}) const {
        const auto outcome = support::run(script(name, more));
        CHECK_MESSAGE(outcome.status == 0, name << ": " << outcome.out << outcome.err);
    }

    /// Runs the SQS and SNS cases that match `pattern`, the first `crossing` names of which lie in
    /// the two shards in turn.
    void check_amazon(const std::string& pattern, unsigned crossing) const {
        const auto& nodes = cluster.nodes();
        const auto signer = nodes.broker().signer;
        auto environment = nodes.environment();
        environment["CMQ_ENDPOINT"] = nodes.url(node_, "https");
        environment["CMQ_BINARY"] = std::filesystem::absolute(support::cmq_binary());
        environment["CMQ_TEST_CROSSING_NAMES"] = std::to_string(crossing);
        for (const std::string service : {"SQS", "SNS", "STS"})
            environment["AWS_ENDPOINT_URL_" + service] = nodes.url(node_, "http");
        environment["AWS_ACCESS_KEY_ID"] = signer.secret_id;
        environment["AWS_SECRET_ACCESS_KEY"] = signer.secret_key;
        environment["AWS_REGION"] = environment["AWS_DEFAULT_REGION"] = "us-east-1";
        environment["AWS_EC2_METADATA_DISABLED"] = "true";
        const auto outcome =
            support::run({support::python({"boto3"}), "tests/amazon/run.py", "boto3", pattern},
                         {.environment = environment});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

private:
    chaos::Number node_ = 6;
};

/// Returns the options that make every other one of the first `count` names of
/// tests/amazon/client.py depart, as a queue and as a topic.
Words departure_of_crossing_names(unsigned count, const Words& suffixes) {
    Words words;
    for (unsigned number = 0; number < count; number += 2)
        for (const auto& suffix : suffixes) {
            const auto name = "crossing" + std::to_string(1'000 + number) + suffix;
            words.insert(words.end(), {"--queue", name, "--topic", name});
        }
    return words;
}

void check_lists(const ThroughSpare& spare) {
    for (const auto* name : {"list-a", "list-b", "list-c", "list-d"})
        REQUIRE(spare.ask("CreateQueue", {{"queueName", name}})["code"] == 0);
    const auto page =
        spare.ask("ListQueue", {{"searchWord", "list-"}, {"offset", "1"}, {"limit", "2"}});
    CHECK(page.at("totalCount") == 4);
    REQUIRE(page.at("queueList").size() == 2);
    CHECK(page["queueList"][0]["queueName"] == "list-b");
    CHECK(page["queueList"][1]["queueName"] == "list-c");
    const auto audit = spare.ask("ListAudit").dump();
    for (const auto* name : {"list-a", "list-b"}) CHECK(audit.find(name) != std::string::npos);
}

/// The message `id` was sent to the queue "traced" before that departed.
void check_trace(const ThroughSpare& spare, const std::string& id) {
    REQUIRE(spare.ask("ReceiveMessage", {{"queueName", "traced"}})["msgId"] == id);
    spare.cluster.nodes().await("the events of both shards", [&] {
        const auto shown = spare.cluster.cmq_at(spare.node(), {"trace", id}).out;
        const auto received = shown.find("receive");
        return received != std::string::npos && shown.find("send") < received;
    });
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a spare serves every API across a split, and merges what the shards have") {
        constexpr unsigned crossing = 16;
        ThroughSpare spare;
        support::good(spare.cluster.cmq({"queue", "create", "traced"}));
        support::good(spare.cluster.cmq({"queue", "set", "traced", "--trace", "on"}));
        const auto sent = spare.ask("SendMessage", {{"queueName", "traced"}, {"msgBody", "x"}});

        support::Process sender(spare.script("tcp_nodes.py", {"0", "order"}));
        REQUIRE(sender.read_line() == "sending");
        auto names = departure_of_crossing_names(crossing, {""});
        for (const auto* name : {"q", "traced", "list-b", "list-d", "plain", "seventh"})
            names.insert(names.end(), {"--queue", name});
        spare.split(names);
        sender.type("\n");
        REQUIRE(sender.read_line() == "sending");
        const auto ordered = sender.finish();
        CHECK_MESSAGE(ordered.status == 0, ordered.out << ordered.err);

        check_lists(spare);
        check_trace(spare, sent.at("msgId").get<std::string>());
        spare.check_script("ranges.py");  // Its dead-letter queues lie in shard 2.
        spare.check_amazon(
            "raw delivery passes on|released messages become|the sources of a dead letter|"
            "must be json and name an existing|cannot close a cycle",
            crossing);
    }
}

TEST_SUITE("chaos") {
    SCENARIO("the tests of every API pass through a spare, in a namespace of shard 2" *
             doctest::skip(!chaos::is_long())) {
        ThroughSpare spare;
        support::good(spare.cluster.cmq({"namespace", "create", "staying"}));
        spare.split({"--namespace", "1"});
        auto& nodes = spare.cluster.nodes();
        nodes.write_keys(spare.node(), {"{id: AKIDother, secret_key: other}"});
        nodes.hang_up(spare.node());
        for (const auto* name : {"sdk.py", "v3.py", "ranges.py"}) spare.check_script(name);
        const auto secure = nodes.url(spare.node(), "tcps");
        spare.check_script("tcp.py", {"0", secure.substr(secure.rfind(':') + 1), "7"});
        spare.check_amazon("", 0);
    }

    // The other cases expect a message at the instant at which its publish is answered.
    SCENARIO("subscriptions and dead letters of SQS and SNS cross between two shards" *
             doctest::skip(!chaos::is_long())) {
        constexpr unsigned crossing = 80;
        ThroughSpare spare;
        spare.split(departure_of_crossing_names(crossing, {"", ".fifo"}));
        spare.check_amazon(
            "publishing: (an envelope|subject and|raw delivery|each subscriber|a deleted queue|"
            "a published message|a structured message|ten messages|a fifo topic passes)|"
            "dead letters: (a redrive policy (takes|must)|a message is delivered|released messages|"
            "a dead letter (queue has|keeps|no longer)|the receive count|an empty redrive|"
            "the sources of|a queue can)|cannot close a cycle|"
            "queues: (queues are listed|a list of queues)",
            crossing);
    }
}
