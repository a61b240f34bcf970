#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "cli/errors.h"
#include "cli/print.h"
#include "config/values.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

/// A message that came ahead goes back to the queue if it has waited this long for the output.
constexpr Duration slow_output{1'000};
constexpr std::uint32_t unread_max = 256;  // More leases could not be renewed in time.

/// A lease is renewed when a third of it has passed.
Duration renewed_after(std::chrono::seconds length) { return Duration{length} / 3; }

std::size_t hash_of_id(const client::Message& message) {
    return std::hash<std::string>{}(message.id);
}

/// Returns whether `later` is another delivery of `earlier`. Copies of a published message that
/// were stored before format 13 have no number, but dead letters also differ in their origins.
bool is_redelivery(const client::Message& earlier, const client::Message& later) {
    const auto origin = [](const client::Message& one) {
        return one.origin ? one.origin->queue : "";
    };
    return earlier.id == later.id && earlier.copy == later.copy && earlier.body == later.body &&
           origin(earlier) == origin(later);
}

/// Returns whether a message has come again because its lease expired while we hold it. The work on
/// it then goes on under the new lease. A program that has released its own message wants it again.
bool replaces_held(State& state, const std::shared_ptr<client::Message>& message,
                   const Lease& lease) {
    const bool is_forwarded = state.rules.use == Rules::Use::forward;
    const auto [first, last] = state.by_id.equal_range(hash_of_id(*message));
    for (auto entry = first; entry != last; ++entry) {
        auto& held = state.table.at(entry->second);
        if (held.arrived == state.now.steady || !is_redelivery(*held.message, *message)) continue;
        if (held.phase == Phase::settling && state.rules.end.are_ready && !held.run)
            state.left_behind.insert(identity_of(*message));
        // A jump of the broker's clock makes a message older.
        const bool has_expired =
            (!held.lease.has_ended_early && !held.lease.is_in_time(state.now)) ||
            held.message->enqueued - message->enqueued > std::chrono::seconds{1};
        if (held.phase < Phase::waiting || held.phase > Phase::passed ||
            !(is_forwarded || has_expired))
            continue;
        held.message = message;
        held.lease = lease;
        state.next_turn = std::min(state.next_turn, lease.due);
        if (!state.rules.end.is_one_batch) ++state.wanted;
        if (state.rules.use == Rules::Use::run)
            say(state,
                "a job was redelivered because its lease expired; it is still running, and is not "
                "started twice");
        return true;
    }
    return false;
}

/// A message that a drain has dealt with comes again. It must not take the place of another one.
void note_repeat(State& state) {
    if (!state.rules.keeps) return void(++state.wanted);
    const auto lease = usual_lease(state).value_or(std::chrono::seconds{0});
    stop(state, fail(Code::partial,
                     "stopped after " + counted(state.passed, "message") +
                         ": with --no-ack the first ones become visible again after " +
                         config::format_duration(lease) +
                         ", and would be printed twice. Use a longer --visibility-timeout, or look "
                         "without receiving: cmq queue peek " +
                         state.rules.queue));
}

/// Only a first receive tells how long its lease is, in whole seconds. Any other lease is renewed
/// as soon as the shortest one would be.
Lease first_lease(const State& state, const client::Message& message, Now leased) {
    constexpr std::chrono::seconds shortest{1};
    const auto told =
        std::chrono::floor<std::chrono::seconds>(message.next_visible - message.first_received);
    const auto known = message.receives == 1 ? std::max(shortest, told) : shortest;
    return {message.receives == 1 ? known : usual_lease(state).value_or(known), leased,
            leased.steady + renewed_after(known)};
}

/// Returns when a message must be renewed, or released because it came ahead.
Steady next_turn(const Held& held) {
    const bool is_spare = held.is_ahead && held.phase == Phase::waiting;
    return is_spare ? std::min(held.lease.due, held.arrived + slow_output) : held.lease.due;
}

/// Returns how many messages the output may get now. The reader of a pipe may stop after any
/// message that it has read, and loses what it has buffered. So at first it gets one message at a
/// time, and more as it keeps reading: `| head -3` removes three messages.
std::uint32_t room_in_output(const State& state, const Slot& slot) {
    constexpr std::uint64_t trust = 8;  // messages to print before one more goes ahead
    if (!has_reader(state)) return state.rules.batch;
    const auto unread = slot.count(Phase::passed);
    // Pacing a --count would let its first messages come again, in place of later ones.
    if (state.rules.keeps)
        return unread < unread_max || !state.rules.end.is_stream() ? state.rules.batch : 0;
    const auto step = std::clamp<std::uint64_t>(state.passed / trust, 1, batch_max);
    const auto most = std::clamp<std::uint64_t>(state.passed / (2 * trust), step, unread_max);
    return unread + step <= most ? static_cast<std::uint32_t>(step) : 0;
}

/// Reports printed or forwarded messages whose delete has failed.
void note_undeleted(State& state, const Deleted& answer) {
    const auto& refused = answer.refused;
    const auto count = refused ? refused->size() : answer.task.keys.size();
    const auto& why = refused ? refused->front().error : refused.error();
    state.undeleted += count;
    if (state.rules.end.are_ready)
        for (const auto key : answer.task.keys)
            state.left_behind.insert(identity_of(*state.table.at(key).message));
    if (is_queue_missing(why)) return say_news(state, "the queue was deleted");
    say_news(state, std::to_string(count) +
                        (state.rules.use == Rules::Use::print ? " printed" : " moved") +
                        (why.code == Code::unknown_outcome
                             ? " but may not have been deleted, so they may be delivered again: "
                             : " but not deleted, so they will be delivered again: ") +
                        why.message);
}

}  // namespace

