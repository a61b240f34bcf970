// Changes State::cancels: a worker asks the broker whether its running jobs were cancelled. Only
// that answer ends a program. A message that is gone, or a lost lease, does not: the program may
// have deleted its own message. The question also shows that the worker lives (api/liveness.h), so
// it is asked during a batch, too, although no cancel ends a batch.
#include <algorithm>
#include <ranges>
#include <utility>

#include "api/liveness.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {

void watch_run(State& state, Key key) { state.cancels.watched[key] = state.now.steady; }

void unwatch_run(State& state, Key key) {
    state.cancels.watched.erase(key);
    state.cancels.confirmed.erase(key);
}

/// Jobs that end within the interval cost no request.
void check_cancels(State& state) {
    auto& cancels = state.cancels;
    if (cancels.watched.empty()) return;
    const auto oldest = std::ranges::min(std::views::values(cancels.watched));
    const auto due = std::max<Steady>(cancels.next_check, oldest + broker::cancel_check_interval);
    if (state.now.steady < due) return wake_at(state, due);
    CheckCancelled task{.asked = state.now.steady};
    for (const auto key : std::views::keys(cancels.watched)) {
        const auto& message = *state.table.at(key).message;
        task.receipts.push_back({message.id, message.handle});
    }
    cancels.next_check = Steady::max();
    give(state, Lane::renewals, 0, std::move(task));
}

void on(State& state, CancelsChecked&& answer) {
    auto& cancels = state.cancels;
    cancels.next_check = answer.task.asked + broker::cancel_check_interval;
    if (!answer.handles) return;  // The next check asks again.
    for (const auto key : std::views::keys(cancels.watched))
        if (std::ranges::count(*answer.handles, state.table.at(key).message->handle) > 0)
            cancels.confirmed.insert(key);
}

}  // namespace cmq::cmd::receiving
