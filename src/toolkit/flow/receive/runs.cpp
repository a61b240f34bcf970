// Changes State::is_serial: which waiting messages form a worker's next run, and when it starts.
//
// When a worker dies, each message that it holds loses an attempt, even one that only waits. So a
// message that cannot start now goes back to the queue, where waiting costs nothing.
#include <algorithm>
#include <utility>

#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

const client::Message& waiting_at(const State& state, const Slot& slot, std::size_t at) {
    return *state.table.at(slot.waiting[at]).message;
}

bool has_lone_job(const State& state, const Slot& slot) {
    return !slot.waiting.empty() && must_run_alone(waiting_at(state, slot, 0));
}

/// Returns how many of the first waiting messages may share a run; 0 if the first one may not.
std::size_t count_sharing(const State& state, const Slot& slot) {
    const auto& rules = state.rules;
    const auto most = std::min<std::size_t>(rules.batch, slot.waiting.size());
    std::size_t bytes = 0;
    for (std::size_t at = 0; at < most; ++at) {
        const auto& message = waiting_at(state, slot, at);
        bytes += message.body.size();
        // A sender reads the response and standard error of its job.
        if (message.output_bytes_max > 0 || must_run_alone(message)) return at;
        if (rules.obstacle_to_sharing &&
            (bytes > rules.run_bytes_max || !rules.obstacle_to_sharing(message).empty()))
            return at;
    }
    return most;
}

/// Returns whether the broker holds no receive of the worker, and all its releases have ended. A
/// long poll could bring a message at any time, so it is cancelled if it does not end by itself.
bool are_others_idle(State& state, const Slot& own) {
    constexpr Duration between_cancels{50};  // A receive may only be starting.
    for (const auto& slot : state.slots)
        if (&slot != &own && load(state, slot) > slot.asked) return false;
    if (state.prefetch.asked == 0) return true;
    const auto patient_until = state.table.at(own.waiting.front()).arrived + short_poll;
    if (state.now.steady >= patient_until) state.actions.cancels_receives = true;
    wake_at(state, std::max<Steady>(patient_until, state.now.steady + between_cancels));
    return false;
}

/// Returns whether the first waiting message of `slot` may start beside what the others do.
bool has_turn(State& state, std::uint32_t slot) {
    const auto& own = state.slots[slot];
    const bool is_lone = has_lone_job(state, own);
    if (is_lone && !std::exchange(state.is_serial, true) && state.slots.size() > 1)
        say_news(state, "job " + job_name(waiting_at(state, own, 0)) +
                            " must run alone: this is its last attempt, and no worker reported on "
                            "the previous one");
    if (!state.is_serial) return true;
    const auto is_in_the_way = [&](const Slot& other) {
        return &other != &own && (other.count(Phase::working) > 0 || has_lone_job(state, other));
    };
    if (std::ranges::any_of(state.slots, is_in_the_way)) {
        release_waiting(state, slot, [](const Held&) { return true; });
        return false;
    }
    state.is_serial = is_lone;
    return !is_lone || are_others_idle(state, own);
}

void explain_lone_run(State& state, const client::Message& message) {
    if (std::exchange(state.jobs.has_explained_lone_run, true)) return;
    const auto obstacle = state.rules.obstacle_to_sharing(message);
    say(state, "job " + job_name(message) + " runs alone, not in a batch: " +
                   std::string(obstacle.empty() ? "its body is too large" : obstacle));
}

}  // namespace

std::size_t form_run(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    if (its.count(Phase::hiding) > 0 || !has_turn(state, slot)) return 0;
    const bool is_plain_batch = state.rules.obstacle_to_sharing != nullptr;
    const auto sharing = count_sharing(state, its), count = std::max<std::size_t>(sharing, 1);
    if (is_plain_batch && sharing == its.waiting.size() && fill_batch(state, slot)) return 0;
    its.asks_for_one = is_plain_batch && sharing == 0;
    if (its.asks_for_one && state.rules.batch > 1 && !its.waiting.empty())
        explain_lone_run(state, waiting_at(state, its, 0));
    const auto is_lone = [&state](Key key) { return must_run_alone(*state.table.at(key).message); };
    // The slot's thread makes these releases before it starts the run.
    if (std::size_t at = 0; is_plain_batch || std::ranges::any_of(its.waiting, is_lone))
        release_waiting(state, slot, [&](const Held&) { return at++ >= count; });
    return count;
}

void end_serial(State& state) { state.is_serial = false; }

}  // namespace cmq::cmd::receiving
