// Changes State::prefetch: when the consumer asks for messages, and for how many.
#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

constexpr Duration longest_poll = std::chrono::seconds{broker::polling_wait.most};
constexpr std::size_t narrow_window = 8, wide_window = 128, long_window = 512;  // batches
/// From this window on, receives are long. It is reached only by messages so small that a long
/// batch of them fills half an answer at most.
constexpr std::size_t long_receives_from = 64;
constexpr std::size_t window_bytes_max = std::size_t{16} << 20U;
/// After a delete has received nothing, so many batches are deleted without a receive. An empty
/// receive counts against the rate limit, which allows only a tenth more receives than sends.
constexpr std::uint32_t plain_deletes_after_miss = 16;

/// Returns how many messages the next receive of a slot asks for, and counts them as under way.
std::uint32_t claim(State& state, std::uint32_t slot) {
    const auto& its = state.slots[slot];
    std::uint64_t room = std::max(state.rules.batch, receive_size(state));
    if (state.rules.obstacle_to_sharing)
        room = its.asks_for_one && its.waiting.empty() ? 1 : room - its.waiting.size();
    const auto count = static_cast<std::uint32_t>(
        std::min<std::uint64_t>({wanted(state), room, receive_size(state)}));
    state.prefetch.asked += count;
    state.slots[slot].asked += count;
    return count;
}

void give_up_claim(State& state, std::uint32_t slot, std::uint32_t count) {
    state.prefetch.asked -= count;
    state.slots[slot].asked -= count;
}

/// Returns whether a consumer with a limit can await the messages of a lost answer: they are ready
/// again soon, well before the deadline, and have lost no attempt. They would come out of order, so
/// this is only for jobs, and for printing a FIFO queue, whose groups wait for them.
bool may_await_lost(const State& state) {
    constexpr std::chrono::seconds wait_max{60};
    if (!state.queue || state.rules.use == Rules::Use::forward) return false;
    const auto& its = state.queue->attributes;
    if (state.rules.use == Rules::Use::print && !its.fifo) return false;
    const std::chrono::seconds lease{its.visibility_timeout};
    return lease <= wait_max &&
           state.now.steady + 2 * (lease + short_poll) < state.ending.deadline &&
           its.retry_delay == 0 && its.dead_letters.empty() && !its.results;
}

Duration left_until(const State& state, Steady end) {
    if (end == Steady::max()) return forever;
    return std::max(Duration{0}, std::chrono::ceil<Duration>(end - state.now.steady));
}

/// Returns how long the broker may hold the next receive; nothing: the setting of the queue.
std::optional<Duration> next_wait(const State& state, const Slot& slot) {
    const auto& end = state.rules.end;
    // Without a limit, the first request must show at once whether the broker is there.
    if (!state.outage.is_answering && (!end.wait || end.is_never())) return Duration{0};
    // A slot cannot see its reader during a request, and must not renew what that has read.
    if (has_reader(state) && slot.count(Phase::passed) > 0) return Duration{0};
    const bool awaits_lost = state.now.steady < state.ending.hidden_until;
    if (!end.wait && !awaits_lost) return {};
    auto wait = rest_of_wait(state);
    if (end.empty_for) wait = slot.is_idle ? short_poll : Duration{0};
    const bool has_rate = state.queue && state.queue->attributes.rate > 0;
    if (awaits_lost || (end.are_ready && has_rate)) wait = short_poll;
    const auto overdue = std::min(longest_poll, left_until(state, slot.retry_overdue));
    return std::min<Duration>({wait, std::chrono::ceil<std::chrono::seconds>(overdue),
                               left_until(state, state.ending.deadline)});
}

bool limits_attempts(const broker::Attributes& queue) {
    return queue.max_receives > 0 || queue.results;
}

/// If we die, the messages in the window lose an attempt, and those that a target has stored may be
/// sent again. A wide window also takes long to release, which a short lease does not allow.
std::size_t widest_window(const State& state) {
    if (!state.queue || !may_run_ahead(*state.queue) || state.prefetch.is_flowing) return 1;
    const auto& its = state.queue->attributes;
    if (limits_attempts(its) || state.rules.use == Rules::Use::forward) return narrow_window;
    const auto seconds =
        static_cast<std::size_t>(std::max<std::int64_t>(its.visibility_timeout, 1));
    return std::min(has_long_batches(state) ? long_window : wide_window, narrow_window * seconds);
}

/// A receive has got nothing. The slot may have to find out why, or whether that is the end.
void note_idle(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    const auto& end = state.rules.end;
    const bool is_overdue = state.now.steady >= its.retry_overdue;
    if (is_overdue) its.retry_overdue = Steady::max();
    list_workers(state, slot, is_overdue);
    if (end.empty_for) {
        look_for_emptiness(state, slot);
    } else if (end.are_ready && state.queue && state.queue->attributes.rate > 0) {
        give(state, Lane::slot, slot, Look{Look::For::rate});
    } else {
        its.rests =
            rest_of_wait(state) == Duration{0} && state.now.steady >= state.ending.hidden_until;
    }
}

