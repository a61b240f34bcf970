// What takes a message out of its queue without a consumer: dead letters, moves, cancelling.
#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "api/limits.h"
#include "api/uncommitted.h"
#include "base/text.h"
#include "broker/apply/apply_audit.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/core.h"
#include "broker/apply/subscription_limits.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

/// A move ends early if it has to search many tickets for the jobs of its messages.
constexpr std::uint64_t blocks_per_move_max = 100'000;

/// When a ready message will have been ready for max_age.
Stamp old_at(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto* held = queue.held.find(sequence);
    auto since =
        held ? held->eligible
             : store.blocks.get(queue.id(), sequence / block_messages).stored(sequence).born;
    if (sequence >= queue.young.from) since = std::max(since, queue.young.since);
    return store.time.aged(since, seconds(queue.attributes.max_age));
}

Grouping group_of(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto member = store.blocks.get(queue.id(), sequence / block_messages).member(sequence);
    return member ? member->grouping() : Grouping{};
}

std::string times_received(const Held& held) {
    const auto times = held.receives - held.earlier;
    return "received " + std::to_string(times) + (times == 1 ? " time" : " times");
}

/// Whether it is deleted, even if a rewind can bring it back.
bool is_over(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto& block = store.blocks.get(queue.id(), sequence / block_messages);
    const auto masks = block.masks(queue.rewinds, queue.floors);
    return ((masks.done | masks.gone) & block.bit(sequence)) != 0;
}

/// `message` of a transaction is gone for good, so that its producer may send it again.
void free_dedup_id(Core& core, Queue& waiting, std::uint64_t message) {
    if (core.format >= resend_format && waiting.dedup.sends)
        waiting.dedup.sends->withdraw(core.store.flush, message);
}

/// Returns the labels of a queue of undecided transactions whose limit on check-backs nobody has
/// named. Its `max_receives` then follows the settings of the user's queue.
std::shared_ptr<const Labels> unnamed_limit_mark() {
    return std::make_shared<const Labels>(Labels{{"limit", "unnamed"}});
}

/// A subscription that delivers to a queue can have one only through a redrive policy of SNS.
const std::string& dead_letter_queue_of(Core& core, const Queue& queue) {
    const auto* subscription = core.topics.subscription(queue.id());
    const bool has_policy =
        core.format >= ledger_format && subscription && subscription->protocol == Protocol::queue;
    return has_policy ? subscription->attributes.redrive_queue : queue.attributes.dead_letters;
}

/// Carries the receives of a message through every dead-letter queue that it passes.
void add_receive_history(Core& core, const Queue& queue, const Held& held, Origin& origin) {
    const auto sequence = held.sequence();
    origin.first_received = held.first_received.value_or(Stamp{});
    const auto last = core.store.blocks.get(queue.id(), sequence / block_messages).origin(sequence);
    if (!last) return;
    origin.earlier_receives = last->earlier_receives + last->receives;
    if (last->first_received != Stamp{}) origin.first_received = last->first_received;
}

/// Moves a message to the dead-letter queue. False: there is no room now. `why` is for people.
bool bury(Core& core, Queue& queue, Held& held, Stamp now, const std::string& why) {
    if (kind_of(queue.space) == Kind::transaction && queue.attributes.dead_letters.empty()) {
        core.track(queue, held.stored.id, Happening::dropped,
                   "its transaction was never committed or rolled back");
        free_dedup_id(core, queue, held.stored.id.value);
        finish(core.store, queue, held, Ending::undecided_transaction);
        return true;
    }
    const auto& target = dead_letter_queue_of(core, queue);
    auto* to = way_to(core, queue, space_of(queue.space, Kind::queue), target);
    if (!to || !takes(*to, group_of(core.store, queue, held.sequence()))) return false;
    const bool was_full = !has_room(queue, 1);
    ++core.dead_letters;
    ++queue.flow.dead;
    if (auto* subscription = core.topics.subscription(queue.id())) {
        count_dead_letter(core, *subscription, *to);
        core.wake(queue);  // It may have held up others.
    }
    core.track(queue, held.stored.id, Happening::dead, "to ", target, ": ", why);
    Origin origin{queue.name, held.stored.born, held.receives};
    if (held.reason)
        origin.reason = *held.reason;
    else if (core.format >= jobs_format && held.receives == held.earlier)
        origin.reason = "max age";
    if (core.format >= outcome_format && queue.role == QueueRole::transactions &&
        !is_uncommitted(&origin))
        origin.reason = uncommitted_reason;
    if (held.errors) origin.errors = *held.errors;
    if (core.format >= format_20) add_receive_history(core, queue, held, origin);
    if (held.receives == 0) note_attempt(core, queue, held, origin.reason);
    note_dead_letter(core, queue, held, *to);
    conclude_job(core, queue, held, JobOutcome::failed);
    core.move(queue, held, *to, now, std::make_shared<const Origin>(std::move(origin)));
    if (was_full) core.feed(queue);
    return true;
}

