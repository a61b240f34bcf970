// engine/members/digests.h: notices replicas whose state differs from the others'
// (broker/digest.h).
//
// Every node takes a digest after the first entry of each `digest_interval` of state time, so all
// choose the same log positions without a word about it. A node also takes one when it is asked,
// which covers an idle cluster. The leader collects the latest digests and compares those of one
// position. Nothing is written to the log, and a difference is only reported.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/core/consensus.h"

namespace cmq::engine {

inline constexpr std::chrono::seconds digest_interval{5};

using DigestsByNode = std::map<raft::NodeId, std::vector<broker::Digest>>;

struct DigestComparison {
    broker::Digest reference;                      // what the nodes should have
    std::map<raft::NodeId, broker::Digest> nodes;  // what they have at that index
};

/// Returns the digests at the latest of the leader's indexes that most nodes have; nothing if no
/// other node has any of them. The most frequent digest is the reference. A tie goes to nodes that
/// are not among `suspects`, and then to the leader, whose state is what clients have seen.
std::optional<DigestComparison> compare_digests(const DigestsByNode& digests, raft::NodeId leader,
                                                const std::set<raft::NodeId>& suspects);

class Digests {
public:
    Digests(GroupContext& group, const Consensus& consensus);

    void entry_applied();
    /// Returns this node's latest digests, the last of them for its present state.
    std::vector<broker::Digest> latest();

    /// Lets a leader begin a comparison if one is due.
    void advance();
    void lose_lead();
    broker::DigestMatch match_of(raft::NodeId node) const;

private:
    void take_digest();
    void ask(raft::NodeId node);
    void conclude();
    void forget_former_members();

    GroupContext& group_;
    const Consensus& consensus_;
    std::vector<broker::Digest> own_;  // by rising index
    std::int64_t period_;              // the state's clock, counted in intervals
    Steady take_again_;

    // Only while this node leads.
    Steady compare_at_;
    std::set<raft::NodeId> awaited_;  // their answers are outstanding
    DigestsByNode answers_;
    std::set<raft::NodeId> compared_, differing_;
};

}  // namespace cmq::engine
