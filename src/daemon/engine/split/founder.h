// engine/split/founder.h: a node's part in starting a new shard by splitting a parent shard.
//
// The node copies the parent's log. When told that the split is finished, it continues ("forks")
// that copy as the new shard's log, and tells the other voters. Merely applying or replaying the
// split never forks a log. Once the new shard is in sync, each shard deletes the other's data.
//
// If the parent loses its majority and is repaired, only its new leader can order the fork.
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
    /// Starts a new shard with the voters in `order`, if this node's log is empty. An `order`
    /// without voters means that a split has finished: the new shard then takes over this node's
    /// log, if that ends with the split. An order from an outdated epoch of the parent is ignored.
    void found(const ForkOrder& order);

    /// Records that a shard was rebuilt after losing its majority. If this node is copying that
    /// shard for a split, it ignores the former leaders from now on, so they cannot finish it.
    void hear_of_repair(ShardLabel repaired);
    /// Returns false while the node has started or refused a new shard, but not yet synced that.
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
    Steady tell_at_{};  // when to ask the other initial voters again to start the new shard
};

}  // namespace cmq::engine
