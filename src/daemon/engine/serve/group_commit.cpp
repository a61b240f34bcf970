#include "engine/serve/group_commit.h"

#include <algorithm>

namespace cmq::engine {
namespace {

/// After so many commits that did not wait, one waits, to find out whether that pays now.
constexpr unsigned trial_interval = 32;
constexpr double fade = 7.0 / 8;  // weight of what was measured before
/// Waiting pays if commands arrive this much faster after answers than during a commit. Those that
/// do not depend on answers arrive equally fast.
constexpr double faster = 1.5;
/// Commands are a stream if on average so many arrive during a commit. One sender and one receiver
/// that take turns are none.
constexpr double stream_commands = 1.5;

}  // namespace

void GroupCommit::Rate::add(std::size_t count, Steady::duration time) {
    commands = commands * fade + static_cast<double>(count);
    seconds = seconds * fade + std::chrono::duration<double>(time).count();
}

void GroupCommit::begun(Steady now, bool alone) {
    last_begun_ = now;
    hurries_ = false;
    if (begun_ && !alone) return;  // a second one, behind a large or a slow one
    if (expected_ > 0) after_answers_.add(came_, std::min(now, patience_ends()) - answered_at_);
    commits_at_once_ = pays() || commits_at_once_ == trial_interval ? 0 : commits_at_once_ + 1;
    begun_ = now;
    expected_ = came_ = 0;
}

void GroupCommit::came(Steady now) {
    if (begun_ || now <= patience_ends()) ++came_;
}

void GroupCommit::answered(Steady now) {
    if (begun_) {
        took_ = now - *begun_;
        during_commit_.add(came_, took_);
        begun_.reset();
        answered_at_ = now;
        came_ = 0;
    }
    ++expected_;
}

std::optional<Steady> GroupCommit::stays_behind_until(Steady now) const {
    if (now >= last_begun_ + wait_max) return std::nullopt;
    return last_begun_ + wait_max;
}

std::optional<Steady> GroupCommit::waits_until(Steady now) const {
    const bool all_are_back = came_ >= expected_;
    if (begun_ || all_are_back) return std::nullopt;
    const bool is_trial = commits_at_once_ == trial_interval;
    const auto until = !hurries_ && (pays() || is_trial) ? patience_ends() : rest_ends();
    if (now >= until) return std::nullopt;
    return until;
}

Steady GroupCommit::rest_ends() const {
    const bool is_stream = during_commit_.commands * (1 - fade) >= stream_commands;
    return is_stream ? std::min(answered_at_ + took_, last_begun_ + pace) : answered_at_;
}

Steady GroupCommit::patience_ends() const {
    return answered_at_ + std::min<Steady::duration>(2 * took_, wait_max);
}

/// Assumes that it does until something is known.
bool GroupCommit::pays() const {
    if (after_answers_.seconds == 0) return true;
    return after_answers_.commands * during_commit_.seconds >
           faster * during_commit_.commands * after_answers_.seconds;
}

}  // namespace cmq::engine
