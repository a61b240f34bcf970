#include "flow/receive/machine.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

template <class Value>
bool is_answered(const Result<Value>& result) {
    return result || !is_outage(result.error());
}

/// Returns whether the broker answered a request. Returns nothing for a task that is no request,
/// and for a worker's own receive, which the broker may hold.
std::optional<bool> answer_of_broker(const Answered& event) {
    const auto* answer = &event.answer;
    if (const auto* one = std::get_if<Received>(answer); one && event.lane != Lane::slot)
        return is_answered(one->messages);
    if (const auto* one = std::get_if<Extended>(answer)) return is_answered(one->until);
    if (const auto* one = std::get_if<Deleted>(answer)) return is_answered(one->refused);
    if (const auto* one = std::get_if<Released>(answer)) return is_answered(one->outcome);
    if (const auto* one = std::get_if<Looked>(answer)) return is_answered(one->status);
    if (const auto* one = std::get_if<WorkersListed>(answer)) return is_answered(one->list);
    if (const auto* one = std::get_if<ReadyListed>(answer)) return is_answered(one->page);
    return {};
}

void answered(State& state, Answered&& event) {
    if (event.lane == Lane::slot) --state.slots.at(event.slot).tasks;
    if (const auto has_answer = answer_of_broker(event); has_answer && event.lane != Lane::renewals)
        note_request_ended(state, *has_answer);
    std::visit(
        [&]<class Answer>(Answer& answer) {
            if constexpr (std::is_same_v<Answer, Received>) {
                on(state, event.slot, event.lane, std::move(answer));
            } else if constexpr (std::is_same_v<Answer, Finished>) {
                confirm(state, answer.confirmed);
                reject(state, answer.rejected);
                if (answer.is_late) note_reader(state, ReaderIs::late);
            } else if constexpr (requires { on(state, event.slot, std::move(answer)); }) {
                on(state, event.slot, std::move(answer));
            } else if constexpr (!std::is_same_v<Answer, std::monostate>) {
                on(state, std::move(answer));
            }
        },
        event.answer);
}

/// Gives out all tasks that the state calls for.
void advance(State& state) {
    renew_leases(state);
    for (std::uint32_t slot = 0; slot < state.slots.size(); ++slot) {
        hand_over(state, slot);
        ask(state, slot);
    }
    check_cancels(state);
    advance_ending(state);
    abandon_if_hopeless(state);
    wake_at(state, state.table.next_turn());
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
            note_reader(state, *reader);
        } else if (const auto* retrying = std::get_if<Retrying>(&event)) {
            on(state, *retrying);
        } else if (std::holds_alternative<Signalled>(event)) {
            note_signal(state);
        }
    }
    advance(state);
    return std::exchange(state.actions, {});
}

void give(State& state, Lane lane, std::uint32_t slot, Work work) {
    const bool is_prompt_request = lane == Lane::slot
                                       ? !std::holds_alternative<Receive>(work) &&
                                             !std::holds_alternative<Start>(work) &&
                                             !std::holds_alternative<PrintUnstored>(work) &&
                                             !std::holds_alternative<Finish>(work)
                                       : lane != Lane::renewals;
    if (is_prompt_request) note_request(state);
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
