// engine/core/fork.h: how a new shard's log begins, and whose messages a node listens to. Pure.
//
// Each founder appends the same two entries in one commit: a configuration with the shard and its
// voters, and a command entry with broker::BecomeShard. A shard without a parent does the same on
// an empty log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/shards.h"
#include "raft/messages.h"
#include "raft/types.h"

namespace cmq::engine {

/// Says that a split is finished, or that an empty shard is to begin. A bulk request.
struct ForkOrder {
    ShardId shard{};
    std::vector<raft::NodeId> voters{};
    ShardEpoch parent_epoch{};
    raft::Index index{};  // of the entry with BeginSplit, which must be the last; 0: an empty log
    raft::Term term{};
    std::uint64_t chain = 0;
    Stamp stamp{};
    std::string secret{};  // of the cluster; only for an empty log
};

/// The answer to a ForkOrder.
struct ForkProgress {
    bool has_forked = false;  // and that is on disk
    /// This node leads the new shard, has committed an entry of its own, and all replicas are in
    /// sync.
    bool is_settled = false;
};

/// The entries after `order.index`. They have the term after `order.term`.
std::vector<raft::Entry> fork_entries(const ForkOrder& order);

/// The last entry that incoming nodes may get, in the log or in a snapshot: the last one applied,
/// but none beyond a split that is frozen or finished.
raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split);

/// Goes with each consensus message. It is that of the sender's latest configuration; shard 0 if
/// the sender is not in that, or says nothing.
struct ShardLabel {
    ShardId shard{};
    ShardEpoch epoch{};
    friend bool operator==(const ShardLabel&, const ShardLabel&) = default;
};

/// A node without a label listens to all, as only one shard ever borrows it. Others listen to their
/// own label, and to replies without one. A request without one is of the first shard and epoch.
bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message);

}  // namespace cmq::engine