std::uint32_t load(const State& state, const Slot& slot) {
    const bool is_read = has_reader(state) && (!state.rules.keeps || slot.is_idle);
    return slot.asked + slot.count(Phase::hiding) + slot.count(Phase::waiting) +
           slot.count(Phase::working) + (is_read ? slot.count(Phase::passed) : 0) +
           slot.count(Phase::settling);
}

bool is_busy(const State& state) {
    return std::ranges::any_of(
        state.slots, [&state](const Slot& slot) { return load(state, slot) > slot.asked; });
}

bool is_leased(const State& state, Key key, Now now) {
    const auto& lease = state.table.at(key).lease;
    return !lease.has_ended_early && lease.is_in_time(now);
}

void set_phase(State& state, Held& held, Phase phase) {
    auto& slot = state.slots[held.slot];
    --slot.count(held.phase);
    ++slot.count(held.phase = phase);
}

void remove(State& state, Key key) {
    const auto entry = state.table.extract(key);
    const auto& held = entry.mapped();
    --state.slots[held.slot].count(held.phase);
    const auto [first, last] = state.by_id.equal_range(hash_of_id(*held.message));
    state.by_id.erase(
        std::find_if(first, last, [key](const auto& one) { return one.second == key; }));
    ++state.activity;
    state.active_at = state.now.steady;
    state.next_look = {};
    state.empty_since.reset();
}

void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            bool is_ahead) {
    const bool overtakes = is_ahead && state.has_gap;
    resize_window(state, messages);
    const auto batch = std::make_shared<std::vector<client::Message>>(std::move(messages));
    const auto lane = is_ahead || batch->size() > 1 ? Lane::settles : Lane::slot;
    ++state.activity;
    state.empty_since.reset();
    std::vector<Key> unwanted;
    for (auto& one : *batch) {
        const std::shared_ptr<client::Message> message(batch, &one);
        const auto lease = first_lease(state, one, leased);
        // `cmq chaos` repeats a message as a first receive, and a target must get it only once.
        const bool may_be_known = one.receives > 1 || state.rules.use == Rules::Use::forward;
        if (may_be_known && replaces_held(state, message, lease)) continue;
        const bool is_repeat = may_be_known && state.left_behind.contains(identity_of(one));
        if (is_repeat) note_repeat(state);
        const auto key = state.next_key++;
        auto& held =
            state.table[key] = {Phase::waiting, slot, message, lease, state.now.steady, is_ahead};
        ++state.slots[slot].count(held.phase);
        state.by_id.emplace(hash_of_id(one), key);
        state.next_turn = std::min(state.next_turn, next_turn(held));
        if (overtakes) {
            unwanted.push_back(key);
            continue;
        }
        state.slots[slot].waiting.push_back(key);
        if (!state.rules.hides_for || state.stage != Stage::running) continue;
        set_phase(state, held, Phase::hiding);
        held.lease.due = Steady::max();
        give(state, lane, slot, Extend{key, one.handle, *state.rules.hides_for, state.now});
    }
    state.wanted += unwanted.size();
    release_unseen(state, unwanted);
}