/// Moves messages to the dead-letter queue that were received as often as they may be. False: there
/// is no room now. It looks at a bounded number; any others go after their next receive.
bool bury_spent(Core& core, Queue& queue, Stamp now, std::int64_t& budget) {
    std::vector<std::uint64_t> spent;
    const auto& all = queue.held.by_sequence();
    const bool has_limit = queue.attributes.max_receives > 0 && !queue.attributes.sqs_redrive;
    auto left = has_limit ? due_at_once_max : 0;
    for (auto at = all.lower_bound(queue.floors.retention); at != all.end() && left > 0; ++at) {
        --left;
        if (at->second.phase != HeldPhase::leased && is_spent(queue, at->second))
            spent.push_back(at->first);
    }
    for (const auto sequence : spent) {
        if (budget <= 0) return true;
        --budget;
        auto& held = *queue.held.find(sequence);
        if (!bury(core, queue, held, now, times_received(held))) return false;
    }
    return true;
}

std::int64_t bury_aged(Core& core, Queue& queue, Stamp now, std::int64_t budget) {
    core.store.flush.touch(queue);
    for (; budget > 0; --budget) {
        const auto sequence = first_ready(core.store, queue);
        queue.due.age = sequence ? old_at(core.store, queue, *sequence) : never;
        if (queue.due.age > now) return budget;
        if (!bury(core, queue, *take_ready(core.store, queue, *sequence), now,
                  "ready for too long")) {
            queue.due.age = now + move_pause;
            return budget;
        }
    }
    return budget;
}

Namespace space_of_origin(const Queue& queue, const Origin& origin) {
    return space_of(queue.space, is_queue_name(origin.queue) ? Kind::queue : Kind::subscription);
}

/// Returns where a dead letter goes back to; null: that is gone, or `rights` may not send there.
Queue* way_back(Core& core, const Queue& queue, const Origin& origin, const Rights& rights,
                const TargetCapacities& targets) {
    if (!permits(rights, Verb::send, origin.queue)) return nullptr;
    return way_of_move(core, queue, space_of_origin(queue, origin), origin.queue, targets);
}

/// Returns the origins of these messages that are in other shards and missing from `targets`.
QueueList unknown_origins(Core& core, const Queue& queue,
                          const std::vector<std::uint64_t>& sequences, const Rights& rights,
                          const TargetCapacities& targets) {
    QueueList unknown;
    std::set<std::string> seen;
    for (const auto sequence : sequences) {
        const auto origin =
            core.store.blocks.get(queue.id(), sequence / block_messages).origin(sequence);
        if (origin && targets && !targets->contains(origin->queue) &&
            seen.insert(origin->queue).second && permits(rights, Verb::send, origin->queue) &&
            !core.shards.serves(space_of_origin(queue, *origin), origin->queue))
            unknown.queues.emplace_back(QueueId{}, origin->queue);
    }
    return unknown;
}

/// Returns the messages that `command` can reach; none unless it is a redrive that has `targets`.
std::vector<std::uint64_t> reach_of_redrive(Store& store, Queue& queue,
                                            const MoveMessages& command) {
    std::vector<std::uint64_t> found;
    if (!command.to.empty() || !command.targets) return found;
    auto sequence = std::max(command.from, queue.floors.retention);
    for (auto left = due_at_once_max; left > 0; ++sequence, --left) {
        const auto number = next_block(queue, sequence / block_messages);
        if (!number) break;
        sequence = std::max(sequence, *number * block_messages);
        if (sequence >= queue.next) break;
        if (!is_over(store, queue, sequence)) found.push_back(sequence);
    }
    return found;
}

/// Redrives a message. In an outbox it keeps its origin, as it returns if the target is missing.
void redrive_to(Core& core, Queue& queue, Held& held, Queue& to,
                const std::shared_ptr<const Origin>& origin) {
    core.track(queue, held.stored.id, Happening::redriven, "to ", destination_of(to));
    core.move(queue, held, to, core.clock, is_outbox(to) ? origin : nullptr);
}

/// Whether `to` has room for the message at `sequence` of `from`.
bool takes_moved(Core& core, Queue& from, std::uint64_t sequence, const Queue& to) {
    const auto& block = core.store.blocks.get(from.id(), sequence / block_messages);
    return fits_backlog(core, to, block.bytes_of(block.bit(sequence))) &&
           takes(to, group_of(core.store, from, sequence));
}

/// A dead letter fits its own source, even if that has lowered its limit.
std::optional<Refusal> check_size_at(Core& core, const Queue& from, std::uint64_t sequence,
                                     const Queue& to) {
    const auto& block = core.store.blocks.get(from.id(), sequence / block_messages);
    const auto origin = block.origin(sequence);
    if (core.format >= successor_format && origin && origin->queue == destination_of(to))
        return std::nullopt;
    return check_moved_size(core, to, block.stored(sequence).id, block.body_bytes(sequence));
}

/// Begins a drain with the stopped outboxes of `queue`, whose messages are older than its own. Sets
/// Moved::next if the command ends here.
tl::expected<Moved, Refusal> drain_outboxes(Core& core, Queue& queue, Queue& to,
                                            const MoveMessages& command) {
    Moved moved{.next = command.from};
    for (auto* outbox : outboxes_of(core, queue))
        for (; !obstacle_of(*outbox).empty(); ++moved.count) {
            const auto first = first_ready(core.store, *outbox);
            if (!first) break;
            if (moved.count == command.count) return moved;
            const auto origin =
                core.store.blocks.get(outbox->id(), *first / block_messages).origin(*first);
            if (core.format >= format_21 && is_uncommitted(origin.get())) {
                ++moved.skipped_transactions;
                break;
            }
            if (!takes_moved(core, *outbox, *first, to)) {
                moved.full = destination_of(to);
                return moved;
            }
            if (auto refusal = check_size_at(core, *outbox, *first, to);
                refusal && !command.allows_oversize) {
                if (moved.count > 0) return moved;  // The next request gets the refusal.
                return tl::unexpected(std::move(*refusal));
            }
            auto& held = *take_ready(core.store, *outbox, *first);
            core.track(queue, held.stored.id, Happening::redriven, "to ", destination_of(to));
            if (is_uncommitted(origin.get())) ++moved.uncommitted;
            core.move(*outbox, held, to, core.clock);
            core.shards.outboxes.note_change();
        }
    moved.next.reset();
    return moved;
}

