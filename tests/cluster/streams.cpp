// Real processes: clients that keep a connection to one node, when that node fails.

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <set>

#include "client/calls.h"
#include "client/session.h"
#include "tests/chaos/nodes.h"
#include "tests/support/needs.h"

using namespace cmq;
using Json = nlohmann::json;

namespace {

Json ask(const client::Options& broker, std::string_view action,
         const auth::Parameters& parameters = client::of_queue("orders")) {
    const auto answer = client::Session::open(broker).value()->call(action, parameters);
    REQUIRE_MESSAGE(answer, answer.error().message);
    return Json::parse(*answer);
}

/// Runs a part of tests/api/tcp_nodes.py, whose first connection goes to node 0.
std::vector<std::string> tcp_client(const chaos::Nodes& nodes, const std::string& part) {
    const auto broker = nodes.plain_broker();
    const auto first = broker.endpoints.substr(0, broker.endpoints.find(','));
    return {cmq::support::python(),
            "tests/api/tcp_nodes.py",
            first.substr(first.rfind('/') + 1),
            broker.signer.secret_id,
            broker.signer.secret_key,
            "0",
            part};
}

void make_leader(const chaos::Nodes& nodes, chaos::Number node) {
    nodes.await("the hand-over", [&] {
        return support::run({support::cmq_binary(), "cluster", "transfer", nodes.id(node)},
                            {.environment = nodes.environment()})
                   .status == 0;
    });
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a TCP route names every node that runs, and each of them knows a queue's policy") {
        chaos::Nodes nodes(chaos::steady_places());
        Json route;
        const auto has = [&](std::size_t count) {
            route = ask(nodes.broker({0}), "QueryQueueRoute").at("addr");
            return route.size() == count;
        };
        nodes.await("three addresses", [&] { return has(3); });
        const auto all = route;

        auto wanted = client::of_queue("orders");
        wanted.emplace_back("maxQueryCount", "7");
        REQUIRE(ask(nodes.broker(), "CreateQueue", wanted)["code"] == 0);
        for (const auto& address : all) {
            auto one = nodes.broker();
            one.endpoints = "tcp://" + address.get<std::string>();
            CHECK(ask(one, "GetQueueAttributes")["transactionPolicy"]["maxQueryCount"] == 7);
        }

        nodes.kill(2);
        nodes.await("two addresses", [&] { return has(2); });
        CHECK(route.front() == all.front());
    }

    SCENARIO("the sends of a TCP connection keep their order when the leader changes") {
        chaos::Nodes nodes;
        support::Process sender(tcp_client(nodes, "order"));
        REQUIRE(sender.read_line() == "sending");
        const auto await_sends = [&] {
            sender.type("\n");
            REQUIRE(sender.read_line() == "sending");
        };
        const auto hand_over = [&](chaos::Number to) {
            make_leader(nodes, to);
            await_sends();
        };
        for (const chaos::Number to : {1, 2, 0, 1}) hand_over(to);
        nodes.pause(1);
        await_sends();
        nodes.resume(1);
        hand_over(2);
        nodes.kill(2);
        await_sends();
        const auto outcome = sender.finish();
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO("a node that stops without a leader answers all that a TCP connection has sent") {
        chaos::Nodes nodes;
        support::Process sender(tcp_client(nodes, "stop"));
        REQUIRE(sender.read_line() == "connected");
        nodes.kill(1);
        nodes.kill(2);
        sender.type("\n");
        REQUIRE(sender.read_line() == "sent");
        nodes.stop(0);
        const auto outcome = sender.finish();
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO("a node that stops while its leader hangs answers all that it has forwarded") {
        chaos::Nodes nodes;
        make_leader(nodes, 1);
        support::Process sender(tcp_client(nodes, "hung"));
        REQUIRE(sender.read_line() == "connected");
        nodes.pause(2);
        nodes.pause(1);
        sender.type("\n");
        REQUIRE(sender.read_line() == "sent");
        nodes.stop(0);
        const auto outcome = sender.finish();
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO("a drain whose node hangs goes on at another, and prints no message twice") {
        chaos::Nodes nodes;
        const auto follower = nodes.other(nodes.await_leader());
        support::ProcessOptions options{.environment = nodes.environment()};
        const auto cmq = support::cmq_binary();
        std::string lines;
        for (int line = 0; line < 4'000; ++line) lines += std::to_string(line) + '\n';
        REQUIRE(support::run({cmq, "queue", "create", "orders"}, options).status == 0);
        REQUIRE(support::run({cmq, "send", "orders", "--lines"}, options, lines).status == 0);

        options.environment["CMQ_ENDPOINT"] =
            nodes.broker({follower, nodes.other(follower), nodes.other(follower, 2)}).endpoints;
        support::Process drain({cmq, "receive", "orders", "--drain"}, options);
        std::multiset<std::string> printed;
        for (int line = 0; line < 300; ++line) printed.insert(drain.read_line());
        nodes.pause(follower);
        const auto rest = drain.finish();
        nodes.resume(follower);
        std::istringstream out(rest.out);
        for (std::string line; std::getline(out, line);) printed.insert(line);
        CHECK(std::set(printed.begin(), printed.end()).size() == printed.size());
        // Messages in answers that the node had not passed on stay hidden, and the command says so.
        CHECK_MESSAGE((printed.size() == 4'000 || !rest.err.empty()), rest.status);
        CHECK(printed.size() > 3'000);
    }
}
