#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "cli/errors.h"
#include "cli/print.h"
#include "config/values.h"
#include "flow/receive/machine.h"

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

/// Returns whether `later` is another delivery of `earlier`. Brokers before format 13 do not number
/// the copies of a published message, but dead letters also differ in their origins.
bool is_redelivery(const client::Message& earlier, const client::Message& later) {
    const auto origin = [](const client::Message& one) {
        return one.origin ? one.origin->queue : "";
    };
    return earlier.id == later.id && earlier.copy == later.copy && earlier.body == later.body &&
           origin(earlier) == origin(later);
}

}  // namespace

/// Returns how many messages take up the window of a slot. Those that wait for our own end do not,
/// and kept ones in a pipe only when the queue has no more.
std::uint32_t Machine::load(const Slot& slot) const {
    const bool is_read = has_reader() && (!rules_.keeps || slot.is_idle);
    return slot.asked + slot.count(Phase::hiding) + slot.count(Phase::waiting) +
           slot.count(Phase::working) + (is_read ? slot.count(Phase::passed) : 0) +
           slot.count(Phase::settling);
}

bool Machine::is_busy() const {
    return std::ranges::any_of(slots_,
                               [this](const Slot& slot) { return load(slot) > slot.asked; });
}

bool Machine::is_leased(Key key, Now now) const {
    const auto& lease = held_.at(key).lease;
    return !lease.has_ended_early && lease.is_in_time(now);
}

void Machine::set_phase(Held& held, Phase phase) {
    auto& slot = slots_[held.slot];
    --slot.count(held.phase);
    ++slot.count(held.phase = phase);
}

void Machine::remove(Key key) {
    const auto entry = held_.extract(key);
    const auto& held = entry.mapped();
    --slots_[held.slot].count(held.phase);
    const auto [first, last] = by_id_.equal_range(hash_of_id(*held.message));
    by_id_.erase(std::find_if(first, last, [key](const auto& one) { return one.second == key; }));
    ++activity_;
    active_at_ = now_.steady;
    next_look_ = {};
    empty_since_.reset();
}

/// Puts received messages into the table. Their leases began no earlier than `leased`.
void Machine::arrive(std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
                     bool is_ahead) {
    const bool overtakes = is_ahead && has_gap_;
    resize_window(messages);
    const auto batch = std::make_shared<std::vector<client::Message>>(std::move(messages));
    const auto lane = is_ahead || batch->size() > 1 ? Lane::settles : Lane::slot;
    ++activity_;
    empty_since_.reset();
    std::vector<Key> unwanted;
    for (auto& one : *batch) {
        const std::shared_ptr<client::Message> message(batch, &one);
        const auto lease = first_lease(one, leased);
        // `cmq chaos` repeats a message as a first receive, and a target must get it only once.
        const bool may_be_known = one.receives > 1 || rules_.use == Rules::Use::forward;
        if (may_be_known && replaces_held(message, lease)) continue;
        const bool is_repeat = may_be_known && left_behind_.contains(identity_of(one));
        if (is_repeat) note_repeat();
        const auto key = next_key_++;
        auto& held = held_[key] = {Phase::waiting, slot, message, lease, now_.steady, is_ahead};
        ++slots_[slot].count(held.phase);
        by_id_.emplace(hash_of_id(one), key);
        next_turn_ = std::min(next_turn_, next_turn(held));
        if (overtakes) {
            unwanted.push_back(key);
            continue;
        }
        slots_[slot].waiting.push_back(key);
        if (!rules_.hides_for || stage_ != Stage::running) continue;
        set_phase(held, Phase::hiding);
        held.lease.due = Steady::max();
        give(lane, slot, Extend{key, one.handle, *rules_.hides_for, now_});
    }
    wanted_ += unwanted.size();
    release_unseen(unwanted);
}

