// engine/split/splits.h: a leader's part in splitting its shard. It copies data to the new shard's
// nodes, runs the Splitter's steps, and keeps requests for frozen names out of the log.
#pragma once

#include <optional>

#include "engine/serve/commands.h"
#include "engine/split/splitter.h"

namespace cmq::engine {

/// How long names stay refused after a cancelled split unfreezes them. A connection whose command
/// was refused stops sending by then, so no later command overtakes it (cluster/route/lanes.h).
inline constexpr std::chrono::milliseconds thaw_delay{100};

/// Carries out the split of a shard on its leader.
class Splits {
public:
    Splits(GroupContext& group, Consensus& consensus, Commands& commands)
        : group_(group), consensus_(consensus), commands_(commands) {
        entry_applied();  // The checkpoint may contain a split that is still in progress.
    }

    /// Returns the refusal of a command or receive whose name a split freezes or has just unfrozen.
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
    bool is_frozen_ = false;   // a split is undecided as of the last applied entry
    broker::Owners thawed_{};  // the name owners that the last cancelled split would have set
    Steady thawed_until_{};
};

}  // namespace cmq::engine
