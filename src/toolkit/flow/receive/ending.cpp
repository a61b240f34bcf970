// Changes State::ending: when the consumer stops, its shutdown, and its exit status.
#include <algorithm>
#include <utility>

#include "cli/print.h"
#include "cli/text.h"
#include "config/values.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

/// Returns why a drain has ended early while the queue is paused, or messages are in flight.
std::string where_the_rest_is(const client::QueueDetails& queue) {
    if (queue.attributes.pause > 0) return "the queue is paused";
    if (const auto most = queue.attributes.max_in_flight;
        most > 0 && std::cmp_greater_equal(queue.in_flight, most))
        return "the queue has reached its --max-in-flight";
    if (queue.attributes.fifo && queue.ready > 0)
        return "a FIFO group waits while one of its messages has failed or is in flight";
    return std::to_string(queue.in_flight) +
           " in flight: held by other consumers, or lost in transit when a node failed (those will "
           "be delivered again)";
}

/// Returns whether a drain holds a message that it has started, and that a rewind has brought back.
bool holds_rewound(const State& state) {
    return std::ranges::any_of(state.table.all(), [](const auto& one) {
        const auto& held = one.second;
        return held.phase == Phase::returned && held.message->attempt.rewound_receives > 0;
    });
}

/// Returns why the consumer has stopped. Its count includes the jobs that ended after the deadline.
Status cause_of_stop(const State& state) {
    if (!state.ending.is_out_of_time) return state.ending.status;
    const auto& rules = state.rules;
    auto text = "--timeout " + config::format_duration(rules.timeout.value_or(forever)) +
                " passed after " + counted(taken(state), "message");
    if (rules.end.are_ready && rules.end.count > taken(state))
        text += ", with " + std::to_string(rules.end.count - taken(state)) + " to go";
    if (rules.end.empty_for) text += ", before the queue was found empty";
    const auto& fault = state.ending.status.error().message;
    return fail(Code::timed_out, fault.empty() ? text : text + ": " + fault);
}

Status verdict(const State& state) {
    const auto& held = state.holding;
    const bool prints = state.rules.use == Rules::Use::print;
    // Messages that were handed on and may come again matter more than the outage that caused it.
    if (!state.outage.expired || held.undeleted == 0) CMQ_TRY(cause_of_stop(state));
    CMQ_TRY(verdict_on_jobs(state));
    const auto were = [](std::uint64_t count) {
        return counted(count, "message") + (count == 1 ? " was" : " were");
    };
    if (held.unread > 0 && prints)
        return fail(state.ending.reader == ReaderIs::late ? Code::timed_out : Code::io,
                    were(held.unread) + " printed but not read; " +
                        (held.unread == 1 ? "it" : "they") +
                        (held.is_release_unanswered
                             ? " will be delivered again after the visibility timeout"
                             : " went back to the queue"));
    if (held.undeleted > 0 && prints)
        return fail(Code::partial, were(held.undeleted) + " printed but may not have been deleted");
    if (held.undeleted > 0)
        return fail(Code::partial, counted(held.undeleted, "message") +
                                       " moved but not deleted from the source queue");
    if (taken(state) > 0 || (state.rules.end.empty_for && !state.rules.end.first_wait)) return {};
    return fail(Code::empty, "no message in " + in_quotes(state.rules.queue));
}

/// Lets the tasks under way end, then finishes the slots, and at last releases what is still held.
void shut_down(State& state) {
    constexpr Duration between_cancels{50};  // A receive may only be starting.
    auto& ending = state.ending;
    for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot)
        release_waiting(state, slot, [](const Held&) { return true; });
    const bool is_asking = state.prefetch.asked > 0;
    if (is_asking && (!ending.status || ending.is_signalled)) {
        state.actions.cancels_receives = true;
        wake_at(state, state.now.steady + between_cancels);
    }
    if (is_asking || std::ranges::any_of(state.slots, &Slot::tasks)) return;
    if (ending.stage == Stage::stopping) {
        ending.stage = Stage::finishing;
        for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot)
            give(state, Lane::slot, slot, Finish{});
        return;
    }
    if (std::exchange(ending.stage, Stage::releasing) == Stage::finishing) {
        release_remaining(state);
        release_deferred(state);
    }
    if (!state.table.is_empty()) return;
    if (ending.has_found_empty) forgive_taken_jobs(state);
    if (state.outage.expired && state.now.steady < ending.deadline)
        state.actions.notices.push_back({Notice::Kind::gave_up});
    state.actions.exit = verdict(state);
}

/// Stops a consumer that has nothing more to ask for.
void conclude(State& state) {
    const bool is_short =
        is_drain(state) && state.ending.admitted + state.holding.skipped < state.rules.end.count;
    if (is_short || (state.ending.lost > 0 && (wanted(state) > 0 || state.drain.may_miss_some)))
        give(state, Lane::slot, 0, Look{Look::For::shortfall});
    stop(state);
}

}  // namespace

std::uint64_t wanted(const State& state) {
    if (state.rules.end.is_one_batch) {
        std::uint64_t filling = 0;  // A plain batch may take several receives.
        if (state.rules.obstacle_to_sharing)
            for (const auto& slot : state.slots) filling += slot.waiting.size();
        if (state.ending.admitted > filling) return 0;
    }
    if (state.drain.is_held_up) return 0;
    const auto most = state.drain.admitted_at_look ? unlimited : state.rules.end.count;
    return most - state.ending.admitted - state.prefetch.asked;
}

