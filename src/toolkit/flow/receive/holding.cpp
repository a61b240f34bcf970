// Changes State::holding and State::table: the way of each message from its arrival to its delete
// or release.
#include <algorithm>
#include <functional>
#include <set>
#include <span>
#include <utility>

#include "api/outcomes.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "config/values.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

constexpr std::uint32_t unread_max = 256;  // More leases could not be renewed in time.

void remove(State& state, Key key) {
    const auto& held = state.table.at(key);
    --state.slots[held.slot].count(held.phase);
    state.table.erase(key);
    note_departure(state);
}

/// Returns whether the work on `held` goes on under the lease of its new delivery `later`. It does
/// if the old lease has expired. A program that has released its own message wants it again.
bool is_continued_by(const State& state, const Held& held, const client::Message& later) {
    if (held.phase == Phase::returned || (held.phase == Phase::waiting && is_drain(state)))
        return true;
    if (held.phase < Phase::waiting || held.phase > Phase::passed) return false;
    // A jump of the broker's clock makes a message older.
    return state.rules.use == Rules::Use::forward || held.lease.has_lapsed(state.now) ||
           held.message->enqueued - later.enqueued > std::chrono::seconds{1};
}

struct Arrival {
    enum class Kind : std::uint8_t {
        fresh,
        continuing,  // It replaces the held delivery `earlier`.
        returned     // This drain has started it before.
    };
    Kind kind = Kind::fresh;
    Key earlier = 0;
};

Arrival classify(const State& state, const client::Message& message) {
    // `cmq chaos` repeats a message as a first receive, and a target must get it only once.
    if (message.receives == 1 && state.rules.use != Rules::Use::forward) return {};
    const auto& started = state.holding.started;
    bool was_started = is_started_and_rewound(state, message) ||
                       (!started.empty() && started.contains(fingerprint_of(message)));
    for (const auto key : state.table.deliveries_of(message)) {
        const auto& held = state.table.at(key);
        if (held.arrived == state.now.steady) continue;       // One answer has no message twice.
        if (state.cancels.confirmed.contains(key)) continue;  // This is a retry by the sender.
        if (is_continued_by(state, held, message)) return {Arrival::Kind::continuing, key};
        was_started = was_started || held.is_started;
    }
    return {was_started && is_drain(state) ? Arrival::Kind::returned : Arrival::Kind::fresh};
}

void replace_delivery(State& state, Key key, std::shared_ptr<client::Message> message, Now leased) {
    auto& held = state.table.at(key);
    held.message = std::move(message);
    begin_lease(state, key, leased);
    if (state.rules.use == Rules::Use::run && held.phase == Phase::working)
        say(state,
            "a job was redelivered because its lease expired; it is still running, and is not "
            "started twice");
}

void stop_at_kept_message(State& state) {
    const auto lease = usual_lease(state).value_or(std::chrono::seconds{0});
    stop(state, fail(Code::partial,
                     "stopped after " + counted(state.holding.passed, "message") +
                         ": with --no-ack the first ones become visible again after " +
                         config::format_duration(lease) +
                         ", and would be printed twice. Use a longer --visibility-timeout, or look "
                         "without receiving: cmq queue peek " +
                         state.rules.queue));
}

/// Returns true, too, while the queue's settings are unknown.
bool may_be_fifo(const State& state) { return !state.queue || state.queue->attributes.fifo; }

/// Returns whether a second connection for deletes saves more than it costs on a local network. It
/// does not for less than a full batch, nor for bodies of which an answer holds less than that.
bool needs_second_connection(const State& state) {
    const std::size_t held = load(state, state.slots.front());
    return state.table.added() >= batch_max &&
           state.table.body_bytes() * batch_max <= held * broker::answer_bytes_max;
}

