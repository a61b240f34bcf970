// The leader's measurement of its followers, and when it counts one as slow.

#include "engine/core/ack_times.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace cmq::engine::ack_times_test {
namespace {

using namespace std::chrono_literals;
using Delays = std::vector<std::chrono::milliseconds>;

/// Node 1 leads. The followers are numbered from 2, and the first `voters - 1` of them vote.
struct Leader {
    raft::State state;
    AckTimes times{};
    Steady now = Steady{} + 1h;
    std::uint64_t round = 0;

    explicit Leader(std::uint64_t nodes = 3, std::uint64_t voters = 3) : state(raft::Start{}) {
        state.self = NodeId{1};
        state.hard.term = raft::Term{1};
        auto& members = state.configurations.back().second;
        for (std::uint64_t number = 1; number <= nodes; ++number) {
            (number <= voters ? members.voters : members.learners).push_back(NodeId{number});
            if (number > 1) state.leading.peers.emplace_back().id = NodeId{number};
        }
    }

    /// Sends heartbeats, which the followers answer after `network`. With `disks`, it also sends
    /// entries, which take that much longer.
    void run(std::chrono::seconds time, const Delays& network, const Delays& disks = {}) {
        for (const auto end = now + time; now < end; now += 250ms) {
            times.review(state, now);
            ++round;
            for (std::size_t at = 0; at < network.size(); ++at) {
                const NodeId to{at + 2};
                raft::Append append;
                raft::AppendReply reply;
                append.round = reply.round = round;
                reply.accepted = true;
                times.sent(to, append, now);
                append.entries.emplace_back().index = raft::Index{round};
                if (!disks.empty()) times.sent(to, append, now);
                times.heard({to, state.self, state.hard.term, reply}, now + network[at]);
                if (disks.empty()) continue;
                reply.match = raft::Index{round};
                times.heard({to, state.self, state.hard.term, reply},
                            now + network[at] + disks[at]);
            }
        }
        times.review(state, now);
    }

    broker::FollowerTime of(std::uint64_t number) const {
        const auto& all = *times.published();
        const auto found = std::ranges::find(all, NodeId{number}, &broker::FollowerTime::node);
        REQUIRE(found != all.end());
        return *found;
    }
};

std::vector<std::uint64_t> slow_ones(const Delays& network, std::uint64_t voters) {
    Leader leader(network.size() + 1, voters);
    leader.run(5s, network);
    std::vector<std::uint64_t> slow;
    for (const auto& follower : *leader.times.published())
        if (follower.slow_for > 0s) slow.push_back(follower.node.value);
    return slow;
}

}  // namespace

TEST_SUITE("unit/engine") {
    TEST_CASE("a slow follower takes three times as long as a majority, and 10 ms longer") {
        using Numbers = std::vector<std::uint64_t>;
        CHECK(slow_ones({1ms, 11ms}, 3) == Numbers{3});
        CHECK(slow_ones({1ms, 10ms}, 3).empty());
        CHECK(slow_ones({60ms, 20ms}, 3) == Numbers{2});
        CHECK(slow_ones({59ms, 20ms}, 3).empty());
        CHECK(slow_ones({1ms, 1ms, 20ms, 20ms}, 5) == Numbers{4, 5});
        CHECK(slow_ones({1ms, 20ms, 20ms, 20ms}, 5).empty());  // a majority needs one of them
        CHECK(slow_ones({1ms, 1ms, 20ms}, 3) == Numbers{4});   // a standby
        CHECK(slow_ones({20ms, 20ms, 1ms}, 3).empty());
        CHECK(slow_ones({20ms}, 1).empty());
    }

    TEST_CASE("a follower's time includes its disk, and outlasts neither its cause nor the load") {
        Leader leader;
        leader.run(62s, {1ms, 1ms}, {1ms, 30ms});
        CHECK(leader.of(2) == broker::FollowerTime{NodeId{2}, 2'000, 2'000, 0s});
        CHECK(leader.of(3) == broker::FollowerTime{NodeId{3}, 31'000, 2'000, 61s});
        SUBCASE("the disk is repaired") { leader.run(6s, {1ms, 1ms}, {1ms, 0ms}); }
        SUBCASE("the cluster is idle") { leader.run(11s, {1ms, 1ms}); }
        CHECK(leader.of(3).ack_us == 1'000);
        CHECK(leader.of(3).slow_for == 0s);
    }

    TEST_CASE("a short stall neither makes a follower slow nor interrupts its slowness") {
        Leader leader;
        leader.run(30s, {1ms, 20ms});
        leader.run(2s, {200ms, 20ms});
        CHECK(leader.of(2).ack_us == 1'000);
        CHECK(leader.of(3).slow_for == 31s);
    }

    TEST_CASE("times of followers end with silence, removal, the term and the leadership") {
        Leader leader;
        leader.run(5s, {1ms, 20ms});
        std::size_t left = 0;
        SUBCASE("silence") {
            leader.run(11s, {1ms});
            left = 1;
        }
        SUBCASE("removal") {
            leader.state.leading.peers.pop_back();
            left = 1;
        }
        SUBCASE("another term") { leader.state.hard.term = raft::Term{2}; }
        SUBCASE("it no longer leads") { leader.state.leading = {}; }
        leader.times.review(leader.state, leader.now);
        CHECK(leader.times.published()->size() == left);
    }
}

}  // namespace cmq::engine::ack_times_test