/// A ready message is no longer its producer's: to cancel it, a key must be able to delete it.
std::optional<Refusal> check_may_cancel_ready(const Core& core, const Context& context,
                                              const Queue& queue) {
    if (core.format < ledger_format) return std::nullopt;
    auto refusal = check_rights(rights_of(core, context),
                                {Needs(Verb::receive).or_else(Verb::manage), queue.name});
    if (refusal) refusal->field += ", so it may cancel only delayed messages";
    return refusal;
}

/// Returns the message `id` if it was received. One that was retried or moved here is stored under
/// another id, so only its lease leads to it.
Held* find_received_by_id(Core& core, Queue& queue, MessageId id) {
    if (const auto sequence = find_message(core.store, queue, queue.floors, id);
        sequence && !is_over(core.store, queue, *sequence)) {
        auto* held = queue.held.find(*sequence);
        const auto& block = core.store.blocks.get(queue.id(), *sequence / block_messages);
        if (!held && block.receives(*sequence) > 0) held = take_ready(core.store, queue, *sequence);
        return held && held->receives > 0 ? held : nullptr;
    }
    for (const auto& [lease, held] : queue.held.by_lease())
        if (held->stored.id == id && held->sequence() >= queue.floors.retention) return held;
    return nullptr;
}

/// Deletes a message that was received, and remembers that for its consumers (CheckCancelled).
void cancel_run(Core& core, const Context& context, Queue& queue, Held& held) {
    audit_messages(core, context, "CancelMessage", queue,
                   "msgId=" + std::to_string(held.stored.id.value) + " running=true");
    core.store.flush.touch(queue);
    auto& runs = queue.cancelled_runs;
    if (runs.size() == cancelled_runs_max) runs.erase(runs.begin());
    runs.push_back({held.stored.id, queue.next_lease});
    cancel_held_job(core, queue, held);
}

/// Cancels a message that waits. One in flight is only marked, so its consumer finishes the run.
Outcome supersede_message(Core& core, const Context& context, Queue& queue,
                          const CancelMessage& command, std::uint64_t sequence) {
    if (core.format < format_22) return refuse(Reason::format_too_old);
    if (command.delay || command.may_be_running || kind_of(queue.space) != Kind::queue)
        return refuse(Reason::out_of_range, "supersede");
    if (auto refusal = check_rights(rights_of(core, context),
                                    {Needs(Verb::receive).or_else(Verb::manage), queue.name}))
        return tl::unexpected(std::move(*refusal));
    const Selected selected{Sequence{sequence}, command.id};
    if (!is_there(core.store, queue, selected)) return refuse(Reason::not_delayed, "msgId");
    auto& held = take_selected(core.store, queue, selected);
    if (held.is_superseded) return Done{};
    audit_messages(core, context, "CancelMessage", queue,
                   "msgId=" + std::to_string(command.id.value) + " supersede=true");
    if (held.phase == HeldPhase::leased) {
        core.store.flush.touch(held);
        held.is_superseded = true;
    } else {
        cancel_held_job(core, queue, held);
    }
    return Done{};
}

/// Returns the way to the queue that `command` names; null: it names none.
tl::expected<Queue*, Refusal> named_target(Core& core, Queue& queue, const MoveMessages& command) {
    if (command.to.empty()) return nullptr;
    auto* way =
        way_of_move(core, queue, space_of(queue.space, Kind::queue), command.to, command.targets);
    if (way == nullptr) return refuse(Reason::queue_missing, "targetQueueName");
    if (way == &queue) return refuse(Reason::out_of_range, "targetQueueName");
    return way;
}

/// Returns whether a move leaves a dead letter alone, because it was never committed. In format 20,
/// a drain does so only if its target is the dead letter's source.
bool skips_transaction(const Core& core, const MoveMessages& command, const Origin* origin) {
    return core.format >= format_20 && is_uncommitted(origin) &&
           (core.format >= format_21 || command.to.empty() || command.is_redrive ||
            command.to == origin->queue);
}

bool is_selection(const std::vector<Selected>& messages) {
    return !messages.empty() && messages.size() <= selected_max;
}

}  // namespace

Held& take_selected(Store& store, Queue& queue, const Selected& selected) {
    const auto sequence = selected.sequence.value;
    auto* held = queue.held.find(sequence);
    return held ? *held : *take_ready(store, queue, sequence);
}

bool waits_for_group(Store& store, Queue& queue, std::uint64_t sequence) {
    return queue.attributes.fifo &&
           (queue.swept.regroup_from != Group::none ||
            !queue.groups->is_first(sequence, group_of(store, queue, sequence).group));
}