/// Sends the deletes that are due. Without a window they use the slot's own connection, unless they
/// would keep the slot from feeding its pipe. They then gather behind the delete that is under way.
/// The last ones of a batch do not wait, except in a FIFO queue: a crash there must not bring back
/// a message whose successor is gone.
void send_deletes(State& state) {
    auto& holding = state.holding;
    const auto& slot = state.slots.front();
    const bool has_window = state.prefetch.window > 1;
    const bool feeds_pipe = state.rules.is_paced && needs_second_connection(state) &&
                            load(state, slot) > slot.count(Phase::settling);
    const bool gathers = !has_window && state.rules.is_paced && (feeds_pipe || may_be_fifo(state));
    if (gathers && holding.deletes > 0) return;
    const auto keys = std::exchange(holding.due, {});
    const std::size_t most = has_long_batches(state) ? long_batch_max : batch_max;
    const bool is_alone =
        !has_window && !feeds_pipe && slot.tasks + slot.asked == 0 && keys.size() <= most;
    for (std::size_t first = 0; first < keys.size(); first += most) {
        const auto some = std::span(keys).subspan(first, std::min(most, keys.size() - first));
        Delete task;
        task.keys.assign(some.begin(), some.end());
        task.handles.reserve(some.size());
        for (const auto key : some) task.handles.push_back(state.table.at(key).message->handle);
        if (is_alone) task.next = claim_with_delete(state, 0, keys.size());
        ++holding.deletes;
        give(state, is_alone ? Lane::slot : Lane::settles, 0, std::move(task));
    }
}

void delete_passed(State& state, const std::vector<Key>& keys) {
    if (keys.empty()) return;
    for (const auto key : keys) set_phase(state, state.table.at(key), Phase::settling);
    state.holding.due.insert(state.holding.due.end(), keys.begin(), keys.end());
    send_deletes(state);
}

/// Deletes those of `keys` that have returned although the work on them was done.
void delete_returned(State& state, const std::vector<Key>& keys) {
    auto& started = state.holding.started;
    std::vector<Key> passed;
    for (const auto key : keys) {
        if (!state.table.contains(key) || state.table.at(key).phase != Phase::returned) continue;
        auto& held = state.table.at(key);
        const auto found = started.find(fingerprint_of(*held.message));
        if (found == started.end() || !found->second.is_done) continue;
        const auto earlier = std::move(started.extract(found).mapped());
        if (earlier.is_counted) --state.holding.undeleted;
        held.run = earlier.run;
        held.run ? delete_returned_job(state, key) : passed.push_back(key);
    }
    delete_passed(state, passed);
}

/// Makes a drain recognize a started message that leaves without a confirmed delete.
void remember(State& state, const Held& held, Started what) {
    if (is_drain(state) && state.ending.stage != Stage::releasing)
        state.holding.started[fingerprint_of(*held.message)] = std::move(what);
}

/// Returns how many messages the output may get now. The reader of a pipe may stop after any
/// message that it has read, and loses what it has buffered. So at first it gets one message at a
/// time, and more as it keeps reading: `| head -3` removes three messages.
std::uint32_t room_in_output(const State& state, const Slot& slot) {
    constexpr std::uint64_t trust = 8;  // messages to print before one more goes ahead
    // Only long receives show that the output is fast: what has started can no longer go back.
    if (!has_reader(state)) return receive_size(state);
    const auto unread = slot.count(Phase::passed);
    // Pacing a --count would let its first messages come again, in place of later ones.
    if (state.rules.keeps)
        return unread < unread_max || !state.rules.end.is_stream() ? state.rules.batch : 0;
    const auto passed = state.holding.passed;
    // The deletes of a FIFO queue go one at a time, so a batch in one step may save a round trip.
    const auto step_max = may_be_fifo(state) ? receive_size(state) : batch_max;
    const auto step = std::clamp<std::uint64_t>(passed / trust, 1, step_max);
    const auto most = std::clamp<std::uint64_t>(passed / (2 * trust), step, unread_max);
    return unread + step <= most ? static_cast<std::uint32_t>(step) : 0;
}

/// Returns why the message with `handle` was not deleted. Returns nothing if it has left the queue,
/// also if a purge took it.
std::optional<client::NotDeleted> refusal_of(const Deleted& answer, const std::string& handle) {
    if (!answer.refused) return client::NotDeleted{handle, answer.refused.error()};
    const auto found = std::ranges::find(*answer.refused, handle, &client::NotDeleted::handle);
    if (found == answer.refused->end() || found->lease.outcome == broker::outcomes::gone) return {};
    return *found;
}

/// Returns whether the program or reader of `held` has released it, and so wants it again.
bool was_given_back(const State& state, const Held& held, const client::NotDeleted& refusal) {
    const auto& ended_by = refusal.lease.ended_by;
    if (!ended_by.empty()) return ended_by == broker::lease_ends::release;
    return held.lease.has_ended_early ||
           (refusal.error.code == Code::not_found && held.lease.is_in_time(state.now));
}

