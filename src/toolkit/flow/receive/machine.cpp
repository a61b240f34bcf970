#include "flow/receive/machine.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include "cli/print.h"
#include "cli/text.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

void answered(State& state, Answered&& event) {
    if (event.lane == Lane::slot) --state.slots.at(event.slot).tasks;
    std::visit(
        [&]<class Answer>(Answer& answer) {
            if constexpr (std::is_same_v<Answer, Received>) {
                on(state, event.slot, event.lane, std::move(answer));
            } else if constexpr (std::is_same_v<Answer, Finished>) {
                confirm(state, answer.confirmed);
                reject(state, answer.rejected);
                if (answer.is_late) state.reader = ReaderIs::late;
            } else if constexpr (requires { on(state, event.slot, std::move(answer)); }) {
                on(state, event.slot, std::move(answer));
            } else if constexpr (!std::is_same_v<Answer, std::monostate>) {
                on(state, std::move(answer));
            }
        },
        event.answer);
}

Status verdict(const State& state) {
    CMQ_TRY(state.status);
    CMQ_TRY(verdict_on_jobs(state));
    const auto were = [](std::uint64_t count) {
        return counted(count, "message") + (count == 1 ? " was" : " were");
    };
    if (state.unread > 0 && state.rules.use == Rules::Use::print)
        return fail(state.reader == ReaderIs::late ? Code::timed_out : Code::io,
                    were(state.unread) + " printed but not read; " +
                        (state.unread == 1 ? "it" : "they") +
                        (state.is_release_unanswered
                             ? " will be delivered again after the visibility timeout"
                             : " went back to the queue"));
    if (state.undeleted > 0 && state.rules.use == Rules::Use::print)
        return fail(Code::partial,
                    were(state.undeleted) + " printed but may not have been deleted");
    if (state.undeleted > 0)
        return fail(Code::partial, counted(state.undeleted, "message") +
                                       " moved but not deleted from the source queue");
    if (taken(state) > 0 || (state.rules.end.empty_for && !state.rules.end.first_wait)) return {};
    return fail(Code::empty, "no message in " + in_quotes(state.rules.queue));
}

/// Lets the tasks under way end, then finishes the slots, and at last releases what is still held.
void wind_up(State& state) {
    constexpr Duration between_cancels{50};  // A receive may only be starting.
    for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot)
        release_waiting(state, slot, [](const Held&) { return true; });
    const bool is_asking = std::ranges::any_of(state.slots, &Slot::asked);
    if (is_asking && (!state.status || state.is_signalled)) {
        state.actions.cancels_receives = true;
        wake_at(state, state.now.steady + between_cancels);
    }
    if (is_asking || std::ranges::any_of(state.slots, &Slot::tasks)) return;
    if (state.stage == Stage::stopping) {
        state.stage = Stage::finishing;
        for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot)
            give(state, Lane::slot, slot, Finish{});
        return;
    }
    if (std::exchange(state.stage, Stage::releasing) == Stage::finishing) {
        std::vector<Key> unread;
        for (const auto& [key, held] : state.table)
            if (held.phase == Phase::passed) unread.push_back(key);
        if (state.rules.keeps)
            for (const auto key : std::exchange(unread, {})) remove(state, key);
        state.unread = unread.size();
        release_unseen(state, unread);
        const bool are_several = state.deferred.size() > 1;
        for (auto& task : std::exchange(state.deferred, {})) {
            const bool has_report = task.failure && task.failure->report;
            release(state, are_several && !has_report ? Lane::settles : Lane::slot,
                    std::move(task));
        }
    }
    if (!state.table.empty()) return;
    if (state.has_found_empty) forgive_taken_jobs(state);
    state.actions.exit = verdict(state);
}

/// Gives out all tasks that the state calls for.
void advance(State& state) {
    renew_leases(state);
    for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot) {
        hand_over(state, slot);
        ask(state, slot);
    }
    const auto is_done = [&state](const Slot& slot) {
        return load(state, slot) + slot.tasks == 0 && (state.wanted == 0 || slot.rests);
    };
    if (state.stage == Stage::running && std::ranges::all_of(state.slots, is_done)) {
        if (state.wanted > 0 && (state.lost > 0 || state.rules.end.are_ready))
            give(state, Lane::slot, 0, Look{Look::For::shortfall});
        stop(state);
    }
    if (state.stage != Stage::running) wind_up(state);
    wake_at(state, state.next_turn);
}

}  // namespace

Actions step(State& state, std::vector<Event> events, Now now) {
    state.now = now;
    for (auto& event : events) {
        if (auto* answer = std::get_if<Answered>(&event)) {
            answered(state, std::move(*answer));
        } else if (const auto* confirmed = std::get_if<Confirmed>(&event)) {
            confirm(state, confirmed->keys);
        } else if (const auto* reader = std::get_if<ReaderIs>(&event)) {
            if (state.reader != ReaderIs::gone) state.reader = *reader;
        } else if (std::holds_alternative<Signalled>(event)) {
            state.is_signalled = true;
            stop(state);
        }
    }
    advance(state);
    return std::exchange(state.actions, {});
}

void stop(State& state, Status why) {
    if (state.status) state.status = std::move(why);
    state.stage = std::max(state.stage, Stage::stopping);
}

void give(State& state, Lane lane, std::uint32_t slot, Work work) {
    if (lane == Lane::slot) ++state.slots.at(slot).tasks;
    state.actions.tasks.push_back({lane, slot, std::move(work)});
}

void say(State& state, std::string line) {
    state.actions.notices.push_back({Notice::Kind::line, std::move(line)});
}

void say_news(State& state, std::string line) {
    state.actions.notices.push_back({Notice::Kind::news, std::move(line)});
}

void wake_at(State& state, Steady time) {
    state.actions.wake_at = std::min(state.actions.wake_at, time);
}

}  // namespace cmq::cmd::receiving