void admit(State& state, const client::Message& message) {
    ++(is_newer(state, message) ? state.ending.newer : state.ending.admitted);
}

void withdraw(State& state, const client::Message& message) {
    --(is_newer(state, message) ? state.ending.newer : state.ending.admitted);
}

void note_arrival(State& state) {
    ++state.ending.activity;
    state.ending.empty_since.reset();
}

void note_departure(State& state) {
    note_arrival(state);
    state.ending.active_at = state.now.steady;
    state.ending.next_look = {};
}

void note_lost(State& state, std::uint64_t count, Steady awaited_until) {
    state.ending.lost += count;
    state.ending.hidden_until = std::max(state.ending.hidden_until, awaited_until);
}

void note_reader(State& state, ReaderIs reader) {
    if (state.ending.reader != ReaderIs::gone) state.ending.reader = reader;
}

void note_signal(State& state) {
    state.ending.is_signalled = true;
    stop(state);
}

void set_deadline(State& state, Steady deadline) { state.ending.deadline = deadline; }

void stop_at_deadline(State& state, std::string fault) {
    state.ending.is_out_of_time |= state.ending.status.has_value();
    stop(state, fail(Code::timed_out, std::move(fault)));
}

bool stops_if_late(State& state) {
    if (state.now.steady >= state.ending.deadline) {
        stop_at_deadline(state);
    } else if (state.outage.expired) {
        give_up(state, *state.outage.expired);
    }
    return !is_running(state);
}

void look_for_emptiness(State& state, std::uint32_t slot) {
    auto& ending = state.ending;
    const auto waited = std::chrono::floor<Duration>(state.now.steady - state.begun);
    const bool awaits_first = taken(state) == 0 && waited < state.rules.end.first_wait;
    if (awaits_first || is_busy(state) || state.now.steady < ending.next_look) return;
    ending.next_look = state.now.steady + short_poll / 2;
    give(state, Lane::slot, slot,
         Look{Look::For::emptiness, state.slots[slot].count(Phase::passed), ending.activity});
}

void check_empty(State& state, const Look& task, const QueueStatus& status) {
    auto& ending = state.ending;
    const auto& queue = status.details;
    if (queue.attributes.pause > 0 && queue.ready > 0)
        say_news(state, "the queue is paused; waiting");
    // Another slot may have got a message that arrived after the broker counted.
    if (!status.is_empty || task.activity != ending.activity) return ending.empty_since.reset();
    // Another consumer may have taken a message that arrived between two looks.
    const auto sent = queue.sent.value_or(0);
    if (!ending.empty_since || ending.empty_since->second != sent)
        ending.empty_since = {state.now.steady, sent};
    if (std::chrono::floor<Duration>(state.now.steady - ending.empty_since->first) <
        state.rules.end.empty_for)
        return;
    if (auto text = left_behind(queue, state.rules.queue); !text.empty())
        say_news(state, std::move(text));
    if (state.jobs.tally.failed() + state.jobs.tally.undeleted() > 0)
        give(state, Lane::slot, 0, ListWorkers{});
    ending.has_found_empty = true;
    stop(state);
}

/// The messages of a lost answer stay in flight until their leases end, which may have happened
/// since a drain's last receive. If there are none, a proxy may have cut an idle connection.
void check_shortfall(State& state, const Result<QueueStatus>& status) {
    const auto* queue = status ? &status->details : nullptr;
    const auto lost = state.ending.lost;
    if (lost > 0 && (!queue || queue->in_flight > 0 || (is_drain(state) && queue->ready > 0)))
        return stop(state,
                    fail(taken(state) == 0 ? Code::unknown_outcome : Code::partial,
                         "answers were lost; up to " + counted(lost, "message") +
                             " in them will be delivered again after the visibility timeout"));
    if (queue && queue->attributes.fifo && queue->ready > 0 && holds_rewound(state))
        return stop(state,
                    fail(Code::partial,
                         "a rewind has put messages that this drain has already had in front "
                         "of others in their FIFO groups, so those are left"));
    if (lost > 0 || !queue || taken(state) >= state.rules.end.count) return;
    const auto shortfall = counted(taken(state), "message") + " arrived instead of " +
                           std::to_string(state.rules.end.count) + "; " + where_the_rest_is(*queue);
    const bool is_paused = queue->attributes.pause > 0;
    // Messages in flight have another consumer, but nobody deals with those of a paused queue.
    if (is_paused && queue->ready > 0 && taken(state) > 0)
        return stop(state, fail(Code::partial, shortfall));
    if (is_paused || queue->in_flight > 0) say_news(state, shortfall);
}

void stop(State& state, Status why) {
    if (state.ending.status) state.ending.status = std::move(why);
    state.ending.stage = std::max(state.ending.stage, Stage::stopping);
}

void advance_ending(State& state) {
    const auto is_done = [&state](const Slot& slot) {
        return load(state, slot) + slot.tasks == 0 && (wanted(state) == 0 || slot.rests);
    };
    if (is_running(state) && std::ranges::all_of(state.slots, is_done)) {
        if (!looks_for_older(state)) conclude(state);
    }
    if (!is_running(state)) shut_down(state);
}

}  // namespace cmq::cmd::receiving