/// Reports printed or forwarded messages whose delete has failed. The line has no count, so that a
/// run of failed deletes prints it once.
void report_undeleted(State& state, std::size_t count, const Error& why) {
    state.holding.undeleted += count;
    if (is_queue_missing(why)) return say_news(state, "the queue was deleted");
    say_news(state, std::string("messages were ") +
                        (state.rules.use == Rules::Use::print ? "printed" : "moved") +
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

void set_phase(State& state, Held& held, Phase phase) {
    auto& slot = state.slots[held.slot];
    --slot.count(held.phase);
    ++slot.count(held.phase = phase);
}

void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            Batch kind) {
    const bool is_ahead = kind != Batch::awaited;
    const bool has_groups =
        state.rules.use == Rules::Use::run && state.queue && state.queue->attributes.fifo;
    const auto batch = std::make_shared<std::vector<client::Message>>(std::move(messages));
    const auto lane = is_ahead || batch->size() > 1 ? Lane::settles : Lane::slot;
    note_arrival(state);
    std::vector<Key> unwanted, returned;
    std::set<std::string> blocked;  // FIFO groups whose first message may have failed
    for (auto& one : *batch) {
        std::shared_ptr<client::Message> message(batch, &one);
        const auto arrival = classify(state, one);
        if (arrival.kind == Arrival::Kind::continuing) {
            replace_delivery(state, arrival.earlier, std::move(message), leased);
            if (has_groups) blocked.insert(one.group);
            continue;
        }
        const bool is_skipped = state.rules.use == Rules::Use::forward && one.is_uncommitted();
        if (is_skipped) ++state.holding.skipped;
        const bool has_returned = arrival.kind == Arrival::Kind::returned || is_skipped;
        const auto phase = has_returned ? Phase::returned : Phase::waiting;
        const auto key = state.table.add(
            {phase, slot, std::move(message), {}, state.now.steady, is_ahead, has_returned});
        ++state.slots[slot].count(phase);
        begin_lease(state, key, leased);
        if (has_returned) {
            returned.push_back(key);
            if (has_groups) blocked.insert(one.group);
        } else if (kind == Batch::surplus || blocked.contains(one.group) ||
                   !takes_part(state, one)) {
            unwanted.push_back(key);
        } else {
            admit(state, one);
            state.slots[slot].waiting.push_back(key);
            if (state.rules.hides_for && is_running(state))
                hide(state, lane, key, *state.rules.hides_for);
        }
    }
    if (state.rules.keeps && !returned.empty()) stop_at_kept_message(state);
    delete_returned(state, returned);
    release_unseen(state, unwanted);
}

void end_hiding(State& state, Key key, const Result<Stamp>& until) {
    auto& held = state.table.at(key);
    if (!until && until.error().code == Code::not_found) {  // It comes again.
        std::erase(state.slots[held.slot].waiting, key);
        withdraw(state, *held.message);
        return remove(state, key);
    }
    if (until) held.message->next_visible = *until;
    set_phase(state, held, Phase::waiting);
}

void forget(State& state, Key key) { remove(state, key); }

void hand_over(State& state, std::uint32_t slot) {
    auto& its = state.slots[slot];
    // The reader may never begin, so other consumers get the messages behind the printed one.
    if (state.ending.reader == ReaderIs::absent)
        release_waiting(state, slot, [](const Held&) { return true; });
    if (!is_running(state) || its.tasks > 0 || its.waiting.empty() || stops_if_late(state)) return;
    const bool runs = state.rules.use == Rules::Use::run;
    const auto count = runs ? form_run(state, slot)
                            : std::min<std::size_t>(room_in_output(state, its), its.waiting.size());
    Start start;
    for (std::size_t at = 0; at < count; ++at) {
        const auto& held = state.table.at(its.waiting[at]);
        if (held.phase == Phase::hiding) return;
        start.keys.push_back(its.waiting[at]);
        start.messages.emplace_back(held.message);
    }
    if (runs && count > 0) watch_run(state, start.keys.front());
    for (const auto key : start.keys) {
        auto& held = state.table.at(key);
        set_phase(state, held, Phase::working);
        held.is_started = true;
        note_start(state, *held.message);
        its.waiting.pop_front();
    }
    if (count > 0) give(state, Lane::slot, slot, std::move(start));
}

void on(State& state, Passed&& answer) {
    const auto& keys = answer.task.keys;
    state.holding.passed += answer.count;
    reject(state, answer.rejected);
    std::vector<Key> unseen;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        if (!state.table.contains(keys[at])) continue;
        auto& held = state.table.at(keys[at]);
        if (held.phase != Phase::working) continue;
        at < answer.count ? set_phase(state, held, Phase::passed) : unseen.push_back(keys[at]);
        if (!state.rules.is_paced || state.rules.keeps)
            note_pace(state, state.now.steady < held.arrived + slow_output / 4);
    }
    if (!answer.status || answer.count < keys.size()) stop(state, std::move(answer.status));
    confirm(state, answer.confirmed);
    release_unseen(state, unseen);
    if (state.ending.reader == ReaderIs::stalled) note_pace(state, true);
}

