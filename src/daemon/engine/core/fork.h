// engine/core/fork.h: how a new shard's log begins, and whose Raft messages a node accepts. Pure.
//
// In a split, each initial voter continues ("forks") the old shard's log with two entries in one
// transaction: a broker::BecomeShard command, then a configuration with the new shard's voters. In
// this order, no voter can lack the command. A shard made without a split starts from an empty log.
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
    bool has_forked = false;  // the node has the new shard's first entries on disk
    /// True once the new shard has had all replicas in sync, and deleted the data it does not own.
    bool is_settled = false;
};

inline raft::Configuration first_configuration(const ForkOrder& order) {
    return {order.voters, {}, {}, order.shard, {}};
}

/// Returns the new shard's first entries. They follow `order.index`, in term `order.term` + 1.
std::vector<raft::Entry> fork_entries(const ForkOrder& order);

/// Returns the last log index that a shard being split may send to the new shard's nodes. This is
/// `applied`, capped at the entry that began `split` if that split is in progress or has finished.
raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split);

/// The tag on each Raft message: the sender's shard, and an epoch that rises with each disaster
/// recovery of that shard. The shard is 0 if the sender is not a member of one, or sends no tag.
struct ShardLabel {
    ShardId shard{};
    ShardEpoch epoch{};
    friend bool operator==(const ShardLabel&, const ShardLabel&) = default;
};

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node);

/// Returns whether a node accepts a Raft message, given its own and the sender's shard and epoch.
/// The rule is that of takes_orders_from, except that replies that name no shard always pass.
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
    /// The registry of nodes and shards, as this replica stores it. Null until sharding is enabled,
    /// and on shard 1 until a disaster recovery has ended.
    std::shared_ptr<const broker::DirectoryCopy> directory{};
    std::vector<broker::OutboxView> outboxes{};  // leader only: pending sends to other shards
};

}  // namespace cmq::engine
