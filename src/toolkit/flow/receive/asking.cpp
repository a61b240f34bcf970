#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "cli/print.h"
#include "client/retry.h"
#include "config/values.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

constexpr Duration longest_poll = std::chrono::seconds{broker::polling_wait.most};
constexpr Duration short_poll{1'000};                        // between two looks at the queue
constexpr std::size_t narrow_window = 8, wide_window = 128;  // batches
constexpr std::size_t window_bytes_max = std::size_t{16} << 20U;
/// After a delete has received nothing, so many batches are deleted without a receive. An empty
/// receive counts against the rate limit, which allows only a tenth more receives than sends.
constexpr std::uint32_t plain_deletes_after_miss = 16;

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

Status check_may_ask(const State& state) {
    if (state.reader == ReaderIs::gone)
        return fail(Code::io, "standard output is closed; nothing more is received");
    if (state.now.steady >= state.rules.deadline) return tl::unexpected(out_of_time(state));
    return {};
}

/// Returns how many messages the next receive of a slot asks for, and counts them as under way.
std::uint32_t claim(State& state, std::uint32_t slot) {
    const auto count =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(state.wanted, state.rules.batch));
    state.wanted -= count;
    state.slots[slot].asked += count;
    return count;
}

void give_up_claim(State& state, std::uint32_t slot, std::uint32_t count, std::size_t came) {
    state.slots[slot].asked -= count;
    state.wanted += count - std::min<std::uint64_t>(count, came);
    if (came > 0 && state.rules.end.is_one_batch) state.wanted = 0;
}

/// Returns whether the messages of a lost answer are ready again soon, and have lost no attempt. A
/// single slot runs its jobs in order, which a lost answer would change.
bool drain_may_await_lost(const State& state) {
    constexpr std::int64_t wait_seconds_max = 60;
    if (!state.rules.end.are_ready || state.rules.slots == 1 || state.rules.timeout || !state.queue)
        return false;
    const auto& its = state.queue->attributes;
    return its.visibility_timeout <= wait_seconds_max && its.retry_delay == 0 &&
           its.dead_letters.empty() && !its.results;
}

Duration left_until(const State& state, Steady end) {
    if (end == Steady::max()) return forever;
    return std::max(Duration{0}, std::chrono::ceil<Duration>(end - state.now.steady));
}

/// The wait does not run while any slot is busy, or that one would be left to work alone.
Duration rest_of_wait(const State& state) {
    const auto wait = state.rules.end.wait.value_or(Duration{0});
    return wait == forever || is_busy(state) ? wait : left_until(state, state.active_at + wait);
}

/// Returns how long the broker may hold the next receive; nothing: the setting of the queue.
std::optional<Duration> next_wait(const State& state, const Slot& slot) {
    const auto& end = state.rules.end;
    // Without a limit, the first request must show at once whether the broker is there.
    if (!state.is_answering && (!end.wait || end.is_never())) return Duration{0};
    // A slot cannot see its reader during a request, and must not renew what that has read.
    if (has_reader(state) && slot.count(Phase::passed) > 0) return Duration{0};
    if (!end.wait) return {};
    auto wait = rest_of_wait(state);
    if (end.empty_for) wait = slot.is_idle ? short_poll : Duration{0};
    const bool has_rate = state.queue && state.queue->attributes.rate > 0;
    if (end.are_ready && (has_rate || state.now.steady < state.hidden_until)) wait = short_poll;
    const auto overdue = std::min(longest_poll, left_until(state, slot.retry_overdue));
    return std::min<Duration>({wait, std::chrono::ceil<std::chrono::seconds>(overdue),
                               left_until(state, state.rules.deadline)});
}

/// If we die, the messages in the window lose an attempt, and those that a target has stored may be
/// sent again. A wide window also takes long to release, which a short lease does not allow.
std::size_t widest_window(const State& state) {
    if (!state.queue || !may_run_ahead(*state.queue)) return 1;
    const auto& its = state.queue->attributes;
    if (its.max_receives > 0 || its.results || state.rules.use == Rules::Use::forward)
        return narrow_window;
    const auto seconds =
        static_cast<std::size_t>(std::max<std::int64_t>(its.visibility_timeout, 1));
    return std::min(wide_window, narrow_window * seconds);
}