void confirm(State& state, const std::vector<Key>& keys) {
    if (keys.empty()) return;
    if (state.rules.keeps) {
        for (const auto key : keys) {
            remember(state, state.table.at(key), {});
            remove(state, key);
        }
        return;
    }
    if (state.rules.is_paced)
        note_pace(state, state.now.steady < state.table.at(keys.back()).arrived + slow_output / 4);
    delete_passed(state, keys);
}

void reject(State& state, const std::vector<Rejected>& messages) {
    for (const auto& [key, reason] : messages)
        release(state, Lane::settles, {.key = key, .failure = client::Failure{reason}});
}

void on(State& state, std::uint32_t slot, Deleted&& answer) {
    const auto& task = answer.task;
    const bool runs = state.rules.use == Rules::Use::run;
    if (!runs) --state.holding.deletes;
    if (answer.refused) end_outage(state);
    std::vector<Error> errors;
    std::vector<Key> others;  // deliveries that may have arrived before this answer
    for (std::size_t at = 0; at < task.keys.size(); ++at) {
        if (runs) report_delete(state, task.keys[at], answer);
        const auto refusal = refusal_of(answer, task.handles[at]);
        if (refusal) errors.push_back(refusal->error);
        if (refusal || answer.is_assumed) {
            const auto& held = state.table.at(task.keys[at]);
            const bool is_done = !refusal || !was_given_back(state, held, *refusal);
            remember(state, held, {is_done, refusal && !runs, held.run});
            std::ranges::copy(state.table.deliveries_of(*held.message), std::back_inserter(others));
        }
        remove(state, task.keys[at]);
    }
    if (!runs && !errors.empty()) report_undeleted(state, errors.size(), errors.front());
    delete_returned(state, others);
    send_deletes(state);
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
    note_gap(state);
    for (const auto key : keys) withdraw(state, *state.table.at(key).message);
    release_unseen(state, keys);
}

void release_unseen(State& state, const std::vector<Key>& keys) {
    const bool are_many = keys.size() > (state.rules.use == Rules::Use::run ? batch_max : 1);
    for (const auto key : keys) release(state, are_many ? Lane::settles : Lane::slot, {key});
}

void release_remaining(State& state) {
    std::vector<Key> unread, returned;
    for (const auto& [key, held] : state.table.all()) {
        if (held.phase == Phase::passed) unread.push_back(key);
        if (held.phase == Phase::returned) returned.push_back(key);
    }
    if (state.rules.keeps)
        for (const auto key : std::exchange(unread, {})) remove(state, key);
    state.holding.unread = unread.size();
    release_unseen(state, unread);
    release_unseen(state, returned);
}

void release(State& state, Lane lane, Release task) {
    auto& held = state.table.at(task.key);
    set_phase(state, held, Phase::settling);
    task.handle = held.message->handle;
    give(state, lane, held.slot, std::move(task));
}

void on(State& state, Released&& answer) {
    const auto& outcome = answer.outcome;
    auto& held = state.table.at(answer.task.key);
    if (outcome) end_outage(state);
    state.holding.is_release_unanswered |= !outcome && is_silence(outcome.error().code);
    if (!outcome && outcome.error().code != Code::not_found && !held.is_started)
        note_lost(state, 1);
    if (held.run && !report_release(state, held, answer)) return;
    if (held.is_started) remember(state, held, {});
    remove(state, answer.task.key);
}

}  // namespace cmq::cmd::receiving
