// What a queue keeps when it moves to a new shard, with six real nodes.
#include <doctest/doctest.h>

#include <array>

#include "tests/support/shards.h"

namespace {

using namespace cmq;
using namespace std::chrono_literals;

/// An answer that it gave up on would hide messages for the queue's whole visibility timeout.
client::Options patient_options(const chaos::Nodes& nodes) {
    auto options = nodes.broker();
    options.answer_time = options.patience = 1min;
    return options;
}

/// Receives until it has `expected` messages. Returns their bodies, in order.
std::vector<std::string> drained(const chaos::Nodes& nodes, const std::string& queue,
                                 std::size_t expected) {
    auto consumer = client::Client::open(patient_options(nodes));
    REQUIRE(consumer);
    std::vector<std::string> bodies;
    nodes.await("the messages of " + queue, [&] {
        for (const auto& message :
             consumer->receive(queue, {16, 1s}).value_or(std::vector<client::Message>{}))
            bodies.push_back(message.body);
        return bodies.size() >= expected;
    });
    return bodies;
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO(
        "a queue keeps its messages and leases through a split, and lives without the parent") {
        support::Shards cluster(6);
        auto& nodes = cluster.nodes();
        auto user = client::Client::open(patient_options(nodes));
        REQUIRE(user);
        const std::vector<std::string> bodies{"one", "two", "three"};
        for (const auto* queue : {"leaves", "stays"}) {
            support::good(cluster.cmq({"queue", "create", queue, "--visibility-timeout", "1h"}));
            REQUIRE(user->send(queue, bodies));
        }
        const auto leased = user->receive("leaves", {1, 5s});
        REQUIRE(leased);

        const auto child = cluster.split({"1", "--queue", "leaves"});
        const std::vector<chaos::Number> parents{0, 1, 2}, founders{3, 4, 5};
        nodes.await("founders in the new shard",
                    [&] { return cluster.nodes_of(child) == founders; });
        const std::array handles{leased->at(0).handle};
        const auto refused = user->delete_messages("leaves", handles);
        REQUIRE(refused);
        CHECK(refused->empty());
        CHECK(drained(nodes, "stays", 3) == bodies);

        // The founders read their shard from their own logs.
        for (const auto node : founders) nodes.kill(node);
        for (const auto node : founders) nodes.start(node);
        cluster.await_settled();
        for (const auto node : parents) nodes.kill(node);
        CHECK(drained(nodes, "leaves", 2) == std::vector<std::string>{"two", "three"});
    }
}
