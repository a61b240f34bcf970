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

class Splitter {
public:
    struct Order {
        raft::NodeId to{};
        ForkOrder order{};
    };
    /// The caller chooses the names of a BeginSplit that has none, and gives a DecideSplit the term
    /// and the chain of its entry.
    using Step = std::variant<broker::BeginSplit, broker::DecideSplit, Order, broker::TrimShard>;

    std::optional<Step> next(const SplitSituation& situation);
    std::optional<Steady> next_wake() const;

    void command_ended();  // whatever its outcome
    void heard(raft::NodeId node, ForkProgress progress);

private:
    bool is_proposing_ = false;
    Steady again_{};
    std::optional<Steady> frozen_since_{};
    std::map<raft::NodeId, ForkProgress> progress_{};
};

}  // namespace cmq::engine
