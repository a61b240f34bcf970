// Real processes: the APIs through a spare, in a cluster of two shards.

#include <doctest/doctest.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "client/session.h"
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

    /// From then on the node that is asked is a spare that is left.
    void split(std::uint64_t shard, Words names) {
        names.insert(names.begin(), std::to_string(shard));
        REQUIRE(cluster.split(names) == shard + 1);
        node_ = cluster.spare();
    }

    std::string host_of(chaos::Number node) const {
        const auto url = cluster.nodes().url(node, "http");
        return url.substr(url.rfind('/') + 1);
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
        Words words{support::python(), "tests/api/" + name, host_of(node_), signer.secret_id,
                    signer.secret_key};
        words.insert(words.end(), more.begin(), more.end());
        return words;
    }

    void check_script(const std::string& name) const {
        const auto outcome = support::run(script(name));
        CHECK_MESSAGE(outcome.status == 0, name << ": " << outcome.out << outcome.err);
    }

    /// Runs the SQS and SNS cases that match `pattern`. Returns the options of a split that
    /// separates the ends of each link that `check_crossing_amazon` will make.
    Words check_amazon(const std::string& pattern) const {
        run_amazon({"plan", plan_file(), pattern});
        return Json::parse(support::read_file(plan_file())).at("departing").get<Words>();
    }

    void check_crossing_amazon() const { run_amazon({"cross", plan_file()}); }

private:
    std::string plan_file() const { return cluster.nodes().directory() / "crossing.json"; }

    void run_amazon(Words words) const {
        const auto& nodes = cluster.nodes();
        const auto signer = nodes.broker().signer;
        auto environment = nodes.environment();
        environment["CMQ_ENDPOINT"] = nodes.url(node_, "https");
        environment["CMQ_BINARY"] = std::filesystem::absolute(support::cmq_binary());
        for (const std::string service : {"SQS", "SNS", "STS"})
            environment["AWS_ENDPOINT_URL_" + service] = nodes.url(node_, "http");
        environment["AWS_ACCESS_KEY_ID"] = signer.secret_id;
        environment["AWS_SECRET_ACCESS_KEY"] = signer.secret_key;
        environment["AWS_REGION"] = environment["AWS_DEFAULT_REGION"] = "us-east-1";
        environment["AWS_EC2_METADATA_DISABLED"] = "true";
        environment["PYTHONPATH"] = "tests/support";
        words.insert(words.begin(), {support::python({"boto3"}), "tests/amazon/crossing.py"});
        const auto outcome = support::run(words, {.environment = environment});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    chaos::Number node_ = 6;
};

/// By the clock of the queue's shard, in milliseconds.
std::int64_t last_change_of(const ThroughSpare& spare, const std::string& queue) {
    return spare.ask("ListAudit", {{"target", queue}}).at("recordList").at(0).at("timeMs");
}

/// Waits until the clock of the shard that has `queue` is past `time`. It lags after an overload.
void await_clock(const ThroughSpare& spare, const std::string& queue, std::int64_t time) {
    spare.cluster.nodes().await("the clock of a shard", [&] {
        REQUIRE(spare.ask("ClearQueue", {{"queueName", queue}})["code"] == 0);
        return last_change_of(spare, queue) > time;
    });
}

/// The queue "cleared" is in shard 1, and "q" in shard 2.
void check_lists(const ThroughSpare& spare) {
    for (const auto* name : {"list-a", "list-b", "list-c", "list-d"}) {
        REQUIRE(spare.ask("CreateQueue", {{"queueName", name}})["code"] == 0);
        const auto created = last_change_of(spare, name);
        for (const auto* queue : {"cleared", "q"}) await_clock(spare, queue, created);
    }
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
        ThroughSpare spare;
        support::good(spare.cluster.cmq({"queue", "create", "traced"}));
        support::good(spare.cluster.cmq({"queue", "set", "traced", "--trace", "on"}));
        const auto sent = spare.ask("SendMessage", {{"queueName", "traced"}, {"msgBody", "x"}});

        auto names = spare.check_amazon(
            "raw delivery passes on|released messages become|the sources of a dead letter|"
            "must be json and name an existing|cannot close a cycle|subscribed before it exists");

        support::Process sender(spare.script("tcp_nodes.py", {"0", "order"}));
        REQUIRE(sender.read_line() == "sending");
        for (const auto* name : {"q", "traced", "list-b", "list-d", "plain", "seventh"})
            names.insert(names.end(), {"--queue", name});
        spare.split(1, names);
        sender.type("\n");
        REQUIRE(sender.read_line() == "sending");
        const auto ordered = sender.finish();
        CHECK_MESSAGE(ordered.status == 0, ordered.out << ordered.err);

        check_lists(spare);
        check_trace(spare, sent.at("msgId").get<std::string>());
        spare.check_script("ranges.py");  // Its dead-letter queues lie in shard 2.
        spare.check_crossing_amazon();
    }
}