std::optional<std::chrono::seconds> usual_lease(const State& state) {
    if (!state.rules.hides_for && !state.queue) return {};
    const std::chrono::seconds own{state.queue ? state.queue->attributes.visibility_timeout : 0};
    return std::max(
        {state.rules.hides_for.value_or(own), state.rules.renewal_min, std::chrono::seconds{1}});
}

void renew_leases(State& state) {
    constexpr Duration until_attributes{50};
    if (state.now.steady < state.next_turn) return;
    state.next_turn = Steady::max();
    bool is_output_slow = false;
    for (auto& [key, held] : state.table) {
        auto& lease = held.lease;
        if (next_turn(held) > state.now.steady) {
            state.next_turn = std::min(state.next_turn, next_turn(held));
        } else if (held.is_ahead && held.phase == Phase::waiting) {
            is_output_slow = true;
        } else if (const auto usual = usual_lease(state); usual || held.message->receives == 1) {
            lease.due = Steady::max();
            const auto length = std::max(lease.length, usual.value_or(lease.length));
            give(state, Lane::renewals, held.slot,
                 Extend{key, held.message->handle, length, state.now});
        } else {
            want_attributes(state);
            state.next_turn = std::min(state.next_turn, state.now.steady + until_attributes);
        }
    }
    if (!is_output_slow) return;
    release_waiting(state, 0, [](const Held& held) { return held.is_ahead; });
    state.keeps_up = false;
    state.next_turn =
        state.now.steady;  // Their leases are due in turn, should the releases take long.
}

void on(State& state, Extended&& answer) {
    const auto& [task, until, own_timeout] = answer;
    const auto found = state.table.find(task.key);
    if (found == state.table.end() || found->second.message->handle != task.handle) return;
    auto& held = found->second;
    auto& lease = held.lease;
    const bool is_refused = !until && until.error().code == Code::not_found;
    if (held.phase == Phase::hiding && is_refused) {  // Its lease has ended, so it comes again.
        std::erase(state.slots[held.slot].waiting, task.key);
        ++state.wanted;
        return remove(state, task.key);
    }
    if (held.phase == Phase::hiding) {
        if (until) held.message->next_visible = *until;
        set_phase(state, held, Phase::waiting);
    }
    if (own_timeout) {
        lease.renewed = state.now;
        lease.due = state.now.steady + renewed_after(std::min(*own_timeout, lease.length));
    } else if (until) {
        lease = {task.length, task.asked, task.asked.steady + renewed_after(task.length)};
    } else if (is_refused) {
        lease.has_ended_early = lease.is_in_time(state.now);
    } else {
        lease.due = task.asked.steady + renewed_after(lease.length) / 4;
    }
    state.next_turn = std::min(state.next_turn, next_turn(held));
}

void hand_over(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    // The reader may never begin, so other consumers get the messages behind the printed one.
    if (state.reader == ReaderIs::absent)
        release_waiting(state, slot, [](const Held&) { return true; });
    if (state.stage != Stage::running || its.tasks > 0 || its.waiting.empty()) return;
    if (state.is_delete_unanswered && state.rules.use == Rules::Use::print &&
        !state.rules.end.is_never())
        return stop(state,
                    fail(Code::partial,
                         "the broker does not answer; printed messages may be delivered again"));
    if (state.rules.use == Rules::Use::forward && state.now.steady >= state.rules.deadline)
        return stop(state, tl::unexpected(out_of_time(state)));
    Start start;
    const auto count = std::min<std::size_t>(room_in_output(state, its), its.waiting.size());
    for (std::size_t at = 0; at < count; ++at) {
        const auto& held = state.table.at(its.waiting[at]);
        if (held.phase == Phase::hiding) return;
        start.keys.push_back(its.waiting[at]);
        start.messages.emplace_back(held.message);
    }
    // A sender reads the response and standard error of its job, so no other message shares that
    // run.
    const auto is_awaited = [](const auto& message) { return message->output_bytes_max > 0; };
    if (state.rules.use == Rules::Use::run && std::ranges::any_of(start.messages, is_awaited)) {
        start.keys.resize(1);
        start.messages.resize(1);
    }
    for (const auto key : start.keys) {
        set_phase(state, state.table.at(key), Phase::working);
        its.waiting.pop_front();
    }
    if (count > 0) give(state, Lane::slot, slot, std::move(start));
}

