// engine/core/fork.h: how a new shard's log begins, and whose Raft messages a node accepts. Pure.
//
// Each initial voter forks the parent's log by appending two entries in one transaction: first a
// broker::BecomeShard command, then a configuration with the shard and its voters. In this order,
// no voter can lack the command. A shard without a parent appends both entries to an empty log.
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
/// It travels as a bulk request.
struct ForkOrder {
    ShardId shard{};
    std::vector<raft::NodeId> voters{};
    ShardEpoch parent_epoch{};
    raft::Index index{};  // the BeginSplit entry, which must end the node's log; 0: an empty log
    raft::Term term{};
    std::uint64_t chain = 0;
    Stamp stamp{};
    std::string secret{};  // the cluster's secret; set only when starting from an empty log
};

/// The answer to a ForkOrder.
struct ForkProgress {
    bool has_forked = false;  // the node has the new shard's first entries on disk
    /// True once the new shard has had a leader and all replicas in sync, and has been trimmed.
    bool is_settled = false;
};

inline raft::Configuration first_configuration(const ForkOrder& order) {
    return {order.voters, {}, {}, order.shard, {}};
}

/// Returns the new shard's first entries. They follow `order.index`, in term `order.term` + 1.
std::vector<raft::Entry> fork_entries(const ForkOrder& order);

/// Returns the last log index that the nodes of a planned shard may get from its parent, as entries
/// or in a snapshot: `applied`, but nothing beyond a split that is frozen or finished.
raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split);

/// The shard and epoch that tag each Raft message, from the sender's latest configuration. The
/// shard is 0 if the sender is not in that configuration, or sends no label.
struct ShardLabel {
    ShardId shard{};
    ShardEpoch epoch{};
    friend bool operator==(const ShardLabel&, const ShardLabel&) = default;
};

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node);

/// Returns whether a node labelled `own` accepts a Raft message from `sender`. It accepts replies
/// without a label, and whatever takes_orders_from allows.
bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message);
/// Returns whether a node labelled `own` accepts requests from `sender`. An unlabelled node accepts
/// all, as only one shard ever borrows it. Otherwise the labels must be equal; an unlabelled sender
/// counts as the first shard in its first epoch.
bool takes_orders_from(ShardLabel own, ShardLabel sender);

/// The status of a shard's replica, which the engine reports to its node (cluster::LocalShard).
struct ShardNews {
    ShardLabel label{};
    raft::NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    /// The cluster directory in the replica's state. Null while the cluster has no spares, and
    /// until a repaired first shard has recovered.
    std::shared_ptr<const broker::DirectoryCopy> directory{};
    std::vector<broker::OutboxView> outboxes{};  // outboxes that need work; only on a leader
};

}  // namespace cmq::engine
