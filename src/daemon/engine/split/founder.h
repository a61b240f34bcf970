// engine/split/founder.h: a node's part in starting a new shard. Once the split is finished, the
// node continues ("forks") its copy of the parent's log as the new log, and tells the other voters.
//
//     copying  ──ForkOrder──► forked ──a leader, all in sync──► both shards delete unowned data
//        │                      ▲
//        └─► fenced ────────────┘ only by order of the repaired parent
//
// Only a ForkOrder forks a log; applying or replaying a split never does.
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
    /// Starts a new shard from nothing, if this node's log is empty. An `order` without voters
    /// instead reports a finished split: the new shard then continues this node's log, if that ends
    /// with the split and is not from before a repair of the split shard.
    void found(const ForkOrder& order);

    /// Records a shard's repair. If this node was copying that shard for a split, it stops obeying
    /// leaders from before the repair, so that its answer on whether the new shard began is final.
    void hear_of_repair(ShardLabel repaired);
    /// Returns whether the node's decision to start or refuse a new shard, if any, is on disk.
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
