// A damaged node of a cluster is repaired: what it lacks then comes from the others.

#include <doctest/doctest.h>

#include <algorithm>

#include "tests/simulation/cluster.h"
#include "tests/simulation/damage.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

/// Files of the log that are not written any more, the newest first.
std::vector<store::Files::Path> old_files(const support::Disk& disk) {
    std::vector<store::Files::Path> bodies, segments;
    for (const auto& path : disk.paths()) {
        if (path.extension() == ".body") bodies.push_back(path);
        if (path.extension() == ".seg-wal") segments.push_back(path);
    }
    const auto number = [](const auto& path) { return std::stoull(path.stem().string()); };
    std::ranges::sort(segments, std::greater<>(), number);
    if (!segments.empty()) segments.erase(segments.begin());
    segments.insert(segments.end(), bodies.begin(), bodies.end());
    return segments;
}

void damage_all_over(support::Disk& disk, const store::Files::Path& path) {
    for (std::uint64_t at = 5'000; at + 512 < disk.size_of(path); at += 20'000)
        for (std::uint64_t byte = at; byte < at + 512; ++byte) disk.flip_bit(path, byte, 3);
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("what a follower's old files have lost comes from the other nodes") {
        // Whether the damage hits a message that is still needed depends on the seed.
        bool lacked = false;
        for (std::uint64_t seed = 1; seed <= 8 && !lacked; ++seed) {
            CAPTURE(seed);
            Cluster cluster(seed, {.nodes = 3, .troubles = false});
            REQUIRE(cluster.grow());
            const std::size_t follower = cluster.leader_number() == 1 ? 2 : 1;
            auto& disk = cluster.disk(follower);
            REQUIRE(cluster.live_until(10min, [&] { return !old_files(disk).empty(); }));
            const auto flushes = [&] { return cluster.machine(follower).figures().flushes; };
            const auto before = flushes();  // what was being written may be older than those files
            REQUIRE(cluster.live_until(10min, [&] { return flushes() > before + 1; }));
            cluster.kill(follower);
            for (const auto& path : old_files(disk)) damage_all_over(disk, path);
            REQUIRE(damage_on(disk));
            const auto number = static_cast<std::uint64_t>(follower);
            const auto plan = repair(disk, {broker::node_id(number, 1).value});
            REQUIRE_MESSAGE(plan, plan.error().message);
            lacked = plan->bodies_lack != raft::Index{};
            CHECK(plan->given_up.empty());
            cluster.start(follower);
            CHECK(cluster.live_until(5min, [&] {
                return cluster.is_up(follower) &&
                       cluster.machine(follower).figures().bodies_lack == raft::Index{};
            }));
            const auto problem = cluster.finish();
            CHECK_MESSAGE(!problem, problem.value_or(""));
        }
        CHECK(lacked);
    }

    SCENARIO("a node of a cluster that may have forgotten a vote is not repaired") {
        Cluster cluster(2, {.nodes = 3, .troubles = false});
        REQUIRE(cluster.grow());
        cluster.live(5s);
        const std::size_t follower = cluster.leader_number() == 1 ? 2 : 1;
        cluster.kill(follower);
        auto& disk = cluster.disk(follower);
        disk.flip_bit("data/log/1.seg-wal", 10'000, 1);
        const auto before = disk.content_of("data/log/1.seg-wal");
        const auto plan = repair(disk);
        REQUIRE_FALSE(plan);
        CHECK(plan.error().code == Code::unavailable);
        CHECK(plan.error().message.find("cmq cluster replace") != std::string::npos);
        CHECK(disk.content_of("data/log/1.seg-wal") == before);
    }
}