void after_removal(Core& core, Queue& queue, bool was_full) {
    core.wake(queue);
    core.look_at_ages(queue);
    if (was_full && has_room(queue, 1)) core.feed(queue);
    core.reschedule(queue);
}

bool is_there(Store& store, Queue& queue, const Selected& selected) {
    const auto sequence = selected.sequence.value;
    const auto number = sequence / block_messages;
    if (sequence >= queue.next || next_block(queue, number) != number) return false;
    return !is_over(store, queue, sequence) &&
           store.blocks.get(queue.id(), number).stored(sequence).id == selected.id;
}

void count_failed_attempt(Core& core, Queue& queue, Stamp at) {
    if (core.format < outcome_format) return;
    core.store.flush.touch(queue);
    ++queue.failed_attempts;
    queue.last_failure = std::max(queue.last_failure, at);
}

void note_failure(Core& core, Queue& queue, Held& held, std::string_view reason) {
    queue.flow.note("attempt", reason);
    if (core.format < jobs_format) return;
    note_attempt(core, queue, held, reason);
    if (core.format < outcome_format && dead_letter_queue_of(core, queue).empty() && !held.reason)
        return;
    auto text = to_utf8_lossy(reason.substr(0, reason_bytes_max));
    while (text.size() > reason_bytes_max || !is_utf8(text)) text.pop_back();
    core.store.flush.touch(held);
    held.errors.reset();
    held.reason = std::make_unique<const std::string>(std::move(text));
}

bool dead_letter(Core& core, Queue& queue, Held& held, Stamp now) {
    return bury(core, queue, held, now, times_received(held));
}

LeaseOutcome dead_letter_outcome(Core& core, const Queue& queue) {
    const auto& target = dead_letter_queue_of(core, queue);
    const bool is_here = core.find(space_of(queue.space, Kind::queue), target) != nullptr;
    return {is_here ? outcomes::dead_lettered : outcomes::in_transit, 0, target};
}

bool is_uncommitted(const Origin* origin) {
    return origin != nullptr && was_never_committed(origin->queue, origin->reason);
}

void note_expiry_rule(Core& core, Queue& queue) {
    const bool has_age = queue.role != QueueRole::queue || queue.attributes.max_age > 0;
    queue.keeps_expired =
        core.format >= ledger_format && has_age && !dead_letter_queue_of(core, queue).empty();
}

std::int64_t dead_letter_expired(Core& core, Queue& queue, Stamp now, std::int64_t budget) {
    if (!queue.keeps_expired || now < queue.due.retention) return budget;
    const std::string why = queue.attributes.max_age > 0 ? "max age" : "retention";
    // A redrive policy of SQS or SNS outlives its queue.
    const bool has_target =
        may_exist(core, space_of(queue.space, Kind::queue), dead_letter_queue_of(core, queue));
    for (; budget > 0; --budget) {
        const auto sequence = first_expired(core.store, queue, now);
        if (!sequence) break;
        auto& held = take_selected(core.store, queue, {Sequence{*sequence}});
        if (!held.reason) note_failure(core, queue, held, why);
        if (!has_target) {
            give_up_waiting(core, queue, held, Ending::expired, why);
        } else if (!bury(core, queue, held, now, why)) {
            queue.due.retention = now + move_pause;
            break;
        }
        core.wake(queue);  // It may have held up others.
    }
    return budget;
}

void give_up_waiting(Core& core, Queue& waiting, Held& held, Ending reason,
                     const std::string& why) {
    note_failure(core, waiting, held, why);
    if (bury(core, waiting, held, core.clock, why)) return;
    core.track(waiting, held.stored.id, Happening::dropped, why);
    finish(core.store, waiting, held, reason);
}

bool expires_by(const Core& core, const Held& held, std::int64_t kept_for, Stamp due) {
    return due >= core.store.time.aged(held.stored.born, seconds(kept_for));
}

/// The API that sent the message is not known, so the limit is the highest that the queue has.
std::optional<Refusal> check_moved_size(const Core& core, const Queue& to, MessageId id,
                                        std::uint64_t body_bytes) {
    const auto most = static_cast<std::uint64_t>(sqs_message_bytes_max(to.attributes));
    const bool is_unlimited = sqs_message_bytes_max(to.attributes) == max_message_bytes.most;
    if (core.format < ledger_format || !is_queue_name(destination_of(to)) || is_unlimited ||
        body_bytes <= most)
        return std::nullopt;
    return Refusal{Reason::body_too_large, "message " + std::to_string(id.value) + " has " +
                                               std::to_string(body_bytes) + " bytes, queue " +
                                               std::string(destination_of(to)) + " takes " +
                                               std::to_string(most)};
}

void Core::set_attributes(Queue& queue, const Attributes& attributes) {
    store.flush.touch(queue);
    dead_letter_sources.remove(queue);
    tracing.tracked += int{attributes.trace} - int{queue.attributes.trace};
    const bool had_age = std::exchange(queue.attributes, attributes).max_age > 0;
    dead_letter_sources.add(queue);
    note_expiry_rule(*this, queue);
    const bool has_age = attributes.max_age > 0;
    const bool has_limit = format >= burial_format && attributes.max_receives > 0;
    queue.due.age = has_age || has_limit ? clock : never;
    if (had_age == has_age) return;
    // A new age limit counts from now for messages that are there already.
    queue.young.from = has_age ? 0 : Group::none;
    queue.young.since = has_age ? clock : Stamp{};
}

