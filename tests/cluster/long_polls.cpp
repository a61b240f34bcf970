// Real processes: receives that wait on every node while the leader changes.

#include <doctest/doctest.h>

#include <algorithm>
#include <future>
#include <map>
#include <regex>
#include <thread>

#include "client/connection.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"

using namespace cmq;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t polls_a_node = 50;

/// What one receive of one client of one node came to: a body, "no message", or an error.
struct Ended {
    std::string what;
    std::chrono::steady_clock::time_point at;
};

/// Asks one node once: the client neither looks for a leader nor tries again.
Ended receive(client::Options node, std::chrono::seconds wait) {
    node.patience = 0ms;
    node.connect_time = node.answer_time = 60s;  // all handshakes come at once
    auto client = client::Client::open(std::move(node));
    const auto got = client ? client->receive("orders", {.count = 1, .wait = wait})
                            : tl::unexpected(client.error());
    const auto now = std::chrono::steady_clock::now();
    if (got) return {got->front().body, now};
    return {got.error().code == Code::empty ? "no message" : got.error().message, now};
}

struct Waiting {
    explicit Waiting(chaos::Nodes& its_nodes) : nodes(its_nodes) {
        const auto endpoints = client::parse_endpoints(nodes.plain_broker().endpoints);
        REQUIRE(endpoints);
        for (const auto& endpoint : *endpoints) {
            auto page = client::Connection::open(endpoint, {});
            REQUIRE(page);
            pages.push_back(*std::move(page));
        }
    }

    void begin(chaos::Number node, std::size_t count, std::chrono::seconds wait) {
        for (std::size_t at = 0; at < count; ++at)
            polls[node].push_back(
                std::async(std::launch::async, receive, nodes.broker({node}), wait));
    }

    /// Until so many are parked at the leader. None of them may end before.
    void await_parked(std::size_t count) {
        static const std::regex figure(R"(\ncmq_parked_polls(?:\{[^}]*\})? (\d+))");
        support::await(std::to_string(count) + " parked polls", [&] {
            std::size_t parked = 0;
            for (auto& [node, waiting] : polls)
                for (auto& poll : waiting)
                    if (poll.wait_for(0s) == std::future_status::ready)
                        FAIL("a receive has ended early with: " << poll.get().what);
            for (auto& page : pages) {
                const auto text = page.get("/metrics", {10s});
                std::smatch found;
                if (text && std::regex_search(text->body, found, figure))
                    parked += std::stoul(found[1]);
            }
            return parked >= count;
        });
    }

    /// In the order of their ends.
    std::vector<Ended> end(chaos::Number node) {
        std::vector<Ended> all;
        for (auto& poll : polls[node]) all.push_back(poll.get());
        polls.erase(node);
        std::ranges::sort(all, {}, &Ended::at);
        return all;
    }

    chaos::Nodes& nodes;
    std::vector<client::Connection> pages;
    std::map<chaos::Number, std::vector<std::future<Ended>>> polls;
};

/// Each of the polls on `survivors` gets one of the messages that are sent now, and none is left.
void each_gets_a_message(Waiting& waiting, const std::vector<chaos::Number>& survivors) {
    auto client = client::Client::open(waiting.nodes.broker(survivors));
    REQUIRE(client);
    std::vector<std::string> sent, received;
    for (std::size_t at = 0; at < survivors.size() * polls_a_node; ++at)
        sent.push_back(std::to_string(100 + at));
    for (const auto& body : sent) REQUIRE(client->send("orders", std::vector{body}));
    for (const auto node : survivors)
        for (const auto& poll : waiting.end(node)) received.push_back(poll.what);
    std::ranges::sort(received);
    CHECK(received == sent);
}

/// The leader dies when most of their time is over: they end before one that began afterwards.
void none_waits_anew(Waiting& waiting) {
    const auto leader = waiting.nodes.await_leader();
    const std::vector<chaos::Number> survivors{waiting.nodes.other(leader),
                                               waiting.nodes.other(leader, 2)};
    for (const auto node : survivors) waiting.begin(node, 5, 3s);
    std::this_thread::sleep_for(2s);
    waiting.nodes.kill(leader);
    (void)waiting.nodes.await_leader();
    auto later =
        std::async(std::launch::async, receive, waiting.nodes.broker({survivors.front()}), 2s);
    std::vector<Ended> all;
    for (const auto node : survivors)
        for (auto& poll : waiting.end(node)) all.push_back(std::move(poll));
    for (const auto& poll : all) CHECK(poll.what == "no message");
    CHECK(std::ranges::max(all, {}, &Ended::at).at < later.get().at);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("receives that wait on any node outlive the leader, however it goes") {
        chaos::Nodes nodes;
        auto any = client::Client::open(nodes.broker());
        REQUIRE(any);
        broker::AttributeChanges attributes;
        attributes.visibility_timeout = 3600;  // nothing is deleted, and nothing may come back
        REQUIRE(any->create_queue("orders", attributes));
        Waiting waiting(nodes);
        const auto park = [&] {
            const auto leader = nodes.await_leader();
            for (chaos::Number node = 0; node < nodes.count(); ++node)
                waiting.begin(node, polls_a_node, 30s);
            waiting.await_parked(nodes.count() * polls_a_node);
            return leader;
        };
        {
            const auto leader = park();
            REQUIRE(any->admin().transfer_lead(nodes.id(nodes.other(leader))));
            each_gets_a_message(waiting, {0, 1, 2});
        }
        for (const bool planned : {false, true}) {
            const auto leader = park();
            planned ? nodes.stop(leader) : nodes.kill(leader);
            each_gets_a_message(waiting, {nodes.other(leader), nodes.other(leader, 2)});
            const auto own = waiting.end(leader);
            if (planned)
                for (const auto& poll : own) CHECK(poll.what == "no message");
            nodes.start(leader);
            nodes.await_in_sync();
        }
        // Nodes tell each other how long a receive has waited once all know how.
        support::await("format 2", [&] {
            return nodes.status().value_or(client::ClusterDetails{}).format_version >= 2;
        });
        none_waits_anew(waiting);
    }

    SCENARIO("a node that stops does not call a queue empty because the leader is silent") {
        chaos::Nodes nodes;
        auto any = client::Client::open(nodes.broker());
        REQUIRE(any);
        REQUIRE(any->create_queue("orders", {}));
        Waiting waiting(nodes);
        const auto leader = nodes.await_leader();
        const auto stops = nodes.other(leader);
        waiting.begin(stops, 1, 30s);
        waiting.await_parked(1);
        nodes.pause(nodes.other(leader, 2));
        nodes.pause(leader);
        nodes.stop(stops);
        CHECK(waiting.end(stops).front().what != "no message");
    }
}