/// Returns whether a message has come again because its lease expired while we hold it. The work on
/// it then goes on under the new lease. A program that has released its own message wants it again.
bool Machine::replaces_held(const std::shared_ptr<client::Message>& message, const Lease& lease) {
    const bool is_forwarded = rules_.use == Rules::Use::forward;
    const auto [first, last] = by_id_.equal_range(hash_of_id(*message));
    for (auto entry = first; entry != last; ++entry) {
        auto& held = held_.at(entry->second);
        if (held.arrived == now_.steady || !is_redelivery(*held.message, *message)) continue;
        if (held.phase == Phase::settling && rules_.end.are_ready && !held.run)
            left_behind_.insert(identity_of(*message));
        // A jump of the broker's clock makes a message older.
        const bool has_expired =
            (!held.lease.has_ended_early && !held.lease.is_in_time(now_)) ||
            held.message->enqueued - message->enqueued > std::chrono::seconds{1};
        if (held.phase < Phase::waiting || held.phase > Phase::passed ||
            !(is_forwarded || has_expired))
            continue;
        held.message = message;
        held.lease = lease;
        next_turn_ = std::min(next_turn_, lease.due);
        if (!rules_.end.is_one_batch) ++wanted_;
        if (rules_.use == Rules::Use::run)
            say("a job was redelivered because its lease expired; it is still running, and is not "
                "started twice");
        return true;
    }
    return false;
}

/// A message that a drain has dealt with comes again. It must not take the place of another one.
void Machine::note_repeat() {
    if (!rules_.keeps) return void(++wanted_);
    const auto lease = usual_lease().value_or(std::chrono::seconds{0});
    stop(fail(Code::partial,
              "stopped after " + counted(passed_, "message") +
                  ": with --no-ack the first ones become visible again after " +
                  config::format_duration(lease) +
                  ", and would be printed twice. Use a longer --visibility-timeout, or look "
                  "without receiving: cmq queue peek " +
                  rules_.queue));
}

/// Only a first receive tells how long its lease is, in whole seconds. Any other lease is renewed
/// as soon as the shortest one would be.
Machine::Lease Machine::first_lease(const client::Message& message, Now leased) const {
    constexpr std::chrono::seconds shortest{1};
    const auto told =
        std::chrono::floor<std::chrono::seconds>(message.next_visible - message.first_received);
    const auto known = message.receives == 1 ? std::max(shortest, told) : shortest;
    return {message.receives == 1 ? known : usual_lease().value_or(known), leased,
            leased.steady + renewed_after(known)};
}

/// Returns the length of renewed leases; nothing: the queue's attributes are not known yet.
std::optional<std::chrono::seconds> Machine::usual_lease() const {
    if (!rules_.hides_for && !queue_) return {};
    const std::chrono::seconds own{queue_ ? queue_->attributes.visibility_timeout : 0};
    return std::max({rules_.hides_for.value_or(own), rules_.renewal_min, std::chrono::seconds{1}});
}

/// Returns when a message must be renewed, or released because it came ahead.
Steady Machine::next_turn(const Held& held) const {
    const bool is_spare = held.is_ahead && held.phase == Phase::waiting;
    return is_spare ? std::min(held.lease.due, held.arrived + slow_output) : held.lease.due;
}

void Machine::renew_leases() {
    constexpr Duration until_attributes{50};
    if (now_.steady < next_turn_) return;
    next_turn_ = Steady::max();
    bool is_output_slow = false;
    for (auto& [key, held] : held_) {
        auto& lease = held.lease;
        if (next_turn(held) > now_.steady) {
            next_turn_ = std::min(next_turn_, next_turn(held));
        } else if (held.is_ahead && held.phase == Phase::waiting) {
            is_output_slow = true;
        } else if (const auto usual = usual_lease(); usual || held.message->receives == 1) {
            lease.due = Steady::max();
            const auto length = std::max(lease.length, usual.value_or(lease.length));
            give(Lane::renewals, held.slot, Extend{key, held.message->handle, length, now_});
        } else {
            want_attributes();
            next_turn_ = std::min(next_turn_, now_.steady + until_attributes);
        }
    }
    if (!is_output_slow) return;
    release_waiting(0, [](const Held& held) { return held.is_ahead; });
    keeps_up_ = false;
    next_turn_ = now_.steady;  // Their leases are due in turn, should the releases take long.
}

