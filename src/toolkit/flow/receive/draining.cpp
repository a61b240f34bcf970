// Changes State::drain: which messages belong to a drain, and whether it has had them all.
//
// A drain first asks for as many messages as were ready at its start. Other messages may have taken
// their places, such as those of an expired lease. So it then looks for a message that is older
// than its start, and if there is one, it goes on without a count.
#include <algorithm>
#include <utility>

#include "cli/text.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

bool delivers_oldest_first(const client::QueueDetails& queue) {
    const auto& its = queue.attributes;
    return !its.fifo && !its.priorities && !its.fair;
}

bool was_started(const State& state, std::uint64_t sequence) {
    const auto found = state.drain.started.find(sequence / Drain::page);
    return found != state.drain.started.end() && found->second.test(sequence % Drain::page);
}

}  // namespace

bool is_newer(const State& state, const client::Message& message) {
    return message.sequence >= state.rules.end.newer_from.value_or(unlimited);
}

bool takes_part(State& state, const client::Message& message) {
    auto& drain = state.drain;
    if (!state.rules.end.newer_from) return true;
    const bool is_late = is_newer(state, message);
    drain.may_miss_some |=
        is_late || message.attempt.rewound_receives > 0 || was_started(state, message.sequence);
    const bool has_room =
        !delivers_oldest_first(*state.queue) && state.ending.newer < state.rules.end.count;
    drain.is_held_up |= is_late && !has_room;
    return !is_late || has_room;
}

void note_start(State& state, const client::Message& message) {
    if (state.rules.end.newer_from)
        state.drain.started[message.sequence / Drain::page].set(message.sequence % Drain::page);
}

bool is_started_and_rewound(const State& state, const client::Message& message) {
    return message.attempt.rewound_receives > 0 && was_started(state, message.sequence);
}

bool looks_for_older(State& state) {
    auto& drain = state.drain;
    if (!drain.may_miss_some || !drain.look_from || wanted(state) > 0) return false;
    if (stops_if_late(state)) return true;
    if (state.now.steady < state.outage.paused_until) {
        wake_at(state, std::min(state.outage.paused_until, state.ending.deadline));
    } else {
        give(state, Lane::slot, 0, ListReady{*drain.look_from});
    }
    return true;
}

void on(State& state, ReadyListed&& answer) {
    auto& drain = state.drain;
    if (!is_running(state)) return;
    if (!answer.page) return note_failure(state, answer.page.error());
    end_outage(state);
    const auto newer_from = *state.rules.end.newer_from;
    const auto is_left = [&](const client::PeekedMessage& message) {
        return message.sequence < newer_from && !was_started(state, message.sequence);
    };
    if (std::ranges::none_of(answer.page->messages, is_left)) {
        drain.look_from = answer.page->next;
        if (drain.look_from >= newer_from) drain.look_from.reset();
        return;
    }
    if (std::exchange(drain.admitted_at_look, state.ending.admitted) == state.ending.admitted)
        return stop(state,
                    fail(Code::partial, "newer messages keep getting ahead in " +
                                            in_quotes(state.rules.queue) +
                                            ", so older ones are left; run the command again"));
    drain.look_from = 0;
    drain.is_held_up = false;
    ask_again(state);
}

}  // namespace cmq::cmd::receiving