void Core::move(Queue& from, Held& held, Queue& to, Stamp now,
                std::shared_ptr<const Origin> origin) {
    // Ids and times only rise within a queue, so the message gets new ones. Clients see its old id.
    const auto id = next_id(1);
    const auto sequence = held.sequence();
    const auto& block = store.blocks.get(from.id(), sequence / block_messages);
    const auto member = block.member(sequence);
    const auto size = static_cast<std::uint32_t>(block.bytes_of(block.bit(sequence)));
    const std::size_t sizes = format >= tenant_format ? 1 : 0;
    const auto known = block.admission(sequence);
    const Admission admission{known.extra_bytes, known.publisher};
    note_moved_letter(*this, from, held, to);
    conclude_job(*this, from, held, JobOutcome::moved);
    track(to, held.stored.id, Happening::arrived, "from ", destination_of(from));
    Arrival arrival{1,
                    {held.stored.body, id, now},
                    id.value - held.stored.id.value,
                    member ? member->grouping() : Grouping{},
                    std::move(origin),
                    block.extent(sequence)->copy,
                    {&size, sizes},
                    admission};
    if (from.role == QueueRole::queue || is_outbox(from)) rejoin_ticket(*this, to, arrival);
    put(*this, to, arrival);
    finish(store, from, held, Ending::moved);
    auto* subscription = topics.subscription(to.id());
    if (!subscription || subscription->protocol != Protocol::queue) return;
    topics.move_at(*subscription, now);  // A dead letter has come back, and goes on to the queue.
    attend_later(*subscription);
}

LeaseOutcome Core::come_back(Queue& queue, Held& held, Stamp at, Happening why,
                             std::optional<seconds> wait) {
    const auto lease = held.lease;
    const auto ended = [&, was_leased = held.phase == HeldPhase::leased](LeaseOutcome outcome) {
        const auto* by = why == Happening::lapsed ? lease_ends::timeout : lease_ends::release;
        if (was_leased) record_lease_end(*this, queue, lease, by, outcome);
        return outcome;
    };
    if (held.is_superseded) {
        cancel_held_job(*this, queue, held);
        return ended({outcomes::cancelled});
    }
    if (auto outcome = fail_if_exhausted(*this, queue, held)) return ended(*std::move(outcome));
    const bool is_dead = is_spent(queue, held) && !queue.attributes.sqs_redrive;
    const auto pause = wait.value_or(retry_pause(queue, held));
    if (is_dead || pause.count() == 0)
        track(queue, held.stored.id, why);
    else
        track(queue, held.stored.id, why, "comes again after ",
              static_cast<std::uint64_t>(pause.count()), " s");
    if (is_dead && bury(*this, queue, held, clock, times_received(held)))
        return ended(dead_letter_outcome(*this, queue));
    if (is_dead && format >= burial_format) {
        store.flush.touch(queue);
        queue.due.age = std::min(queue.due.age, clock + move_pause);
    }
    if (held.sqs_lease && format >= ledger_format)
        requeue(store, queue, held, at + pause, why == Happening::lapsed);
    broker::come_back(store, queue, held, at, pause);
    if (format >= sqs_format && queue.role == QueueRole::queue)
        queue.held.keep_lease(held, lease);  // for DeleteMessages::may_be_late
    if (!is_spent(queue, held)) return ended({outcomes::retry, pause.count()});
    return ended({is_dead ? outcomes::waiting_for_room : outcomes::at_next_receive, pause.count(),
                  queue.attributes.dead_letters});
}

void Core::fire_waking(Queue& queue, Stamp now, std::int64_t& budget) {
    for (; budget > 0; --budget) {
        const auto first = queue.held.first_waking();
        if (!first || first->first > now) return;
        auto& held = *queue.held.find(first->second);
        if (held.phase == HeldPhase::leased) {
            count_failed_attempt(*this, queue, first->first);
            note_failure(*this, queue, held, "timeout");
            queue.flow.note("attempt", "not deleted within the visibility timeout", 0);
            held.has_failed = false;
            come_back(queue, held, first->first, Happening::lapsed);
        } else {
            const auto lease = held.lease;
            give_back(store, queue, held);
            queue.held.keep_lease(held, lease);
        }
        look_at_ages(queue);
        wake(queue);
    }
}

void Core::look_at_ages(Queue& queue) {
    if (queue.attributes.max_age == 0) return;
    store.flush.touch(queue);
    queue.due.age = std::min(queue.due.age, clock);
}

std::int64_t Core::bury_due(Queue& queue, Stamp now, std::int64_t budget) {
    if (format < burial_format) return bury_aged(*this, queue, now, budget);
    store.flush.touch(queue);
    const bool has_room = bury_spent(*this, queue, now, budget);
    queue.due.age = queue.attributes.max_age > 0 ? now : never;
    if (queue.attributes.max_age > 0) budget = bury_aged(*this, queue, now, budget);
    if (!has_room) queue.due.age = std::min(queue.due.age, now + move_pause);
    if (budget <= 0) queue.due.age = now;  // there may be more
    return budget;
}

