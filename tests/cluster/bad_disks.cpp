// Real processes: the leader's disk hangs, or is much slower than the others.

#include <doctest/doctest.h>

#include <array>

#include "tests/chaos/nodes.h"
#include "tests/support/bad_disk.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

/// Three nodes, each with a disk that may go bad, and a queue.
struct BadDisks {
    explicit BadDisks(const std::string& copies) : nodes(places(copies)) {
        REQUIRE(nodes.cmq({"queue", "create", "orders"}).status == 0);
        nodes.await_in_sync();
    }

    std::vector<cmq::chaos::Place> places(const std::string& copies) const {
        std::vector<cmq::chaos::Place> all(disks.size());
        for (std::size_t node = 0; node < all.size(); ++node) {
            all[node].environment = disks[node].environment();
            all[node].options = {"--copies", copies};
        }
        return all;
    }

    void send() {
        const auto outcome = nodes.cmq({"send", "orders", "message " + std::to_string(++sent)});
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    }

    /// Whoever led when its disk went bad does so no more, and others have every message.
    void lead_moves_from(cmq::chaos::Number bad) {
        for (int sends = 0; sends < 10; ++sends) send();
        for (int tries = 0; nodes.await_leader() == bad; ++tries) {
            REQUIRE(tries < 200);
            send();
        }
        for (int sends = 0; sends < 10; ++sends) send();
        disks[bad].heal();
        nodes.await_in_sync();
        CHECK(nodes.await_leader() != bad);
        const auto all = nodes.cmq({"receive", "orders", "--drain"});
        CHECK(std::ranges::count(all.out, '\n') == sent);
    }

    std::array<BadDisk, 3> disks;
    cmq::chaos::Nodes nodes;
    int sent = 0;
};

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a leader whose disk hangs hands over leadership, and no send waits for its disk") {
        for (const auto* copies : {"in-sync", "majority"}) {
            BadDisks cluster(copies);
            const auto leader = cluster.nodes.await_leader();
            cluster.disks[leader].hang();
            cluster.lead_moves_from(leader);
        }
    }

    SCENARIO("a leader whose disk is much slower than the others hands over leadership") {
        BadDisks cluster("in-sync");
        const auto leader = cluster.nodes.await_leader();
        cluster.disks[leader].slow(400ms);
        cluster.lead_moves_from(leader);
    }
}
