// engine/members/digests.h: detects diverged replicas by comparing state hashes (broker/digest.h).
//
// Every node takes a digest after the first entry of each `digest_interval` of log time, so all
// nodes choose the same log indexes without coordination. A node also takes a digest when asked,
// which covers an idle cluster. The leader collects the latest digests and compares those of one
// index. Nothing is written to the log, and a difference is only reported.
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
    broker::Digest reference;                      // the digest that all nodes should have
    std::map<raft::NodeId, broker::Digest> nodes;  // each node's digest at the compared log index
};

/// Compares state digests at the log index for which the leader and the most nodes have one, the
/// latest if several. Returns nothing if no follower has a digest at an index of the leader's. The
/// most frequent digest counts as correct. A tie goes to nodes that are not `suspects`, and then to
/// the leader, whose state clients have seen.
std::optional<DigestComparison> compare_digests(const DigestsByNode& digests, raft::NodeId leader,
                                                const std::set<raft::NodeId>& suspects);

class Digests {
public:
    Digests(GroupContext& group, const Consensus& consensus);

    void entry_applied();
    /// Returns this replica's recent state hashes; the last one is of its current state.
    std::vector<broker::Digest> latest();

    /// Starts comparing the replicas' state hashes, if this node is the leader and that is due.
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
    std::vector<broker::Digest> own_;  // this node's recent digests, by ascending log index
    std::int64_t period_;  // the last applied entry's timestamp, divided by `digest_interval`
    Steady take_again_;

    // The fields below are used only while this node is the leader.
    Steady compare_at_;
    std::set<raft::NodeId> awaited_;  // the nodes that have yet to send a hash of their state
    DigestsByNode answers_;
    std::set<raft::NodeId> compared_, differing_;
};

}  // namespace cmq::engine
