// Which replicas the leader reports, given the digests that they sent.

#include "engine/members/digests.h"

#include <doctest/doctest.h>

namespace cmq::engine {
namespace {

broker::Digest digest(std::uint64_t index, std::uint64_t counters) {
    return {LogIndex{index}, 1, 2, counters};
}

/// Node 1 leads. Returns the index that was compared, and the nodes that differ: "7: 2 3".
std::string verdict(const std::vector<std::vector<broker::Digest>>& nodes,
                    const std::set<raft::NodeId>& suspects = {}) {
    DigestsByNode digests;
    for (const auto& its : nodes) digests.emplace(raft::NodeId{digests.size() + 1}, its);
    const auto comparison = compare_digests(digests, raft::NodeId{1}, suspects);
    if (!comparison) return "none";
    auto text = std::to_string(comparison->reference.index.value) + ':';
    for (const auto& [node, its] : comparison->nodes)
        if (its != comparison->reference) text += ' ' + std::to_string(node.value);
    return text;
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("digests are compared only at the same log position") {
        CHECK(verdict({{digest(7, 1)}, {digest(6, 2)}, {}}) == "none");
        CHECK(verdict({{}, {digest(6, 2)}, {digest(6, 3)}}) == "none");
        CHECK(verdict({{digest(5, 1), digest(7, 2)}, {digest(5, 1), digest(7, 2)}}) == "7:");
        CHECK(verdict({{digest(5, 1), digest(7, 2)},
                       {digest(5, 1), digest(7, 2)},
                       {digest(5, 9), digest(6, 9)}}) == "5: 3");
    }

    SCENARIO("the minority differs, even if it leads") {
        CHECK(verdict({{digest(7, 1)}, {digest(7, 2)}, {digest(7, 1)}}) == "7: 2");
        CHECK(verdict({{digest(7, 2)}, {digest(7, 1)}, {digest(7, 1)}}) == "7: 1");
    }

    SCENARIO("without a majority the leader is right, unless it was found to differ before") {
        CHECK(verdict({{digest(7, 1)}, {digest(7, 2)}, {digest(7, 3)}}) == "7: 2 3");
        CHECK(verdict({{digest(7, 1)}, {digest(7, 2)}}, {raft::NodeId{1}}) == "7: 1");
    }
}

}  // namespace cmq::engine
