// The invariants that flow/receive/machine.h states.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "flow/receive/machine.h"

namespace cmq::flow_test {

/// Returns what is wrong with the slots, or with the turns of the leases; empty if nothing is.
inline std::string broken_table(const cmd::receiving::State& state) {
    using namespace cmd::receiving;
    std::vector<Slot> slots(state.slots.size());
    std::size_t bytes = 0;
    for (const auto& [key, held] : state.table.all()) {
        ++slots.at(held.slot).count(held.phase);
        bytes += held.message->body.size();
        if (held.phase <= Phase::waiting) slots.at(held.slot).waiting.push_back(key);
        if (held.phase <= Phase::waiting && held.is_started) return "a started message waits";
        if (held.turn > held.lease.due) return "a renewal has no turn";
        if (held.turn < state.table.next_turn()) return "a turn is not in the index";
    }
    for (std::size_t at = 0; at < slots.size(); ++at) {
        if (slots[at].counts != state.slots[at].counts) return "a slot's counts are wrong";
        if (slots[at].waiting != state.slots[at].waiting) return "a slot's waiting list is wrong";
    }
    return bytes == state.table.body_bytes() ? "" : "the count of bytes is wrong";
}

/// Returns what is wrong with the runs that start, or with the watch for cancels.
inline std::string broken_runs(const cmd::receiving::State& state,
                               const cmd::receiving::Actions& actions) {
    using namespace cmd::receiving;
    const auto& rules = state.rules;
    if (rules.use != Rules::Use::run) return "";
    auto active = state.prefetch.asked;
    for (const auto& slot : state.slots) active += slot.waiting.size() + slot.count(Phase::working);
    for (const auto& task : actions.tasks) {
        const auto* start = std::get_if<Start>(&task.work);
        if (start == nullptr) continue;
        if (start->keys.size() > rules.batch) return "a batch is too large";
        if (rules.obstacle_to_sharing && !state.slots[task.slot].waiting.empty())
            return "a message waits behind a batch";
        for (const auto& message : start->messages) {
            if (must_run_alone(*message) && active > 1) return "a lone job has company";
            if (start->keys.size() > 1 && rules.obstacle_to_sharing &&
                !rules.obstacle_to_sharing(*message).empty())
                return "a message shares a run that it must not";
        }
    }
    const auto& cancels = state.cancels;
    for (const auto& [key, begun] : cancels.watched) {
        if (!state.table.contains(key) || state.table.at(key).phase != Phase::working)
            return "a watched job does not run";
        if (actions.wake_at > std::max<Steady>(cancels.next_check, begun + std::chrono::seconds{5}))
            return "the machine sleeps through a check for cancels";
    }
    const auto is_watched = [&cancels](Key key) { return cancels.watched.contains(key); };
    return std::ranges::all_of(cancels.confirmed, is_watched) ? "" : "a cancel outlasts its run";
}

/// Returns the first invariant that does not hold after a step; empty if all do.
inline std::string broken_invariant(const cmd::receiving::State& state,
                                    const cmd::receiving::Actions& actions) {
    using namespace cmd::receiving;
    const auto count = [&state](std::initializer_list<Phase> phases) {
        std::uint64_t sum = 0;
        for (const auto& slot : state.slots)
            for (const auto phase : phases) sum += slot.count(phase);
        return sum;
    };
    std::uint64_t asked = 0;
    for (const auto& slot : state.slots) asked += slot.asked;
    const auto& ending = state.ending;
    const auto waiting = count({Phase::hiding, Phase::waiting});
    const auto unsettled = count({Phase::working, Phase::passed, Phase::failed, Phase::returned});
    const std::initializer_list<std::pair<bool, const char*>> invariants{
        {asked == state.prefetch.asked, "the count of requested messages is wrong"},
        {state.drain.admitted_at_look || ending.admitted + asked <= state.rules.end.count,
         "the limit is exceeded"},
        {ending.newer <= state.rules.end.count, "a drain takes too many newer messages"},
        {taken(state) + waiting + count({Phase::working}) <= ending.admitted + ending.newer,
         "more messages were started than admitted"},
        {state.rules.end.are_ready ||
             (state.holding.started.empty() && count({Phase::returned}) == 0),
         "a consumer that is no drain remembers messages"},
        {state.rules.use != Rules::Use::run || state.prefetch.window == 1, "a worker prefetches"},
        {state.holding.due.empty() || state.holding.deletes > 0, "a delete is never sent"},
        {ending.stage == Stage::running || waiting == 0, "a message waits after the stop"},
        {ending.stage != Stage::releasing || unsettled + asked == 0, "the last releases miss one"},
        {actions.wake_at <= state.table.next_turn(), "the machine sleeps through a turn"},
        {!actions.exit || state.table.is_empty(), "a message is held at the exit"}};
    for (const auto& [holds, problem] : invariants)
        if (!holds) return problem;
    const auto problem = broken_runs(state, actions);
    return problem.empty() ? broken_table(state) : problem;
}

}  // namespace cmq::flow_test