void Machine::on(Extended&& answer) {
    const auto& [task, until, own_timeout] = answer;
    const auto found = held_.find(task.key);
    if (found == held_.end() || found->second.message->handle != task.handle) return;
    auto& held = found->second;
    auto& lease = held.lease;
    const bool is_refused = !until && until.error().code == Code::not_found;
    if (held.phase == Phase::hiding && is_refused) {  // Its lease has ended, so it comes again.
        std::erase(slots_[held.slot].waiting, task.key);
        ++wanted_;
        return remove(task.key);
    }
    if (held.phase == Phase::hiding) {
        if (until) held.message->next_visible = *until;
        set_phase(held, Phase::waiting);
    }
    if (own_timeout) {
        lease.renewed = now_;
        lease.due = now_.steady + renewed_after(std::min(*own_timeout, lease.length));
    } else if (until) {
        lease = {task.length, task.asked, task.asked.steady + renewed_after(task.length)};
    } else if (is_refused) {
        lease.has_ended_early = lease.is_in_time(now_);
    } else {
        lease.due = task.asked.steady + renewed_after(lease.length) / 4;
    }
    next_turn_ = std::min(next_turn_, next_turn(held));
}

/// Returns how many messages the output may get now. The reader of a pipe may stop after any
/// message that it has read, and loses what it has buffered. So at first it gets one message at a
/// time, and more as it keeps reading: `| head -3` removes three messages.
std::uint32_t Machine::room_in_output(const Slot& slot) const {
    constexpr std::uint64_t trust = 8;  // messages to print before one more goes ahead
    if (!has_reader()) return rules_.batch;
    const auto unread = slot.count(Phase::passed);
    if (rules_.keeps) return unread < unread_max ? rules_.batch : 0;
    const auto step = std::clamp<std::uint64_t>(passed_ / trust, 1, batch_max);
    const auto most = std::clamp<std::uint64_t>(passed_ / (2 * trust), step, unread_max);
    return unread + step <= most ? static_cast<std::uint32_t>(step) : 0;
}

/// Gives a free slot its next messages.
void Machine::hand_over(std::uint32_t slot) {
    auto& its = slots_[slot];
    // The reader may never begin, so other consumers get the messages behind the printed one.
    if (reader_ == ReaderIs::absent) release_waiting(slot, [](const Held&) { return true; });
    if (stage_ != Stage::running || its.tasks > 0 || its.waiting.empty()) return;
    if (is_delete_unanswered_ && rules_.use == Rules::Use::print && !rules_.end.is_never())
        return stop(fail(Code::partial,
                         "the broker does not answer; printed messages may be delivered again"));
    if (rules_.use == Rules::Use::forward && now_.steady >= rules_.deadline)
        return stop(tl::unexpected(out_of_time()));
    Start start;
    const auto count = std::min<std::size_t>(room_in_output(its), its.waiting.size());
    for (std::size_t at = 0; at < count; ++at) {
        const auto& held = held_.at(its.waiting[at]);
        if (held.phase == Phase::hiding) return;
        start.keys.push_back(its.waiting[at]);
        start.messages.emplace_back(held.message);
    }
    // A sender reads the response and standard error of its job, so no other message shares that
    // run.
    const auto is_awaited = [](const auto& message) { return message->output_bytes_max > 0; };
    if (rules_.use == Rules::Use::run && std::ranges::any_of(start.messages, is_awaited)) {
        start.keys.resize(1);
        start.messages.resize(1);
    }
    for (const auto key : start.keys) {
        set_phase(held_.at(key), Phase::working);
        its.waiting.pop_front();
    }
    if (count > 0) give(Lane::slot, slot, std::move(start));
}

void Machine::on(Passed&& answer) {
    const auto& keys = answer.task.keys;
    passed_ += answer.count;
    reject(answer.rejected);
    std::vector<Key> unseen;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        if (at < answer.count && rules_.keeps && rules_.end.are_ready)
            left_behind_.insert(identity_of(*answer.task.messages[at]));
        const auto held = held_.find(keys[at]);
        if (held == held_.end() || held->second.phase != Phase::working) continue;
        at < answer.count ? set_phase(held->second, Phase::passed) : unseen.push_back(keys[at]);
        if (!rules_.is_paced || rules_.keeps)
            keeps_up_ = now_.steady < held->second.arrived + slow_output / 4;
    }
    if (!answer.status || answer.count < keys.size()) stop(std::move(answer.status));
    confirm(answer.confirmed);
    release_unseen(unseen);
    if (reader_ == ReaderIs::awaiting_exit) keeps_up_ = true;
}

