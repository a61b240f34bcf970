#include "engine/core/timekeeper.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace cmq::engine {
namespace {

constexpr std::chrono::seconds time_check_interval{1};
constexpr std::chrono::milliseconds round_sample_interval{50};
constexpr std::size_t round_samples_max = 1'200;  // a minute or more
constexpr auto late_reply = clock_error_max / 2;

}  // namespace

Timekeeper::Timekeeper(const Clock& clock, raft::NodeId self, const broker::State& state,
                       bool development)
    : clock_(clock),
      state_(state),
      development_(development),
      walls_(clock, self),
      stamper_(clock, state.clock()) {}

void Timekeeper::sent(Round round) {
    if (std::exchange(last_round_, round) == round) return;
    const auto uptime = clock_.uptime();
    if (!rounds_.empty() && uptime - rounds_.rbegin()->second < round_sample_interval) return;
    rounds_.emplace(round, uptime);
    if (rounds_.size() > round_samples_max) rounds_.erase(rounds_.begin());
}

/// The peer read its clock after the round began, so that clock now shows between `wall` and `wall`
/// plus the round trip. A late reply counts as the value in that range nearest the cluster's time.
void Timekeeper::heard_reply(raft::NodeId node, Stamp wall, Round round) {
    if (rounds_.empty()) return heard(node, wall);
    auto sample = rounds_.upper_bound(round);
    if (sample != rounds_.begin()) --sample;
    const auto trip =
        std::chrono::floor<std::chrono::milliseconds>(clock_.uptime() - sample->second);
    heard(node,
          trip < late_reply ? wall : std::clamp(state_.time().wall(now()), wall, wall + trip));
}

void Timekeeper::note_hold(const broker::MoveClock& move) {
    if (move.hold) held_until_ = clock_.steady() + std::chrono::milliseconds{*move.hold};
    if (move.still == false) held_until_.reset();
}

/// A follower steers its time to the leader's. Otherwise a clock that is a little fast would be far
/// ahead one day, and leases would end early once its node leads.
void Timekeeper::applied() {
    if (held_until_ && *held_until_ <= clock_.steady()) held_until_.reset();
    const bool stood_still = std::exchange(stood_still_, stands_still());
    if (stood_still || stood_still_) stamper_ = Stamper(clock_, state_.clock());
    if (stood_still && !stood_still_) next_look_ = clock_.steady();  // wall clocks went on
    stamper_.raise(state_.clock());
    if (!leads_) stamper_.steer(state_.clock() - stamper_.now());
    if (continuous_) return;  // from there on our steady clock knows
    const auto then = state_.time().wall(state_.clock());
    continuous_ = std::chrono::abs(clock_.wall() - then) <= clock_step_min;
}

std::chrono::milliseconds Timekeeper::stopped_for() const {
    if (!stands_still()) return {};
    const auto stopped_at = state_.time().wall(state_.clock());
    return walls_.median(stopped_at) - stopped_at;
}

void Timekeeper::lead_gained() {
    leads_ = true;
    sure_ = telling_ = false;
    next_look_ = holds_since_ = clock_.steady();
}

void Timekeeper::told() {
    telling_ = false;
    next_look_ = clock_.steady();
}

void Timekeeper::say_if_off() {
    const bool is_off = leads_ && std::chrono::abs(own_error_) > clock_error_max;
    if (std::exchange(is_off_, is_off) == is_off) return;
    if (is_off)
        log::error("clock_off", {{"milliseconds", own_error_.count()}});
    else
        log::info("clock_right", {});
}

void Timekeeper::start_if_new() {
    if (state_.clock() == Stamp{}) stamper_.raise(walls_.median(stamper_.now()));
}

std::optional<broker::SetTime> Timekeeper::look(std::span<const raft::NodeId> voters) {
    if (held_until_) applied();  // A hold also lapses without an entry.
    next_look_ = clock_.steady() + time_check_interval;
    if (telling_) return {};
    if (stands_still()) {
        be_sure();
        return {};
    }
    start_if_new();
    const auto now = stamper_.now();
    const auto expected = state_.time().wall(now);
    const auto wall = walls_.median(expected);
    own_error_ = clock_.wall() - wall;
    const auto step = wall - expected;
    if (std::chrono::abs(step) > clock_step_min) return after_step(now, step);
    // Time passed while nobody led, too. If it were made up for by degrees, leases given meanwhile
    // would end too early.
    const bool is_gap = !sure_ && step.count() > 0;
    if (is_gap) stamper_.raise(now + step);
    stamper_.steer(is_gap ? std::chrono::milliseconds{0} : step);
    be_sure();
    return confirmation(now, voters);
}

void Timekeeper::be_sure() { sure_ = continuous_ = true; }

std::optional<broker::SetTime> Timekeeper::after_step(Stamp now, std::chrono::milliseconds step) {
    holds_since_ = clock_.steady();
    const bool was_off = !continuous_ && step.count() > 0;
    const auto later = was_off ? now + step : now;
    if (was_off)
        log::info("time_resumed", {{"milliseconds", step.count()}});
    else
        log::warn("clock_stepped", {{"milliseconds", step.count()}});
    return tell({later, state_.time().wall(now) + step});
}

std::optional<broker::SetTime> Timekeeper::confirmation(Stamp now,
                                                        std::span<const raft::NodeId> voters) {
    const auto wall = state_.time().wall(now);
    const auto steady = clock_.steady();
    if (!state_.time().is_open() || !walls_.agree(wall, voters)) holds_since_ = steady;
    if (steady - holds_since_ < time_holds) return {};
    log::info("time_confirmed", {});
    return tell({now, wall, true});
}

std::optional<broker::SetTime> Timekeeper::tell(broker::SetTime news) {
    telling_ = true;
    return news;
}

}  // namespace cmq::engine