/// Returns whether it is the queue's rate that holds back its ready messages. Where something else
/// may do so, that shows once a permit is overdue.
bool awaits_permit(const State& state, const client::QueueDetails& queue) {
    const auto& its = queue.attributes;
    if (its.rate == 0 || its.pause > 0 || queue.ready == 0) return false;
    if (!its.fifo && (its.max_in_flight == 0 || queue.in_flight == 0)) return true;
    const auto interval = Duration{std::chrono::hours{1}} / its.rate;
    return state.now.steady < state.ending.active_at + interval + 2 * short_poll;
}

std::size_t bytes_of(const std::vector<client::Message>& messages) {
    std::size_t bytes = 1;
    for (const auto& message : messages) {
        bytes += message.body.size();
        for (const auto& [name, value] : message.attributes) bytes += name.size() + value.size();
    }
    return bytes;
}

/// Returns whether the broker may have left out a message that did not fit into the answer.
bool may_be_cut(std::size_t bytes) {
    return bytes + broker::max_message_bytes.most > broker::answer_bytes_max;
}

/// Returns whether an answer with `count` messages of `bytes` in total calls for single long
/// receives. They take the place of a window that could not hold more, and save its connections and
/// round trips. As with a window, a long batch of such messages fills half an answer at most.
bool shows_flow(const State& state, std::size_t count, std::size_t bytes) {
    static_assert(narrow_window * batch_max == long_batch_max);
    if (!has_long_batches(state) || count < batch_max) return false;
    const auto& its = state.queue->attributes;
    const bool is_rest_short =
        state.prefetch.window == 1 && wanted(state) <= count + long_batch_max;
    return (its.fifo || limits_attempts(its) || is_rest_short) && its.max_in_flight == 0 &&
           its.rate == 0 && 2 * bytes * long_batch_max <= broker::answer_bytes_max * count;
}

/// Widens the prefetch window by the `count` messages of a receive, if that has got all it `asked`
/// for and output keeps up. The window leaves room for the messages to double in size.
void resize_window(State& state, std::uint32_t asked, std::size_t count, std::size_t bytes) {
    const bool is_short = count < std::max(asked, batch_max);
    if (is_short && may_be_cut(bytes)) state.prefetch.has_gap = true;
    if (is_short || state.prefetch.has_gap || state.rules.use == Rules::Use::run) {
        state.prefetch.window = 1;
        return;
    }
    if (wanted(state) > std::uint64_t{3} * batch_max + count) want_attributes(state);
    const auto fitting = window_bytes_max * count / (2 * bytes * batch_max);
    const auto most = std::clamp<std::size_t>(fitting, 1, widest_window(state));
    const auto growth = state.prefetch.keeps_up ? count / batch_max : 0;
    state.prefetch.window =
        static_cast<std::uint32_t>(std::min(state.prefetch.window + growth, most));
}

/// Takes the messages of an answer. A receive cannot limit their bytes, so a prefetched batch goes
/// back if it does not fit, and so do the batches behind it.
void accept(State& state, std::uint32_t slot, std::uint32_t asked,
            std::vector<client::Message>&& messages, Now leased, Batch kind) {
    const auto bytes = bytes_of(messages);
    state.slots[slot].may_get_more = messages.size() == asked || may_be_cut(bytes);
    if (kind == Batch::ahead && state.table.body_bytes() + bytes > window_bytes_max)
        note_gap(state);
    if (kind == Batch::ahead && state.prefetch.has_gap) kind = Batch::surplus;
    // What a slow output leaves of a long batch goes back, so that it blocks no FIFO group.
    if (kind == Batch::awaited && messages.size() > batch_max) kind = Batch::ahead;
    state.prefetch.is_flowing = shows_flow(state, messages.size(), bytes);
    resize_window(state, asked, messages.size(), bytes);
    arrive(state, slot, std::move(messages), leased, kind);
}

}  // namespace

/// The wait does not run while any slot is busy, or that one would be left to work alone.
Duration rest_of_wait(const State& state) {
    const auto wait = state.rules.end.wait.value_or(Duration{0});
    return wait == forever || is_busy(state) ? wait
                                             : left_until(state, state.ending.active_at + wait);
}

std::uint32_t receive_size(const State& state) {
    const auto& prefetch = state.prefetch;
    const bool is_long = (prefetch.window >= long_receives_from && has_long_batches(state)) ||
                         (prefetch.is_flowing && prefetch.keeps_up);
    return is_long ? long_batch_max : std::min(state.rules.batch, batch_max);
}