/// Deletes messages that have reached their reader or target, unless they are to be kept.
void Machine::confirm(const std::vector<Key>& keys) {
    if (keys.empty()) return;
    if (rules_.is_paced && !rules_.keeps)
        keeps_up_ = now_.steady < held_.at(keys.back()).arrived + slow_output / 4;
    if (rules_.keeps) {
        for (const auto key : keys) remove(key);
        return;
    }
    const auto& slot = slots_.front();
    const bool is_alone = window_ == 1 && slot.tasks + slot.asked == 0 && keys.size() <= batch_max;
    for (std::size_t first = 0; first < keys.size(); first += batch_max) {
        Delete task;
        for (const auto key : std::span(keys).subspan(
                 first, std::min<std::size_t>(batch_max, keys.size() - first))) {
            auto& held = held_.at(key);
            set_phase(held, Phase::settling);
            task.keys.push_back(key);
            task.handles.push_back(held.message->handle);
        }
        if (is_alone) task.next = claim_with_delete(0, keys.size());
        give(is_alone ? Lane::slot : Lane::settles, 0, std::move(task));
    }
}

void Machine::reject(const std::vector<Rejected>& messages) {
    for (const auto& [key, reason] : messages)
        release(Lane::settles, {.key = key, .failure = client::Failure{reason}});
}

void Machine::on(std::uint32_t slot, Deleted&& answer) {
    is_delete_unanswered_ = !answer.refused && is_silence(answer.refused.error().code);
    if (rules_.use == Rules::Use::run) {
        report_delete(held_.at(answer.task.keys.front()), answer);
    } else if (!answer.refused || !answer.refused->empty()) {
        note_undeleted(answer);
    }
    for (const auto key : answer.task.keys) remove(key);
    note_next(slot, answer);
}

/// Reports printed or forwarded messages whose delete has failed.
void Machine::note_undeleted(const Deleted& answer) {
    const auto& refused = answer.refused;
    const auto count = refused ? refused->size() : answer.task.keys.size();
    const auto& why = refused ? refused->front().error : refused.error();
    undeleted_ += count;
    if (rules_.end.are_ready)
        for (const auto key : answer.task.keys)
            left_behind_.insert(identity_of(*held_.at(key).message));
    if (is_queue_missing(why)) return say_news("the queue was deleted");
    say_news(std::to_string(count) + (rules_.use == Rules::Use::print ? " printed" : " moved") +
             (why.code == Code::unknown_outcome
                  ? " but may not have been deleted, so they may be delivered again: "
                  : " but not deleted, so they will be delivered again: ") +
             why.message);
}

/// Releases some of the messages that a slot has not begun with. To keep their order, the window
/// closes, and the answers under way go back, too.
void Machine::release_waiting(std::uint32_t slot,
                              const std::function<bool(const Held&)>& is_chosen) {
    std::vector<Key> keys;
    std::erase_if(slots_[slot].waiting, [&](Key key) {
        if (is_chosen(held_.at(key))) keys.push_back(key);
        return !keys.empty() && keys.back() == key;
    });
    if (keys.empty()) return;
    window_ = 1;
    has_gap_ = true;
    if (!rules_.end.is_one_batch) wanted_ += keys.size();
    release_unseen(keys);
}

void Machine::release_unseen(const std::vector<Key>& keys) {
    const bool are_many = keys.size() > 1 && rules_.use != Rules::Use::run;
    for (const auto key : keys) release(are_many ? Lane::settles : Lane::slot, {key});
}

void Machine::release(Lane lane, Release task) {
    auto& held = held_.at(task.key);
    set_phase(held, Phase::settling);
    task.handle = held.message->handle;
    give(lane, held.slot, std::move(task));
}

void Machine::on(Released&& answer) {
    is_release_unanswered_ |= !answer.outcome && is_silence(answer.outcome.error().code);
    auto& held = held_.at(answer.task.key);
    if (!held.run || report_release(held, answer)) remove(answer.task.key);
}

}  // namespace cmq::cmd::receiving
