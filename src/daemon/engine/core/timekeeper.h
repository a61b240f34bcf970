// engine/core/timekeeper.h: what time it is, as far as a leader can know, and what the state must
// be told of it (D8).
//
// While a node runs, its steady clock says how much time has passed. A wall clock that steps
// changes only the times that people see. After all nodes were down, nobody knows for how long:
// state time jumps to the wall clocks, so that leases and delays end, and clients wait until the
// state knows the time. Expiry cannot be undone: messages expire by the new time only once it has
// held for ten minutes and a majority of clocks agrees.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <utility>

#include "broker/state.h"
#include "engine/core/stamp.h"

namespace cmq::engine {

/// Our own clock is reported when it is this far off.
inline constexpr std::chrono::milliseconds clock_error_max{500};
/// A wall clock this far from what was expected has stepped; less is made up for by degrees.
inline constexpr std::chrono::seconds clock_step_min{1};
/// How long a new time must hold before messages expire by it.
inline constexpr std::chrono::minutes time_holds{10};

class Timekeeper {
public:
    /// `state` outlives it. `development`: state time stands still while somebody has stopped it.
    Timekeeper(const Clock& clock, raft::NodeId self, const broker::State& state,
               bool development = false);

    /// Returns state time.
    Stamp now() const { return stands_still() ? state_.clock() : stamper_.now(); }
    bool stands_still() const { return development_ && (held_until_ || state_.time().is_still()); }
    void note_hold(const broker::MoveClock& move);  // before `applied`
    std::chrono::milliseconds stopped_for() const;  // 0: the clock runs
    void heard(raft::NodeId node, Stamp wall) { walls_.heard(node, wall); }
    /// A round of heartbeats, which replies repeat: its term and its number.
    using Round = std::pair<std::uint64_t, std::uint64_t>;
    void sent(Round round);
    /// Like `heard`, but allows for the time that a reply to `round` may have been under way.
    void heard_reply(raft::NodeId node, Stamp wall, Round round);
    void applied();  // an entry: the state's clock may have risen

    void lead_gained();
    void lead_lost() { leads_ = false; }
    /// While we lead: starts the time of a new log at the wall clocks. Its first entry must have
    /// that time, or the step to it would count as a jump, which holds up expiry.
    void start_if_new();
    /// While we lead, at `next_look` or later: returns what the state must be told, if anything.
    /// Call `told` when that is answered, whatever the outcome.
    std::optional<broker::SetTime> look(std::span<const raft::NodeId> voters);
    void told();
    /// Logs when our own clock begins or ceases to be off. State time follows the median, not our
    /// clock (D8), but this node checks the requests of its clients by its own clock.
    void say_if_off();
    Steady next_look() const { return next_look_; }
    /// Whether the state knew the time at the last `look`.
    bool is_sure() const { return sure_; }

    /// Our own clock against the median, when it was looked at last. Negative: behind.
    std::chrono::milliseconds own_error() const { return own_error_; }

private:
    std::optional<broker::SetTime> after_step(Stamp now, std::chrono::milliseconds step);
    std::optional<broker::SetTime> confirmation(Stamp now, std::span<const raft::NodeId> voters);
    std::optional<broker::SetTime> tell(broker::SetTime news);
    void be_sure();

    const Clock& clock_;
    const broker::State& state_;
    const bool development_;
    Walls walls_;
    std::map<Round, std::chrono::nanoseconds>
        rounds_;  // the uptime at which some recent ones began
    Round last_round_{};
    Stamper stamper_;
    bool leads_ = false;
    bool continuous_ = false;  // our steady clock has run since the state's clock was right
    bool sure_ = false;
    bool telling_ = false;
    Steady next_look_;
    std::optional<Steady> held_until_;
    bool stood_still_ = false;  // when the last entry was applied
    Steady holds_since_;
    std::chrono::milliseconds own_error_{0};
    bool is_off_ = false;  // our clock is off, and the log says so
};

}  // namespace cmq::engine