Outcome on(Core& core, const Context& context, const CancelMessage& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (command.superseded)
        return supersede_message(core, context, queue, command, *command.superseded);
    if (auto refusal = check_delay(core, command.delay.value_or(0)))
        return tl::unexpected(std::move(*refusal));
    if (command.may_be_running && command.delay) return refuse(Reason::out_of_range, "running");
    if (auto* received =
            command.may_be_running ? find_received_by_id(core, queue, command.id) : nullptr) {
        if (auto refusal = check_may_cancel_ready(core, context, queue))
            return tl::unexpected(std::move(*refusal));
        cancel_run(core, context, queue, *received);
        return Done{};
    }
    const auto sequence = find_message(core.store, queue, queue.floors, command.id);
    auto* held = sequence ? queue.held.find(*sequence) : nullptr;
    const bool is_ready = sequence && !held && !is_over(core.store, queue, *sequence);
    if (command.delay && (is_ready || (held && held->phase == HeldPhase::returned)))
        return refuse(Reason::not_delayed, "delaySeconds");
    if (is_ready && core.format >= burial_format) {
        const auto& block = core.store.blocks.get(queue.id(), *sequence / block_messages);
        if (block.receives(*sequence) > 0) return refuse(Reason::not_delayed, "msgId");
    }
    if (is_ready || (held && held->phase == HeldPhase::returned))
        if (auto refusal = check_may_cancel_ready(core, context, queue))
            return tl::unexpected(std::move(*refusal));
    if (is_ready) held = take_ready(core.store, queue, *sequence);
    const bool is_unread = held && held->phase != HeldPhase::leased && held->receives == 0;
    if (!is_unread) return refuse(Reason::not_delayed, "msgId");
    const auto due = context.now + seconds(command.delay.value_or(0));
    const auto detail = "msgId=" + std::to_string(command.id.value);
    if (!command.delay) {
        audit_messages(core, context, "CancelMessage", queue, detail);
        const bool was_full = !has_room(queue, 1);
        core.track(queue, command.id, Happening::cancelled);
        conclude_job(core, queue, *held, JobOutcome::cancelled);
        finish(core.store, queue, *held, Ending::deleted);
        if (queue.attributes.fifo) core.wake(queue);  // it may have held up others
        if (was_full) core.feed(queue);
        core.reschedule(queue);
        return Done{};
    }
    if (core.format >= content_format && expires_by(core, *held, queue.attributes.retention, due))
        return refuse(Reason::delay_out_of_range, "retention");
    // Only version 16 refuses this. The order is kept, as a delayed message holds up its group.
    if (core.format == ledger_format && queue.attributes.fifo && due > held->until)
        return refuse(Reason::delay_out_of_range, "fifo");
    audit_messages(core, context, "CancelMessage", queue,
                   detail + " delaySeconds=" + std::to_string(*command.delay));
    const auto until = to_rfc3339(core.store.time.wall(due));
    core.track(queue, command.id, Happening::postponed, "until ", until);
    queue.held.delay_until(core.store.flush, *held, due);
    core.reschedule(queue);
    return VisibilityChanged{due};
}

Queue* Core::undecided(const Queue& queue) {
    if (queue.role != QueueRole::queue) return nullptr;
    return find(space_of(queue.space, Kind::transaction), queue.name);
}

std::int64_t named_query_limit(const Queue& waiting) {
    return waiting.attributes.labels ? no_query_limit : waiting.attributes.max_receives;
}

/// The node that asks the producer holds a lease on the message until the next question.
Attributes undecided_attributes(const Core& core, const Queue& waiting, const Attributes& queue,
                                const AttributeChanges& changes) {
    const auto& before = waiting.attributes;
    auto its = usual_attributes();
    its.visibility_timeout = changes.query_interval.value_or(before.visibility_timeout);
    its.max_receives = changes.max_queries.value_or(before.max_receives);
    if (changes.max_queries ? *changes.max_queries == no_query_limit : before.labels != nullptr) {
        its.labels = before.labels ? before.labels : unnamed_limit_mark();
        its.max_receives = query_limit(no_query_limit, queue);
    }
    its.retention = core.format >= format_20 ? std::max(queue.retention, transaction_retention)
                                             : transaction_retention;
    its.max_messages = queue.max_messages;
    its.max_message_bytes = queue.max_message_bytes;
    its.dead_letters = queue.dead_letters;
    its.trace = queue.trace;
    return its;
}

void Core::adapt_undecided(const Queue& queue, const AttributeChanges& changes) {
    auto* waiting = undecided(queue);
    const bool names_limit = changes.max_queries.value_or(no_query_limit) != no_query_limit;
    if (!waiting && (changes.query_interval || names_limit)) {
        waiting = &create(space_of(queue.space, Kind::transaction), queue.name);
        waiting->created = waiting->modified = clock;
        waiting->attributes.visibility_timeout = query_interval.usual;
        waiting->attributes.max_receives = max_queries.usual;
        if (format >= format_20) waiting->attributes.labels = unnamed_limit_mark();
    }
    if (!waiting) return;
    const auto its = undecided_attributes(*this, *waiting, queue.attributes, changes);
    const bool keeps_less = its.retention < waiting->attributes.retention;
    if (its != waiting->attributes) set_attributes(*waiting, its);
    if (keeps_less && format >= format_20) recheck_floors(store, *waiting, clock);
    if (changes.max_queries) repair_limit(*this, *waiting, *changes.max_queries);
    if (format >= digest_format) reschedule(*waiting);  // as a restart would
}

