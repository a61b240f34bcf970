// Real processes: a node comes back to a cluster that changed while it was away.

#include <doctest/doctest.h>

#include <thread>

#include "tests/chaos/nodes.h"
#include "tests/support/await.h"

using namespace cmq::support;
using cmq::chaos::Nodes;
using cmq::chaos::Number;
using namespace std::chrono_literals;

namespace {

/// Asked again: it may have no vote yet.
void lead(const Nodes& nodes, Number node) {
    auto client = cmq::client::Client::open(nodes.broker());
    REQUIRE(client);
    await("the new node leads", [&] {
        (void)client->admin().transfer_lead(nodes.id(node));
        return nodes.leader() == node;
    });
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a node that was away follows a leader that joined meanwhile") {
        Nodes nodes(cmq::chaos::steady_places());
        nodes.stop(1);
        const auto late = nodes.add(cmq::chaos::steady_place());
        lead(nodes, late);
        nodes.start(1);
        nodes.await_in_sync();
        const auto log = read_file(nodes.directory() / "node1.log");
        CHECK_MESSAGE(log.find("peer_refused") == std::string::npos, log);
    }
}
