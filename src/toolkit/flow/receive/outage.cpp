// Changes State::outage: how long the consumer waits for a broker that does not serve it.
#include <algorithm>
#include <utility>

#include "cli/errors.h"
#include "client/connection.h"
#include "client/retry.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

/// A broker that never answered may be a wrong address, which is reported at once. One that took
/// the request was there: a proxy may have cut the connection because it was silent.
bool is_worth_awaiting(const State& state, const Error& error) {
    const auto& end = state.rules.end;
    const bool was_there = state.outage.was_reached ||
                           (end.is_stream() ? client::is_rate_limited(error)
                                            : end.wait && error.code == Code::unknown_outcome);
    return (was_there || state.rules.retry_for) &&
           client::next_after(error, {.was_reached = was_there, .insists = true}) ==
               client::Next::retry;
}

/// Records a failed attempt. The broker has not served the consumer since `unserved_since`.
void note_attempt(State& state, const Error& error, Steady unserved_since) {
    auto& outage = state.outage;
    if (!outage.failed_at) {
        outage.failed_at = state.now.steady;
        outage.began = unserved_since;
    }
    // A rate limit is no outage: a stream goes on for as long as its messages take.
    if (client::is_rate_limited(error) && state.rules.end.is_stream())
        outage.began = state.now.steady;
}

/// Returns whether the time limit of the present outage has not passed.
bool has_time(const State& state) {
    const auto& rules = state.rules;
    const auto now = state.now.steady;
    if (rules.retry_for) return now < state.outage.failed_at.value_or(now) + *rules.retry_for;
    // A short --wait ends the receives, but a delete must outlast an election.
    const auto limit = rules.end.outage.value_or(
        std::max(rules.end.wait.value_or(Duration{0}), client::Options{}.patience));
    if (limit == forever) return true;
    return now < (rules.timeout ? state.ending.deadline : state.outage.began + limit);
}

Error as_reported(const State& state, Error error) {
    if (error.code == Code::timed_out && !state.rules.timeout) error.code = Code::unreachable;
    return error;
}

void pause_receives(State& state, const Error& error) {
    constexpr Duration first_pause{100}, longest_pause{3'000};
    auto& outage = state.outage;
    const auto now = state.now.steady, since = outage.failed_at.value_or(now);
    outage.was_reached = true;
    outage.is_answering = false;
    state.actions.notices.push_back({.kind = Notice::Kind::waiting, .error = error});
    // The client has already repeated a throttled request with longer pauses.
    outage.paused_until = now + first_pause;
    if (!client::is_rate_limited(error))
        outage.paused_until = std::min(outage.paused_until + (now - since), now + longest_pause);
    if (state.rules.retry_for)
        outage.paused_until = std::min(outage.paused_until, since + *state.rules.retry_for);
}

}  // namespace

bool is_outage(const Error& error) {
    return is_silence(error.code) || error.code == Code::unavailable;
}

void note_request(State& state) {
    if (state.outage.requests++ == 0) state.outage.silent_since = state.now.steady;
}

void note_request_ended(State& state, bool is_answered) {
    --state.outage.requests;
    if (is_answered) state.outage.silent_since = state.now.steady;
}

void end_outage(State& state) {
    auto& outage = state.outage;
    if (std::exchange(outage.failed_at, {}))
        state.actions.notices.push_back({Notice::Kind::resumed});
    outage.was_reached = outage.is_answering = true;
    outage.answered_at = state.now.steady;
}

void on(State& state, const Retrying& event) {
    auto& outage = state.outage;
    if (!is_outage(event.error)) outage.silent_since = state.now.steady;
    note_attempt(state, event.error, outage.silent_since);
    if (outage.expired || has_time(state)) return;
    outage.expired = event.error;
    if (is_silence(event.error.code)) outage.expired->code = Code::unreachable;
}

void note_failure(State& state, const Error& error) {
    auto& outage = state.outage;
    if (state.ending.reader == ReaderIs::gone)
        return;  // The receive was cancelled for that reason.
    if (error.code == Code::timed_out && state.now.steady >= state.ending.deadline) {
        const bool has_just_answered =
            outage.is_answering && state.now.steady < outage.answered_at + client::late_answer_time;
        return stop_at_deadline(state, has_just_answered ? "" : error.message);
    }
    if (outage.expired) return give_up(state, *outage.expired);
    note_attempt(state, error, std::max(state.ending.active_at, outage.answered_at));
    const bool may_pass = is_worth_awaiting(state, error);
    const bool ends_with_wait = !state.rules.end.outage && !state.rules.retry_for;
    if (may_pass && (ends_with_wait ? rest_of_wait(state) > Duration{0} : has_time(state)))
        return pause_receives(state, error);
    auto told = as_reported(state, error);
    if (error.code == Code::unknown_outcome)
        told.message +=
            "; messages in the answer will be delivered again after the visibility timeout";
    if (may_pass) outage.expired = told;
    give_up(state, told);
}

void give_up(State& state, const Error& error) {
    state.outage.is_cause_of_stop |= state.ending.status.has_value();
    stop(state, tl::unexpected(error));
}

void abandon_if_hopeless(State& state) {
    constexpr Duration last_chance{2'500};  // With the hang-up, a signal takes under five seconds.
    auto& outage = state.outage;
    const auto now = state.now.steady;
    if (state.ending.is_signalled || now >= state.ending.deadline)
        outage.urged_at = std::min(outage.urged_at, now);
    if (outage.requests == 0 || outage.is_abandoned) return;
    const auto since =
        outage.expired ? outage.silent_since : std::max(outage.silent_since, outage.urged_at);
    if (since == Steady::max()) return wake_at(state, state.ending.deadline);
    const auto at = std::max(since + last_chance, jobs_need_broker_until(state));
    if (now < at) return wake_at(state, at);
    outage.is_abandoned = state.actions.abandons_requests = true;
}

}  // namespace cmq::cmd::receiving
