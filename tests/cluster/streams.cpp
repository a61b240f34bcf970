// Real processes: clients that keep a connection to one node, when that node fails.

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <set>

#include "client/calls.h"
#include "client/session.h"
#include "tests/chaos/nodes.h"

using namespace cmq;
using Json = nlohmann::json;

namespace {

Json ask(const client::Options& broker, std::string_view action,
         const auth::Parameters& parameters = client::of_queue("orders")) {
    const auto answer = client::Session::open(broker).value()->call(action, parameters);
    REQUIRE_MESSAGE(answer, answer.error().message);
    return Json::parse(*answer);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a TCP route names every node that runs, and each of them knows a queue's policy") {
        chaos::Nodes nodes;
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
