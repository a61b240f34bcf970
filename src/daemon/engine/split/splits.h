// engine/split/splits.h: a leader's part in splitting its shard. It copies data to the new shard's
// nodes, does what splitter.h decides, and refuses requests for the queues and topics being moved.
#pragma once

#include <optional>

#include "engine/serve/commands.h"
#include "engine/split/splitter.h"

namespace cmq::engine {

/// How long requests for a queue or topic stay refused after its move to a new shard is cancelled.
/// Commands pipelined behind a refused one are thus refused too, and cannot overtake its retry.
inline constexpr std::chrono::milliseconds thaw_delay{100};

/// Runs on a shard's leader, and carries out the steps that split the shard in two.
class Splits {
public:
    Splits(GroupContext& group, Consensus& consensus, Commands& commands)
        : group_(group), consensus_(consensus), commands_(commands) {
        entry_applied();  // Picks up a split that was in progress in the state loaded from disk.
    }

    /// Refuses a request whose queue or topic is moving to a new shard. To keep requests in order,
    /// refusals continue for `thaw_delay` after a move is cancelled.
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
    bool is_frozen_ = false;   // the applied log has a split that is not yet finished or cancelled
    broker::Owners thawed_{};  // the queues and topics that the last cancelled split was to move
    Steady thawed_until_{};
};

}  // namespace cmq::engine