/// Queues that a split has made foreign may come back, and Core::find does not see them.
void extend_undecided(Core& core) {
    std::map<std::tuple<Namespace, std::string_view, bool>, std::int64_t> retentions;
    for (const auto& [id, queue] : core.queues)
        if (queue.role == QueueRole::queue && !queue.ended)
            retentions[{space_of(queue.space, Kind::transaction), queue.name, queue.is_foreign}] =
                queue.attributes.retention;
    for (auto& [id, waiting] : core.queues) {
        if (waiting.role != QueueRole::transactions || waiting.ended) continue;
        core.store.flush.touch(waiting);
        waiting.attributes.retention = std::max(
            retentions[{waiting.space, waiting.name, waiting.is_foreign}], transaction_retention);
    }
}

/// A committed message can be received at once, however full the queue is.
/// Any producer may decide, as a check-back may go to any; but if another key sent the message, the
/// decision is audited.
Outcome on(Core& core, const Context& context, const EndTransactions& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    const auto count = command.committed.size() + command.rolled_back.size();
    if (!batch.holds(static_cast<std::int64_t>(count))) return refuse(Reason::batch_size, "msgId");
    auto* waiting = core.undecided(**reached);
    if (waiting) core.fire_due(*waiting, context.now);
    Deleted ended;
    std::set<std::uint64_t> named;
    const auto end = [&](std::uint64_t id, bool is_committed) {
        if (!named.insert(id).second) return;  // the first decision counts
        const auto sequence =
            waiting ? find_message(core.store, *waiting, waiting->floors, MessageId{id})
                    : std::nullopt;
        if (!sequence || is_over(core.store, *waiting, *sequence))
            return ended.failed.push_back(id);
        const auto& block = core.store.blocks.get(waiting->id(), *sequence / block_messages);
        if (block.admission(*sequence).producer != producer_of(core, context))
            audit_messages(
                core, context, "ConfirmTransaction", *waiting,
                "msgId=" + std::to_string(id) + (is_committed ? " state=1" : " state=2"));
        auto* held = waiting->held.find(*sequence);
        if (!held) held = take_ready(core.store, *waiting, *sequence);
        core.track(
            *waiting, held->stored.id, is_committed ? Happening::moved : Happening::cancelled,
            is_committed ? "its transaction was committed" : "its transaction was rolled back");
        if (is_committed)
            core.move(*waiting, *held, **reached, context.now);
        else
            finish(core.store, *waiting, *held, Ending::deleted);
        if (!is_committed) free_dedup_id(core, *waiting, id);
    };
    for (const auto id : command.committed) end(id, true);
    for (const auto id : command.rolled_back) end(id, false);
    if (waiting) core.reschedule(*waiting);
    core.reschedule(**reached);
    return ended;
}

Outcome on(Core& core, const Context& context, const MoveMessages& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (command.concludes) return conclude_move(core, queue, command.targets);
    if (!redrive.holds(command.count)) return refuse(Reason::out_of_range, "numOfMsg");
    if (kind_of(context.space) == Kind::subscription && core.format < jobs_format)
        return refuse(Reason::format_too_old);
    auto* chosen = CMQ_TRY(named_target(core, queue, command));
    const bool was_full = !has_room(queue, 1);
    const auto rights = rights_of(core, context);
    auto sequence = std::max(command.from, queue.floors.retention);
    if (auto unknown = unknown_origins(core, queue, reach_of_redrive(core.store, queue, command),
                                       rights, command.targets);
        !unknown.queues.empty())
        return unknown;
    const auto begun = chosen ? drain_outboxes(core, queue, *chosen, command) : Moved{};
    if (!begun) return tl::unexpected(begun.error());
    auto moved = *begun;
    auto looked_at = moved.next ? 0 : due_at_once_max;
    const auto blocks_end = core.store.blocks.looked_at() + blocks_per_move_max;
    for (; moved.count < command.count && looked_at > 0; ++sequence, --looked_at) {
        if (core.format >= outcome_format && core.store.blocks.looked_at() > blocks_end) break;
        const auto number = next_block(queue, sequence / block_messages);
        if (!number) break;
        sequence = std::max(sequence, *number * block_messages);
        if (sequence >= queue.next) break;
        if (is_over(core.store, queue, sequence)) continue;
        const auto origin = core.store.blocks.get(queue.id(), *number).origin(sequence);
        if (skips_transaction(core, command, origin.get())) {
            ++moved.skipped_transactions;
            continue;
        }
        auto* to =
            chosen || !origin ? chosen : way_back(core, queue, *origin, rights, command.targets);
        if (to && !takes_moved(core, queue, sequence, *to)) {
            moved.full = destination_of(*to);
            break;
        }
        const bool waits = waits_for_group(core.store, queue, sequence);
        auto* held = to && !waits ? take_ready(core.store, queue, sequence) : nullptr;
        if (!to) ++moved.left_alone;
        if (!held) continue;
        if (auto refusal = check_size_at(core, queue, sequence, *to);
            refusal && !command.allows_oversize) {
            if (moved.count > 0) break;  // The next request gets the refusal.
            return tl::unexpected(std::move(*refusal));
        }
        redrive_to(core, queue, *held, *to, origin);
        ++moved.count;
        if (is_uncommitted(origin.get())) ++moved.uncommitted;
    }
    if (next_block(queue, sequence / block_messages) && sequence < queue.next)
        moved.next = sequence;
    if (queue.attributes.fifo) core.wake(queue);  // those that left may have held up others
    if (was_full && has_room(queue, 1)) core.feed(queue);
    core.reschedule(queue);
    return moved;
}

