// engine/split/founder.h: a node's part in starting a new shard by splitting a parent shard.
//
// The node copies the parent's log. When told that the split is finished, it continues ("forks")
// that copy as the new shard's log, and tells the other voters. Applying or replaying the split
// never forks a log. Once the new shard is in sync, each shard drops the data it does not own.
//
// If the parent is rebuilt after losing its majority, only its new leader can tell a node to fork.
#pragma once

#include <optional>

#include "engine/core/consensus.h"
#include "engine/core/fork.h"

namespace cmq::engine {

/// Starts a new shard's log on one of its initial voters, from a copy of the split shard's log.
class Founder {
public:
    Founder(GroupContext& group, Consensus& consensus) : group_(group), consensus_(consensus) {}

    void answer(raft::NodeId from, const ForkOrder& order, const BulkReply& reply);
    /// Starts a new shard with the voters in `order`, if this node's log is empty. An `order` with
    /// no voters completes a split: if this node's last log entry is that split, its log becomes
    /// the new shard's log. Such an order is ignored if the old shard has been rebuilt since.
    void found(const ForkOrder& order);

    /// Records that a shard was rebuilt after losing its majority. A node that is copying that
    /// shard for a split then ignores its former leaders, which thus cannot finish the split.
    void hear_of_repair(ShardLabel repaired);
    /// Returns false until this node's decision to start a new shard, or not to, is synced to disk.
    bool is_certain() const;

    void advance();

private:
    Status check_sender(const ForkOrder& order);
    Status check_log(const ForkOrder& order) const;
    void fork(const ForkOrder& order);
    void fence_if_stale();
    raft::Index fork_index() const;
    ForkProgress progress() const;
    std::optional<ForkOrder> own_order() const;
    std::optional<ForkOrder> order_at_end() const;
    void plant();

    GroupContext& group_;
    Consensus& consensus_;
    Steady tell_at_{};  // when to resend the order to start the new shard to its other voters
};

}  // namespace cmq::engine