void ask(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    const auto has_room = [&] {
        if (state.is_serial && (state.prefetch.asked > 0 || is_busy(state))) return false;
        return state.prefetch.window > 1 ? load(state, its) + receive_size(state) <=
                                               state.prefetch.window * state.rules.batch
                                         : load(state, its) + its.tasks == 0;
    };
    while (is_running(state) && wanted(state) > 0 && !its.rests && has_room()) {
        if (state.ending.reader == ReaderIs::gone)
            return stop(state,
                        fail(Code::io, "standard output is closed; nothing more is received"));
        if (stops_if_late(state)) return;
        if (state.now.steady < state.outage.paused_until)
            return wake_at(state, std::min(state.outage.paused_until, state.ending.deadline));
        if (backs_off(state, slot)) return;
        if (state.prefetch.window > 1) {
            give(state, Lane::receives, slot, Receive{claim(state, slot), Duration{0}, state.now});
        } else {
            state.prefetch.has_gap = false;
            give(state, Lane::slot, slot,
                 Receive{claim(state, slot), next_wait(state, its), state.now});
        }
    }
}

void ask_again(State& state) {
    for (auto& slot : state.slots) slot.rests = false;
}

bool fill_batch(State& state, std::uint32_t slot) {
    const auto& its = state.slots[slot];
    if (!its.may_get_more || its.waiting.size() >= state.rules.batch || wanted(state) == 0)
        return false;
    give(state, Lane::slot, slot, Receive{claim(state, slot), Duration{0}, state.now});
    return true;
}

std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted) {
    auto& its = state.slots[slot];
    const bool is_last = state.prefetch.window == 1 && load(state, its) == deleted;
    if (!is_last || !is_running(state) || state.ending.reader == ReaderIs::gone) return 0;
    if (state.outage.expired || state.now.steady >= state.ending.deadline) return 0;
    if (!state.rules.end.allows_retries() && !may_await_lost(state)) return 0;
    if (state.is_serial) return 0;
    if (its.plain_deletes == 0) {
        state.prefetch.has_gap = false;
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
    give_up_claim(state, slot, count);
    state.slots[slot].may_get_more = false;
    // The receive was for a batch that can start without it, or made way for a job that runs alone.
    const bool is_needless =
        state.rules.use == Rules::Use::run &&
        (!state.slots[slot].waiting.empty() || (state.is_serial && is_busy(state)));
    if ((answer.has_lost_answer && state.rules.end.are_ready) ||
        (!messages && messages.error().code == Code::unknown_outcome &&
         (!state.is_serial || is_drain(state))))
        note_lost(state, count);
    if (messages || is_empty) end_outage(state);
    state.slots[slot].is_idle = is_empty && !is_ahead && !is_needless;
    if (messages && is_ahead)
        return accept(state, slot, count, *std::move(messages), answer.task.asked, Batch::ahead);
    if (messages)
        return accept(state, slot, count, *std::move(messages), state.now, Batch::awaited);
    state.prefetch.window = 1;
    state.prefetch.is_flowing = false;
    // The next receive meets an error again.
    if (is_ahead || is_needless || !is_running(state)) return;
    if (!is_empty) return note_failure(state, messages.error());
    end_serial(state);
    if (!was_trial) note_idle(state, slot);
}

void note_next(State& state, std::uint32_t slot, Deleted& answer) {
    const auto count = answer.task.next;
    if (count == 0) return;
    give_up_claim(state, slot, count);
    state.slots[slot].may_get_more = false;
    if (answer.next && !answer.next->empty())
        return accept(state, slot, count, *std::move(answer.next), state.now, Batch::awaited);
    state.slots[slot].plain_deletes = plain_deletes_after_miss;
    if (answer.next || state.rules.end.allows_retries() || !state.queue) return;
    const std::chrono::seconds lease{state.queue->attributes.visibility_timeout};
    note_lost(state, count, state.now.steady + lease + short_poll);
}

void note_pace(State& state, bool keeps_up) { state.prefetch.keeps_up = keeps_up; }

void note_gap(State& state) {
    state.prefetch.window = 1;
    state.prefetch.has_gap = true;
}

void expect_retry(State& state, std::uint32_t slot, Steady time) {
    state.slots[slot].retry_overdue = time;
}

void want_attributes(State& state) {
    if (state.now.steady < state.prefetch.next_attributes) return;
    state.prefetch.next_attributes = Steady::max();
    give(state, Lane::renewals, 0, Look{Look::For::attributes});
}

void on(State& state, std::uint32_t slot, Looked&& answer) {
    using enum Look::For;
    const auto& [task, status] = answer;
    if (status) state.queue = status->details;
    if (task.purpose == attributes) {
        state.prefetch.next_attributes = state.now.steady + std::chrono::seconds{status ? 10 : 1};
    } else if (task.purpose == shortfall) {
        check_shortfall(state, status);
    } else if (!is_running(state)) {
        return;
    } else if (!status) {
        note_failure(state, status.error());
    } else if (task.purpose == emptiness) {
        check_empty(state, task, *status);
    } else {
        state.slots[slot].rests =
            !awaits_permit(state, status->details) && state.now.steady >= state.ending.hidden_until;
    }
}

}  // namespace cmq::cmd::receiving
