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

/// Tells an initial voter to start a new shard's log: after a finished split, or from an empty log.
/// It is sent like a snapshot chunk, outside the Raft messages.
struct ForkOrder {
    ShardId shard{};
    std::vector<raft::NodeId> voters{};
    ShardEpoch parent_epoch{};
    raft::Index index{};  // the entry that began the split, and must be the log's last; 0: none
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

/// Returns the last log index that a shard being split may send to the new shard's nodes, in
/// entries or snapshots: `applied`, but nothing after the start of an undecided or finished split.
raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split);

/// The shard and its epoch (repair count) that tag each Raft message, from the sender's latest
/// configuration. The shard is 0 if the sender is not in that configuration, or sends no tag.
struct ShardLabel {
    ShardId shard{};
    ShardEpoch epoch{};
    friend bool operator==(const ShardLabel&, const ShardLabel&) = default;
};

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node);

/// Returns whether a node with shard label `own` accepts a Raft message from `sender`. It accepts
/// unlabelled replies, and any message from a sender whose requests it accepts (takes_orders_from).
bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message);
/// Returns whether a node with shard label `own` accepts Raft requests from `sender`. A node in no
/// shard accepts all, as only one shard ever recruits it. Otherwise the labels must be equal; an
/// unlabelled sender counts as the first shard before any repair.
bool takes_orders_from(ShardLabel own, ShardLabel sender);

/// The status of a shard's replica, which the engine reports to its node (cluster::LocalShard).
struct ShardNews {
    ShardLabel label{};
    raft::NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    /// The node registry in the replica's state. Null until the cluster has nodes for more shards,
    /// and until a repaired first shard has recovered.
    std::shared_ptr<const broker::DirectoryCopy> directory{};
    std::vector<broker::OutboxView> outboxes{};  // leader only: busy buffers for other shards
};

}  // namespace cmq::engine
