// engine/split/splits.h: a leader's part in the split of its shard. It feeds the incoming nodes,
// carries out what the Splitter says, and keeps requests for frozen names out of the log.
#pragma once

#include <optional>

#include "engine/serve/commands.h"
#include "engine/split/splitter.h"

namespace cmq::engine {

/// For how long names are still refused after they thawed. A connection whose command was refused
/// has stopped sending by then, so no later command passes that one (cluster/route/lanes.h).
inline constexpr std::chrono::milliseconds thaw_delay{100};

class Splits {
public:
    Splits(GroupContext& group, Consensus& consensus, Commands& commands)
        : group_(group), consensus_(consensus), commands_(commands) {
        entry_applied();  // the checkpoint may have a frozen split
    }

    /// Returns the refusal of a command or receive whose name is frozen, or has just thawed.
    std::optional<broker::Refusal> objection_to(const Request& request) const;

    void entry_applied();
    void advance();
    std::optional<Steady> next_wake() const;
    void lose_lead();

private:
    bool has_work() const;
    void feed();
    SplitSituation situation() const;
    void plant(const SplitSituation& at);

    void make(broker::BeginSplit begin);
    void make(broker::DecideSplit decision);
    void make(const broker::TrimShard& trim);
    void make(const Splitter::Order& order);
    void make(const Splitter::Admit& admit);
    void propose(broker::Action action);

    GroupContext& group_;
    Consensus& consensus_;
    Commands& commands_;
    Splitter splitter_;
    Steady look_at_{};
    bool is_frozen_ = false;   // as of the last entry
    broker::Owners thawed_{};  // the owners that a cancelled split would have led to
    Steady thawed_until_{};
};

}  // namespace cmq::engine
