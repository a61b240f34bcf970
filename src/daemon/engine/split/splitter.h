// engine/split/splitter.h: what a leader does next about a split of its shard. Pure. It remembers
// nothing that a new leader would miss.
//
//     copy ──all keep up──► BeginSplit ──all have it──► DecideSplit ──► ForkOrder ──► TrimShard
//       ▲                       │ 2 s
//       └────── cancelled ◄─────┘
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

inline constexpr std::chrono::seconds freeze_patience{2};

struct IncomingNode {
    raft::NodeId id{};
    raft::Index match{};
    bool is_heard = false;
    bool is_complete = false;  // it has all bodies
};

struct SplitSituation {
    Steady now{};
    ShardLabel own{};
    const broker::ShardLayout* layout = nullptr;  // as adopted
    std::optional<broker::SplitRecord> split{};
    std::vector<IncomingNode> incoming{};  // of the configuration
    raft::Index applied{};
    bool are_replicas_in_sync = false;
    bool is_paused = false;  // for a backup, or until a recovery ends
};

/// A founder that has this entry will soon have all up to `applied`.
raft::Index caught_up_at(raft::Index applied);

/// Whether a split of shard `own` is planned or under way.
bool has_split_work(const broker::ShardLayout& layout, ShardId own,
                    const std::optional<broker::SplitRecord>& split);

ForkOrder order_for(const broker::SplitRecord& split, ShardEpoch parent_epoch);

class Splitter {
public:
    struct Order {
        raft::NodeId to{};
        ForkOrder order{};
    };
    /// These nodes, and no others, are to be incoming.
    struct Admit {
        std::vector<raft::NodeId> nodes{};
    };
    /// The caller chooses the names of a BeginSplit that has none, and gives a DecideSplit the term
    /// and the chain of its entry.
    using Step =
        std::variant<broker::BeginSplit, broker::DecideSplit, Order, broker::TrimShard, Admit>;

    /// Call every few milliseconds, and again at once after an Order.
    std::optional<Step> next(const SplitSituation& situation);

    void command_ended();  // whatever its outcome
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
    Steady again_{};                 // no attempt begins before
    std::chrono::seconds pause_{0};  // after the last one that was cancelled
    std::optional<Steady> frozen_since_{};
    std::map<raft::NodeId, Ordered> orders_{};
};

}  // namespace cmq::engine