void on(State& state, Passed&& answer) {
    const auto& keys = answer.task.keys;
    state.passed += answer.count;
    reject(state, answer.rejected);
    std::vector<Key> unseen;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        if (at < answer.count && state.rules.keeps && state.rules.end.are_ready)
            state.left_behind.insert(identity_of(*answer.task.messages[at]));
        const auto held = state.table.find(keys[at]);
        if (held == state.table.end() || held->second.phase != Phase::working) continue;
        at < answer.count ? set_phase(state, held->second, Phase::passed)
                          : unseen.push_back(keys[at]);
        if (!state.rules.is_paced || state.rules.keeps)
            state.keeps_up = state.now.steady < held->second.arrived + slow_output / 4;
    }
    if (!answer.status || answer.count < keys.size()) stop(state, std::move(answer.status));
    confirm(state, answer.confirmed);
    release_unseen(state, unseen);
    if (state.reader == ReaderIs::awaiting_exit) state.keeps_up = true;
}

void confirm(State& state, const std::vector<Key>& keys) {
    if (keys.empty()) return;
    if (state.rules.is_paced && !state.rules.keeps)
        state.keeps_up = state.now.steady < state.table.at(keys.back()).arrived + slow_output / 4;
    if (state.rules.keeps) {
        for (const auto key : keys) remove(state, key);
        return;
    }
    const auto& slot = state.slots.front();
    const bool is_alone =
        state.window == 1 && slot.tasks + slot.asked == 0 && keys.size() <= batch_max;
    for (std::size_t first = 0; first < keys.size(); first += batch_max) {
        Delete task;
        for (const auto key : std::span(keys).subspan(
                 first, std::min<std::size_t>(batch_max, keys.size() - first))) {
            auto& held = state.table.at(key);
            set_phase(state, held, Phase::settling);
            task.keys.push_back(key);
            task.handles.push_back(held.message->handle);
        }
        if (is_alone) task.next = claim_with_delete(state, 0, keys.size());
        give(state, is_alone ? Lane::slot : Lane::settles, 0, std::move(task));
    }
}

void reject(State& state, const std::vector<Rejected>& messages) {
    for (const auto& [key, reason] : messages)
        release(state, Lane::settles, {.key = key, .failure = client::Failure{reason}});
}

void on(State& state, std::uint32_t slot, Deleted&& answer) {
    state.is_delete_unanswered = !answer.refused && is_silence(answer.refused.error().code);
    if (state.rules.use == Rules::Use::run) {
        report_delete(state, state.table.at(answer.task.keys.front()), answer);
    } else if (!answer.refused || !answer.refused->empty()) {
        note_undeleted(state, answer);
    }
    for (const auto key : answer.task.keys) remove(state, key);
    note_next(state, slot, answer);
}

void release_waiting(State& state, std::uint32_t slot,
                     const std::function<bool(const Held&)>& is_chosen) {
    std::vector<Key> keys;
    std::erase_if(state.slots[slot].waiting, [&](Key key) {
        if (is_chosen(state.table.at(key))) keys.push_back(key);
        return !keys.empty() && keys.back() == key;
    });
    if (keys.empty()) return;
    state.window = 1;
    state.has_gap = true;
    if (!state.rules.end.is_one_batch) state.wanted += keys.size();
    release_unseen(state, keys);
}

void release_unseen(State& state, const std::vector<Key>& keys) {
    const bool are_many = keys.size() > 1 && state.rules.use != Rules::Use::run;
    for (const auto key : keys) release(state, are_many ? Lane::settles : Lane::slot, {key});
}

void release(State& state, Lane lane, Release task) {
    auto& held = state.table.at(task.key);
    set_phase(state, held, Phase::settling);
    task.handle = held.message->handle;
    give(state, lane, held.slot, std::move(task));
}

void on(State& state, Released&& answer) {
    state.is_release_unanswered |= !answer.outcome && is_silence(answer.outcome.error().code);
    auto& held = state.table.at(answer.task.key);
    if (!held.run || report_release(state, held, answer)) remove(state, answer.task.key);
}

}  // namespace cmq::cmd::receiving
