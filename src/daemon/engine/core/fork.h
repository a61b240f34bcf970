// engine/core/fork.h: how a new shard's log begins, and whose messages a node listens to. Pure.
//
// Each founder appends the same two entries in one commit: one with broker::BecomeShard, and a
// configuration with the shard and its voters. In this order, no voter can lack the command. A
// shard without a parent does the same on an empty log.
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
    /// The new shard has trimmed: it had a leader, and all of its replicas were in sync.
    bool is_settled = false;
};

inline raft::Configuration first_configuration(const ForkOrder& order) {
    return {order.voters, {}, {}, order.shard, {}};
}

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

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node);

/// A node without a label listens to all, as only one shard ever borrows it. Others listen to their
/// own label, and to replies without one. A request without one is of the first shard and epoch.
bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message);
/// The same for any request.
bool takes_orders_from(ShardLabel own, ShardLabel sender);

/// What an engine tells its node about its shard (cluster::LocalShard).
struct ShardNews {
    ShardLabel label{};
    raft::NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    /// As the state has it. Null while the cluster has no spares, and until a repaired first shard
    /// has recovered.
    std::shared_ptr<const broker::DirectoryCopy> directory{};
    std::vector<broker::OutboxView> outboxes{};  // ShardView::busy_outboxes, while it leads
};

}  // namespace cmq::engine
