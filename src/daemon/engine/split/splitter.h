// engine/split/splitter.h: decides a leader's next step in splitting its shard, without any I/O.
// Each step follows from replicated state, so a new leader can continue the split.
//
// The new shard's nodes first copy the log. Then the leader appends an entry that suspends requests
// to the queues being moved. If all those nodes store it within 2 s, the leader commits the split
// and tells them to start the new shard. Otherwise it cancels the attempt, and retries later.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "broker/shards.h"
#include "engine/core/fork.h"

namespace cmq::engine {

/// How long a split may block the queues and topics that it moves before the leader cancels it.
inline constexpr std::chrono::seconds freeze_patience{2};

struct IncomingNode {
    raft::NodeId id{};
    raft::Index match{};
    bool is_heard = false;
    bool is_complete = false;  // the node has copied all message bodies
};

/// The facts from which the Splitter decides the next step of a split.
struct SplitSituation {
    Steady now{};
    ShardLabel own{};
    const broker::ShardLayout* layout = nullptr;  // the cluster's shards and node assignments
    std::optional<broker::SplitRecord> split{};
    std::vector<IncomingNode> incoming{};  // the new shard's nodes, non-voters in the old shard
    raft::Index applied{};
    bool are_replicas_in_sync = false;
    bool is_paused = false;  // true during a backup or a recovery
};

/// Returns the log index that a new shard's node must reach to count as caught up with `applied`.
raft::Index caught_up_at(raft::Index applied);

/// Whether a split of shard `own` is planned or under way.
bool has_split_work(const broker::ShardLayout& layout, ShardId own,
                    const std::optional<broker::SplitRecord>& split);

ForkOrder order_for(const broker::SplitRecord& split, ShardEpoch parent_epoch);

/// Decides the next step of a shard split for the parent shard's leader.
class Splitter {
public:
    struct Order {
        raft::NodeId to{};
        ForkOrder order{};
    };
    /// An action that sets `nodes` as the non-voting members that copy this shard for the split.
    struct Admit {
        std::vector<raft::NodeId> nodes{};
    };
    /// The leader's next action: a command to propose, a message to a node, or a membership change.
    /// The caller completes two commands. If a BeginSplit names no queues or topics to move, it
    /// chooses them. To a DecideSplit it adds the Raft term and log hash at the BeginSplit entry.
    using Step =
        std::variant<broker::BeginSplit, broker::DecideSplit, Order, broker::TrimShard, Admit>;

    /// Returns the split's next action, if any. Call it every few milliseconds. If the action is to
    /// send a message to a node, call it again at once.
    std::optional<Step> next(const SplitSituation& situation);

    void command_ended();  // call it when a proposed command has succeeded or failed
    void heard(raft::NodeId node, ForkProgress progress);

private:
    struct Ordered {
        ForkProgress progress{};
        Steady again{};
        std::chrono::milliseconds pause{0};
    };

    std::optional<Step> prepare(const SplitSituation& at);
    std::optional<Step> decide(const SplitSituation& at, const broker::SplitRecord& split);
    std::optional<Step> conclude(const SplitSituation& at, const broker::SplitRecord& split);
    Step propose(Step command);

    bool is_proposing_ = false;
    Steady again_{};                 // the earliest time for the next attempt to split
    std::chrono::seconds pause_{0};  // the backoff after the last cancelled attempt
    std::optional<Steady> frozen_since_{};
    std::map<raft::NodeId, Ordered> orders_{};
};

}  // namespace cmq::engine