/// A receive has got nothing. The slot may have to find out why, or whether that is the end.
void note_idle(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    const auto& end = state.rules.end;
    const bool is_overdue = state.now.steady >= its.retry_overdue;
    if (is_overdue) its.retry_overdue = Steady::max();
    if (state.rules.worker_id != 0 && (is_overdue || state.now.steady >= state.next_listing)) {
        state.next_listing = state.now.steady + 2 * short_poll;
        give(state, Lane::slot, slot, ListWorkers{});
    }
    if (end.empty_for) {
        const bool awaits_first =
            taken(state) == 0 &&
            std::chrono::floor<Duration>(state.now.steady - state.begun) < end.first_wait;
        if (awaits_first || is_busy(state) || state.now.steady < state.next_look) return;
        state.next_look = state.now.steady + short_poll / 2;
        give(state, Lane::slot, slot,
             Look{Look::For::emptiness, its.count(Phase::passed), state.activity});
    } else if (end.are_ready && state.queue && state.queue->attributes.rate > 0) {
        give(state, Lane::slot, slot, Look{Look::For::rate});
    } else {
        its.rests = rest_of_wait(state) == Duration{0} && state.now.steady >= state.hidden_until;
    }
}

void check_empty(State& state, const Look& task, const QueueStatus& status) {
    const auto& queue = status.details;
    if (queue.attributes.pause > 0 && queue.ready > 0)
        say_news(state, "the queue is paused; waiting");
    // Another slot may have got a message that arrived after the broker counted.
    if (!status.is_empty || task.activity != state.activity) return state.empty_since.reset();
    // Another consumer may have taken a message that arrived between two looks.
    const auto sent = queue.sent.value_or(0);
    if (!state.empty_since || state.empty_since->second != sent)
        state.empty_since = {state.now.steady, sent};
    if (std::chrono::floor<Duration>(state.now.steady - state.empty_since->first) <
        state.rules.end.empty_for)
        return;
    if (auto text = left_behind(queue, state.rules.queue); !text.empty())
        say_news(state, std::move(text));
    if (state.tally.failed() + state.tally.undeleted() > 0)
        give(state, Lane::slot, 0, ListWorkers{});
    state.has_found_empty = true;
    stop(state);
}

/// Returns whether it is the queue's rate that holds back its ready messages. Where something else
/// may do so, that shows once a permit is overdue.
bool awaits_permit(const State& state, const client::QueueDetails& queue) {
    const auto& its = queue.attributes;
    if (its.rate == 0 || its.pause > 0 || queue.ready == 0) return false;
    if (!its.fifo && (its.max_in_flight == 0 || queue.in_flight == 0)) return true;
    const auto interval = Duration{std::chrono::hours{1}} / its.rate;
    return state.now.steady < state.active_at + interval + 2 * short_poll;
}

/// Explains why fewer messages came than were wanted. Those of a lost answer stay in flight until
/// their leases end. If none is in flight, nothing was lost: a proxy may have cut an idle
/// connection.
void check_shortfall(State& state, const Result<QueueStatus>& status) {
    const auto* queue = status ? &status->details : nullptr;
    if (queue && queue->in_flight == 0 && (state.lost > 0 || queue->attributes.pause == 0)) return;
    if (state.lost > 0)
        return stop(state,
                    fail(taken(state) == 0 ? Code::unknown_outcome : Code::partial,
                         "answers were lost; up to " + counted(state.lost, "message") +
                             " in them will be delivered again after the visibility timeout"));
    if (queue)
        say_news(state, counted(taken(state), "message") + " arrived instead of " +
                            std::to_string(state.rules.end.count) + "; " +
                            where_the_rest_is(*queue));
}

