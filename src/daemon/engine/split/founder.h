// engine/split/founder.h: a node's part in starting a new shard. The node forks its copy of the
// parent's log when it learns that the split is finished, and tells the other initial voters.
//
//     incoming ──ForkOrder──► forked ──a leader, all in sync──► trimmed: the parent may trim, too
//        │                      ▲
//        └─► fenced ────────────┘ only by order of the repaired parent
//
// Only a ForkOrder forks a log; applying or replaying a split never does.
#pragma once

#include <optional>

#include "engine/core/consensus.h"
#include "engine/core/fork.h"

namespace cmq::engine {

/// Starts a new shard's log on one of its initial voters, by forking the parent shard's log.
class Founder {
public:
    Founder(GroupContext& group, Consensus& consensus) : group_(group), consensus_(consensus) {}

    void answer(raft::NodeId from, const ForkOrder& order, const BulkReply& reply);
    /// Starts a shard that has no parent, if this node's log is empty. An order without voters
    /// instead reports a finished split: it forks a log that ends with that split, unless the log
    /// predates a repair of the parent.
    void found(const ForkOrder& order);

    /// Records that a shard was repaired, and fences this node if it copies an older epoch of that
    /// shard. The repaired shard must get a final answer on whether this node has forked from it.
    void hear_of_repair(ShardLabel repaired);
    /// Returns whether this node's fork or fence, if it has one, is durable on disk.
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
    Steady tell_at_{};  // when to send the ForkOrder to the other initial voters again
};

}  // namespace cmq::engine
