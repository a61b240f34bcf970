// Real processes: `cmq tail` through a follower, beside a consumer, while the leader changes.

#include <doctest/doctest.h>

#include "tests/chaos/nodes.h"

using namespace cmq;

TEST_SUITE("cluster") {
    SCENARIO("a watch works through a follower, survives a failover, and reports a gap") {
        chaos::Nodes nodes;
        const auto leader = nodes.await_leader();
        const auto follower = nodes.other(leader);
        const auto user = nodes.at(follower);
        auto client = client::Client::open(nodes.broker({follower}));
        REQUIRE(client);
        const auto send = [&](const std::string& queue, const std::string& body) {
            REQUIRE(client->send(queue, std::vector{body}));
        };
        const auto drain = [&](const std::string& queue) {
            REQUIRE(user.cmq({"receive", queue, "--drain"}).status == 0);
        };
        for (const auto* queue : {"whole", "gapped"}) {
            REQUIRE(client->create_queue(queue, {}));  // without rewind
            send(queue, "first");
        }
        nodes.await("the follower forwards watches",
                    [&] { return bool(client->watch("whole", {})); });
        support::Process whole({support::cmq_binary(), "tail", "whole"}, user.options());
        support::Process gapped({support::cmq_binary(), "tail", "gapped"}, user.options());
        for (auto* tail : {&whole, &gapped}) {
            REQUIRE(tail->read_line() == "first");
            tail->signal(SIGSTOP);
        }
        for (const auto* queue : {"whole", "gapped"}) {
            send(queue, "consumed");
            drain(queue);
        }
        whole.signal(SIGCONT);
        CHECK(whole.read_line() == "consumed");

        nodes.kill(leader);
        (void)nodes.await_leader();
        send("whole", "later");
        CHECK(whole.read_line() == "later");
        gapped.signal(SIGCONT);
        const auto failed = gapped.finish();
        CHECK(failed.status == 12);
        CHECK_MESSAGE(failed.err.find("the leader changed") != std::string::npos, failed.err);
    }
}