/// A broker that never answered may be a wrong address, which is reported at once. One that took
/// the request was there: a proxy may have cut the connection because it was silent.
bool is_worth_awaiting(const State& state, const Error& error) {
    const auto& end = state.rules.end;
    const bool was_there =
        state.was_reached || (end.is_stream() ? client::is_rate_limited(error)
                                              : end.wait && error.code == Code::unknown_outcome);
    return (was_there || state.rules.retry_for) &&
           client::next_after(error, {.was_reached = was_there, .insists = true}) ==
               client::Next::retry;
}

bool has_patience(const State& state) {
    const auto outage = state.rules.end.outage;
    if (!outage) return rest_of_wait(state) > Duration{0};
    if (*outage == forever) return true;
    if (state.rules.timeout) return state.now.steady < state.rules.deadline;
    return state.now.steady < std::max(state.active_at, state.answered_at) + *outage;
}

/// Pauses after a request has failed, or stops if the error will not pass in time.
void note_failure(State& state, const Error& error) {
    constexpr Duration first_pause{100}, longest_pause{3'000};
    if (state.reader == ReaderIs::gone) return;  // The receive was cancelled for that reason.
    const auto now = state.now.steady;
    if (error.code == Code::timed_out && now >= state.rules.deadline)
        return stop(state,
                    fail(Code::timed_out, out_of_time(state).message + ": " + error.message));
    const auto since = state.gone_since.value_or(now);
    const bool is_throttled = client::is_rate_limited(error);
    // A rate limit is no outage: a stream goes on for as long as its messages take.
    if (is_throttled && state.rules.end.is_stream()) state.answered_at = now;
    const bool may_pass = is_worth_awaiting(state, error);
    const bool has_time =
        state.rules.retry_for ? now < since + *state.rules.retry_for : has_patience(state);
    if (!may_pass || !has_time) {
        if (may_pass) state.actions.notices.push_back({Notice::Kind::gave_up});
        auto told = error;
        if (error.code == Code::timed_out && !state.rules.timeout) told.code = Code::unreachable;
        if (error.code == Code::unknown_outcome)
            told.message +=
                "; messages in the answer will be delivered again after the visibility timeout";
        state.has_receive_failed = true;
        return stop(state, tl::unexpected(std::move(told)));
    }
    state.gone_since = since;
    state.was_reached = true;
    state.is_answering = false;
    state.actions.notices.push_back({.kind = Notice::Kind::waiting, .error = error});
    // The client has already repeated a throttled request with longer pauses.
    state.paused_until = now + first_pause;
    if (!is_throttled)
        state.paused_until = std::min(state.paused_until + (now - since), now + longest_pause);
    if (state.rules.retry_for)
        state.paused_until = std::min(state.paused_until, since + *state.rules.retry_for);
}

}  // namespace

void ask(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    const auto has_room = [&] {
        return state.window > 1
                   ? load(state, its) + state.rules.batch <= state.window * state.rules.batch
                   : load(state, its) + its.tasks == 0;
    };
    while (state.stage == Stage::running && state.wanted > 0 && !its.rests && has_room()) {
        if (const auto allowed = check_may_ask(state); !allowed) return stop(state, allowed);
        if (state.now.steady < state.paused_until)
            return wake_at(state, std::min(state.paused_until, state.rules.deadline));
        if (backs_off(state, slot)) return;
        if (state.window > 1) {
            give(state, Lane::receives, slot, Receive{claim(state, slot), Duration{0}, state.now});
        } else {
            state.has_gap = false;
            give(state, Lane::slot, slot,
                 Receive{claim(state, slot), next_wait(state, its), state.now});
        }
    }
}

Error out_of_time(const State& state) {
    return {Code::timed_out, "--timeout " +
                                 config::format_duration(state.rules.timeout.value_or(forever)) +
                                 " passed after " + counted(taken(state), "message")};
}