Outcome on(Core& core, const Context& context, const DeleteSelected& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (!is_selection(command.messages)) return refuse(Reason::out_of_range, "msgId");
    const bool was_full = !has_room(queue, 1);
    Moved deleted;
    auto parts = outboxes_of(core, queue);
    parts.insert(parts.begin(), &queue);
    for (auto selected : command.messages) {
        const auto part = selected.sequence.value / outbox_sequences;
        selected.sequence.value %= outbox_sequences;
        if (part >= parts.size() || !is_there(core.store, *parts[part], selected)) continue;
        auto& held = take_selected(core.store, *parts[part], selected);
        const bool consumes = command.consumes && part == 0;
        if (consumes && held.phase != HeldPhase::returned) continue;
        if (consumes) count_delivered(core, queue);
        if (part > 0) core.shards.outboxes.note_change();
        core.track(queue, selected.id, Happening::deleted, "by its id");
        note_attempt(core, *parts[part], held, {});
        conclude_job(core, *parts[part], held,
                     consumes ? JobOutcome::succeeded : JobOutcome::cancelled);
        finish(core.store, *parts[part], held, Ending::deleted,
               consumes ? Fate::deleted : Fate::gone);
        ++deleted.count;
    }
    limit_chains(core.store, queue, context.now);
    after_removal(core, queue, was_full);
    return deleted;
}

Outcome on(Core& core, const Context& context, const ReleaseSelected& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (!is_selection(command.messages)) return refuse(Reason::out_of_range, "msgId");
    const seconds wait{command.delay.value_or(0)};
    if (wait.count() < 0 || wait.count() > (command.only_delayed ? 0 : visibility_timeout.most))
        return refuse(Reason::delay_out_of_range, "delaySeconds");
    const auto& attempts = command.attempts;
    if (!attempts.empty() && attempts.size() != command.messages.size())
        return refuse(Reason::out_of_range, "dequeueCount");
    std::set<std::uint64_t> sequences;
    for (std::size_t at = 0; at < command.messages.size(); ++at) {
        const auto& selected = command.messages[at];
        if (!is_there(core.store, queue, selected)) continue;
        const auto* held = queue.held.find(selected.sequence.value);
        const auto wanted = command.only_delayed ? HeldPhase::delayed : HeldPhase::leased;
        if (!held || (held->phase != wanted && !held->is_retrying())) continue;
        if (!attempts.empty() && (held->phase != wanted || held->receives != attempts[at]))
            continue;
        if (wait.count() > 0 && !queue.keeps_expired &&
            expires_by(core, *held, queue.attributes.retention, core.clock + wait))
            return refuse(Reason::delay_out_of_range, "retention");
        sequences.insert(held->sequence());
    }
    for (const auto sequence : sequences) {
        auto& held = *queue.held.find(sequence);
        const bool is_leased = held.phase == HeldPhase::leased;
        if (is_leased) count_failed_attempt(core, queue, context.now);
        if (is_leased) note_failure(core, queue, held, "released");
        // Its place among the ready messages is its due time.
        if (held.is_postponed()) queue.held.delay_until(core.store.flush, held, context.now);
        core.come_back(queue, held, context.now, Happening::released,
                       is_leased && !command.delay ? std::nullopt : std::optional(wait));
    }
    core.look_at_ages(queue);
    core.wake(queue);
    core.reschedule(queue);
    return Moved{sequences.size()};
}

Outcome on(Core& core, const Context& context, const RedriveSelected& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (!is_selection(command.messages)) return refuse(Reason::out_of_range, "msgId");
    const bool was_full = !has_room(queue, 1);
    const auto rights = rights_of(core, context);
    std::vector<std::uint64_t> sequences;
    for (const auto& selected : command.messages)
        if (core.format >= ledger_format && is_there(core.store, queue, selected))
            sequences.push_back(selected.sequence.value);
    if (auto unknown = unknown_origins(core, queue, sequences, rights, command.targets);
        !unknown.queues.empty())
        return unknown;
    for (const auto sequence : sequences) {
        const auto origin =
            core.store.blocks.get(queue.id(), sequence / block_messages).origin(sequence);
        if (const auto* to =
                origin ? way_back(core, queue, *origin, rights, command.targets) : nullptr)
            if (auto refusal = check_size_at(core, queue, sequence, *to))
                return tl::unexpected(std::move(*refusal));
    }
    Moved moved;
    for (const auto& selected : command.messages) {
        if (!is_there(core.store, queue, selected)) continue;
        const auto sequence = selected.sequence.value;
        const auto origin =
            core.store.blocks.get(queue.id(), sequence / block_messages).origin(sequence);
        auto* to = origin ? way_back(core, queue, *origin, rights, command.targets) : nullptr;
        if (to == nullptr) {
            ++moved.left_alone;
            continue;
        }
        if (!takes_moved(core, queue, sequence, *to)) {
            moved.full = destination_of(*to);
            break;
        }
        redrive_to(core, queue, take_selected(core.store, queue, selected), *to, origin);
        ++moved.count;
        if (is_uncommitted(origin.get())) ++moved.uncommitted;
    }
    after_removal(core, queue, was_full);
    return moved;
}

}  // namespace cmq::broker
