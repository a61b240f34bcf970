// engine/core/fork.h: pure functions that start a new shard's log and filter Raft messages.
//
// In a split, each initial voter continues ("forks") the old shard's log with two entries in one
// transaction: a broker::BecomeShard command, then the configuration that makes it a voter. So
// every voter has the command. A shard made without a split starts from an empty log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/shards.h"
#include "raft/messages.h"
#include "raft/types.h"

namespace cmq::engine {

/// Tells an initial voter of a new shard to create that shard's Raft log. After a split, the log
/// continues the old shard's; otherwise it starts empty. Sent outside Raft, like a snapshot chunk.
struct ForkOrder {
    ShardId shard{};
    std::vector<raft::NodeId> voters{};
    ShardEpoch parent_epoch{};
    /// The last entry that the new shard inherits from the old one; 0 if there is no split. The
    /// receiver's copy of the old shard's log must end exactly there.
    raft::Index index{};
    raft::Term term{};
    std::uint64_t chain = 0;
    Stamp stamp{};
    std::string secret{};  // the cluster's secret; set only when starting from an empty log
};

/// A node's answer to the request to start a new shard's log.
struct ForkProgress {
    bool has_forked = false;  // the answering node has begun the new shard's log on disk
    /// True once the new shard's replicas have all caught up and deleted the old shard's queues.
    bool is_settled = false;
};

inline raft::Configuration first_configuration(const ForkOrder& order) {
    return {order.voters, {}, {}, order.shard, {}};
}

/// Returns the new shard's first entries. They follow `order.index`, in term `order.term` + 1.
std::vector<raft::Entry> fork_entries(const ForkOrder& order);

/// Returns the last log index that a shard may send to the nodes that split off from it. Normally
/// that is `applied`, but an undecided or finished `split` caps it at the split's first entry.
raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split);

/// The tag on each Raft message: the sender's shard, and an epoch that rises with each disaster
/// recovery of that shard. The shard is 0 if the sender is not a member of one, or sends no tag.
struct ShardLabel {
    ShardId shard{};
    ShardEpoch epoch{};
    friend bool operator==(const ShardLabel&, const ShardLabel&) = default;
};

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node);

/// Returns whether a node accepts a Raft message. Shard and epoch must match, unless the node has
/// no shard yet. Untagged requests count as the first shard's, epoch 0; untagged replies pass.
bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message);
/// Returns whether a node accepts Raft requests from a sender: both must have the same shard and
/// epoch. A sender that names no shard counts as shard 1, epoch 0. A node that has no shard yet
/// accepts all requests, because only the shard to which it is assigned contacts it.
bool takes_orders_from(ShardLabel own, ShardLabel sender);

/// The status of a shard's replica, which the engine reports to its node (cluster::LocalShard).
struct ShardNews {
    ShardLabel label{};
    raft::NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    /// The registry of nodes and shards, as this replica stores it. Null until sharding is enabled.
    /// Also null while the first shard, which maintains the registry, is itself recovering here.
    std::shared_ptr<const broker::DirectoryCopy> directory{};
    std::vector<broker::OutboxView> outboxes{};  // leader only: pending sends to other shards
};

}  // namespace cmq::engine