std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted) {
    auto& its = state.slots[slot];
    const bool is_last = state.window == 1 && load(state, its) == deleted;
    if (!is_last || state.stage != Stage::running || !check_may_ask(state)) return 0;
    if (!state.rules.end.allows_retries() && !drain_may_await_lost(state)) return 0;
    if (its.plain_deletes == 0) {
        state.has_gap = false;
        return claim(state, slot);
    }
    --its.plain_deletes;
    return 0;
}

void on(State& state, std::uint32_t slot, Lane lane, Received&& answer) {
    auto& messages = answer.messages;
    const auto count = answer.task.count;
    const bool is_ahead = lane == Lane::receives;
    const bool is_empty = !messages && messages.error().code == Code::empty;
    const bool was_trial = answer.task.wait && !state.rules.end.wait;
    give_up_claim(state, slot, count, messages ? messages->size() : 0);
    if ((answer.has_lost_answer && state.rules.end.are_ready) ||
        (!messages && messages.error().code == Code::unknown_outcome))
        state.lost += count;
    if (messages || is_empty) {
        if (std::exchange(state.gone_since, {}))
            state.actions.notices.push_back({Notice::Kind::resumed});
        state.was_reached = state.is_answering = true;
        state.answered_at = state.now.steady;
    }
    state.slots[slot].is_idle = is_empty && !is_ahead;
    if (messages)
        return arrive(state, slot, *std::move(messages), is_ahead ? answer.task.asked : state.now,
                      is_ahead);
    state.window = 1;
    if (is_ahead || state.stage != Stage::running)
        return;  // The next receive meets an error again.
    if (!is_empty) return note_failure(state, messages.error());
    if (!was_trial) note_idle(state, slot);
}

void note_next(State& state, std::uint32_t slot, Deleted& answer) {
    const auto count = answer.task.next;
    if (count == 0) return;
    const auto came = answer.next ? answer.next->size() : 0;
    give_up_claim(state, slot, count, came);
    if (answer.next && came > 0)
        return arrive(state, slot, *std::move(answer.next), state.now, false);
    state.slots[slot].plain_deletes = plain_deletes_after_miss;
    if (answer.next || !state.rules.end.are_ready || !state.queue) return;
    state.lost += count;
    state.hidden_until = state.now.steady +
                         std::chrono::seconds{state.queue->attributes.visibility_timeout} +
                         short_poll;
}

void resize_window(State& state, const std::vector<client::Message>& messages) {
    std::size_t bytes = 1;
    for (const auto& message : messages) bytes += message.body.size();
    const bool is_short = messages.size() < batch_max;
    // The broker may have left out a message that did not fit into the answer.
    if (is_short && bytes + broker::max_message_bytes.most > broker::answer_bytes_max)
        state.has_gap = true;
    if (is_short || state.has_gap || state.rules.use == Rules::Use::run) {
        state.window = 1;
        return;
    }
    if (state.wanted > std::uint64_t{3} * batch_max) want_attributes(state);
    const auto most = std::clamp<std::size_t>(window_bytes_max / bytes, 1, widest_window(state));
    state.window = static_cast<std::uint32_t>(
        std::min<std::size_t>(state.window + (state.keeps_up ? 1 : 0), most));
}

void want_attributes(State& state) {
    if (state.now.steady < state.next_attributes) return;
    state.next_attributes = Steady::max();
    give(state, Lane::renewals, 0, Look{Look::For::attributes});
}

void on(State& state, std::uint32_t slot, Looked&& answer) {
    using enum Look::For;
    const auto& [task, status] = answer;
    if (status) state.queue = status->details;
    if (task.purpose == attributes) {
        state.next_attributes = state.now.steady + std::chrono::seconds{status ? 10 : 1};
    } else if (task.purpose == shortfall) {
        check_shortfall(state, status);
    } else if (state.stage != Stage::running) {
        return;
    } else if (!status) {
        note_failure(state, status.error());
    } else if (task.purpose == emptiness) {
        check_empty(state, task, *status);
    } else {
        state.slots[slot].rests =
            !awaits_permit(state, status->details) && state.now.steady >= state.hidden_until;
    }
}

}  // namespace cmq::cmd::receiving
