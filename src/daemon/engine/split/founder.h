// engine/split/founder.h: a node's part in founding a shard. It forks its log when it is told that
// the split is finished, and passes that on to the other founders.
//
//     incoming ──ForkOrder──► forked ──a leader, all in sync──► trimmed: the parent may trim, too
//        │                      ▲
//        └─► fenced ────────────┘ only by order of the repaired parent
//
// Nothing else forks a log: neither applying nor replaying a split does.
#pragma once

#include <optional>

#include "engine/core/consensus.h"
#include "engine/core/fork.h"

namespace cmq::engine {

class Founder {
public:
    Founder(GroupContext& group, Consensus& consensus) : group_(group), consensus_(consensus) {}

    void answer(raft::NodeId from, const ForkOrder& order, const BulkReply& reply);
    /// Begins a shard without a parent, if the log is empty. An order without voters says that the
    /// split of its shard was finished: it forks a log that ends with that split, unless it is
    /// from before a repair of the parent.
    void found(const ForkOrder& order);

    /// A shard was repaired, and must learn for good whether this node has forked from it.
    void hear_of_repair(ShardLabel repaired);
    /// Whether what follows from that is on disk.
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
    Steady tell_at_{};  // the other founders
};

}  // namespace cmq::engine
