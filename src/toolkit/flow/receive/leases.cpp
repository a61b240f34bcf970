// Changes the leases in State::table: each is renewed until its message is deleted or released.
#include <algorithm>

#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

using std::chrono::seconds;

/// A lease is renewed when a third of it has passed.
Duration renewed_after(seconds length) { return Duration{length} / 3; }

bool is_spare(const Held& held) { return held.is_ahead && held.phase == Phase::waiting; }

/// Returns when a message must be renewed, or released because it came ahead.
Steady next_turn(const Held& held) {
    return is_spare(held) ? std::min(held.lease.due, held.arrived + slow_output) : held.lease.due;
}

/// Returns the shortest lease for the messages that are held until the exit. There may be any
/// number of them, and their renewals must not crowd out the jobs.
seconds lease_until_exit(const State& state) {
    constexpr std::int64_t messages_per_second = 50;  // That makes 150 renewals a second.
    std::int64_t count = 0;
    for (const auto& slot : state.slots)
        count += slot.count(Phase::failed) + slot.count(Phase::returned);
    return seconds{std::min(count / messages_per_second, broker::visibility_timeout.most)};
}

void renew(State& state, Key key, Held& held) {
    constexpr Duration until_attributes{50};
    const auto usual = usual_lease(state);
    if (!usual && held.message->receives > 1) {
        want_attributes(state);
        return state.table.set_turn(key, state.now.steady + until_attributes);
    }
    auto length = std::max(held.lease.length, usual.value_or(seconds{0}));
    if (held.phase == Phase::failed || held.phase == Phase::returned)
        length = std::max(length, lease_until_exit(state));
    held.lease.due = Steady::max();
    give(state, Lane::renewals, held.slot, Extend{key, held.message->handle, length, state.now});
}

}  // namespace

Steady lease_end(const State& state, Key key, Now now) {
    const auto& lease = state.table.at(key).lease;
    const bool holds = !lease.has_ended_early && lease.is_in_time(now);
    return holds ? lease.renewed.steady + lease.length : Steady::min();
}

std::optional<seconds> usual_lease(const State& state) {
    if (!state.rules.hides_for && !state.queue) return {};
    const seconds own{state.queue ? state.queue->attributes.visibility_timeout : 0};
    return std::max({state.rules.hides_for.value_or(own), state.rules.renewal_min, seconds{1}});
}

/// Only a first receive tells how long its lease is, in whole seconds. Any other lease is renewed
/// as soon as the shortest one would be.
void begin_lease(State& state, Key key, Now leased) {
    constexpr seconds shortest{1};
    auto& held = state.table.at(key);
    const auto& message = *held.message;
    const auto told = std::chrono::floor<seconds>(message.next_visible - message.first_received);
    const auto known = message.receives == 1 ? std::max(shortest, told) : shortest;
    held.lease = {message.receives == 1 ? known : usual_lease(state).value_or(known), leased,
                  leased.steady + renewed_after(known)};
    state.table.set_turn(key, next_turn(held));
}

void hide(State& state, Lane lane, Key key, seconds length) {
    auto& held = state.table.at(key);
    set_phase(state, held, Phase::hiding);
    held.lease.due = Steady::max();
    give(state, lane, held.slot, Extend{key, held.message->handle, length, state.now});
}

void renew_leases(State& state) {
    while (const auto key = state.table.take_due(state.now.steady)) {
        auto& held = state.table.at(*key);
        if (next_turn(held) > state.now.steady) {
            state.table.set_turn(*key, next_turn(held));
        } else if (is_spare(held)) {
            release_waiting(state, held.slot, is_spare);
            note_pace(state, false);
            state.table.set_turn(*key, held.lease.due);  // The release may take long.
        } else {
            renew(state, *key, held);
        }
    }
}

void on(State& state, Extended&& answer) {
    const auto& [task, until, own_timeout] = answer;
    if (!state.table.contains(task.key)) return;
    auto& held = state.table.at(task.key);
    if (held.message->handle != task.handle) return;
    auto& lease = held.lease;
    if (own_timeout) {
        lease.renewed = state.now;
        lease.due = state.now.steady + renewed_after(std::min(*own_timeout, lease.length));
    } else if (until) {
        lease = {task.length, task.asked, task.asked.steady + renewed_after(task.length)};
    } else if (until.error().code == Code::not_found) {
        lease.has_ended_early = lease.is_in_time(state.now);
    } else {
        lease.due = task.asked.steady + renewed_after(lease.length) / 4;
    }
    if (held.phase == Phase::hiding) end_hiding(state, task.key, until);
    if (state.table.contains(task.key)) state.table.set_turn(task.key, next_turn(held));
}

}  // namespace cmq::cmd::receiving
