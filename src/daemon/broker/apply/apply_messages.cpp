#include <algorithm>
#include <chrono>

#include "api/limits.h"
#include "base/text.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/core.h"
#include "broker/apply/steering.h"
#include "broker/apply/withholding.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

Delivery delivery(Store& store, const Queue& queue, const Held& held) {
    const auto sequence = held.sequence();
    const auto& block = store.blocks.get(queue.id(), sequence / block_messages);
    return Delivery{held.stored.id,
                    queue.handles->handle(held.lease),
                    held.stored.body,
                    held.stored.born,
                    held.until,
                    *held.first_received,
                    held.receives,
                    block.origin(sequence),
                    block.extent(sequence)->earlier,
                    block.extent(sequence)->copy,
                    0,
                    {},
                    {},
                    sequence};
}

DeliveryAttempt attempt_of(Core& core, const Queue& queue, const Held& held) {
    const bool is_again = held.is_redelivered();
    const bool has_lapsed = is_again && held.reason && *held.reason == lease_ends::timeout;
    return {is_again, is_last_attempt(core, queue, held, held.receives),
            has_lapsed && !has_spare_redelivery(core, queue, held), held.earlier};
}

/// Attempts to receive are remembered with the sends that had a dedupId. No key of those is as
/// long.
std::string id_of_attempt(std::uint64_t attempt) {
    return std::string(group_bytes_max + dedup_id_bytes_max + 1, '\0') + std::to_string(attempt);
}

/// Remembers the leases that a receive got. Their numbers follow each other.
void remember_attempt(Core& core, Queue& queue, std::uint64_t attempt, const Leased& leased,
                      Stamp now) {
    const Sent leases{{leased.front()->lease}, static_cast<std::uint32_t>(leased.size())};
    core.remember(queue, id_of_attempt(attempt), {leases, attempt}, now);
}

struct Taken {
    Leased leased{};
    bool is_cut_short = false;  // by the allowance, withheld messages, or the budget of a command
};

Taken take_among(Core& core, Queue& queue, const std::vector<std::uint64_t>& sequences,
                 const Receive& receive) {
    Taken taken{.is_cut_short = true};
    const auto rules = receive.sqs_rules ? LeaseRules::sqs : LeaseRules::cmq;
    for (const auto sequence : sequences) {
        if (taken.leased.size() == receive.count) break;
        auto* held = queue.held.find(sequence);
        if (held && queue.attributes.sqs_redrive && is_spent(queue, *held) &&
            dead_letter(core, queue, *held, core.clock))
            continue;
        held = lease_chosen(core.store, queue, sequence, core.clock, rules);
        if (held) taken.leased.push_back(held);
    }
    return taken;
}

/// Leases messages for a receive, and moves the exhausted ones in their way to the dead-letter
/// queue.
Taken take_offered(Core& core, Queue& queue, Receive receive, Stamp now) {
    receive.count =
        static_cast<std::uint32_t>(std::min<std::int64_t>(receive.count, allowance(queue, now)));
    if (receive.count == 0) return {.is_cut_short = true};
    const auto [only, withheld] = choose_messages(core, queue, receive);
    if (only) return take_among(core, queue, *only, receive);
    for (auto* held : withheld) withhold(core.store, queue, *held);
    const bool is_sqs = receive.sqs_rules && core.format >= amazon_format;
    const auto allowed = std::max(core.due_budget, batch.most);
    DeadLettering dead_lettering{
        [&core, &queue](Held& held) { return dead_letter(core, queue, held, core.clock); },
        allowed};
    auto leased = lease_some(core.store, queue, receive, is_sqs ? LeaseRules::sqs : LeaseRules::cmq,
                             dead_lettering, now);
    for (auto* held : withheld) restore_withheld(core.store, queue, *held);
    core.due_budget -= allowed - dead_lettering.budget;
    if (dead_lettering.budget < allowed) {
        core.wake(queue);  // receives that wait go on with what is left
        core.look_at_ages(queue);
    }
    return {leased,
            dead_lettering.budget <= 0 || (!withheld.empty() && !is_at_cap(core.store, queue))};
}

/// The same, but cancels the jobs of halted tickets that the ticks have not reached yet.
Taken take_messages(Core& core, Queue& queue, const Receive& receive, Stamp now) {
    auto taken = take_offered(core, queue, receive, now);
    while (queue.attributes.results && !taken.leased.empty()) {
        for (auto* held : std::exchange(taken.leased, {})) {
            if (is_halted_job(core, queue, *held)) {
                --held->receives;
                --core.due_budget;
                cancel_held_job(core, queue, *held);
            } else {
                taken.leased.push_back(held);
            }
        }
        if (!taken.leased.empty()) break;
        if (core.due_budget <= 0) return {.is_cut_short = true};
        taken = take_offered(core, queue, receive, now);
    }
    take_permits(core, queue, std::ssize(taken.leased));
    return taken;
}

/// Returns what became of the lease of a handle that is no longer valid.
LeaseOutcome outcome_of_ended(const Core& core, Queue& queue, std::uint64_t handle) {
    const auto lease = queue.handles->lease(handle);
    if (!lease || *lease >= queue.next_lease) return {outcomes::not_held};
    const auto& known = core.ended_leases.outcomes;
    if (const auto found = known.find({queue.id(), *lease}); found != known.end())
        return found->second;
    const bool is_gone = *lease >= queue.first_recorded_lease && !find_received(queue, handle);
    return {is_gone ? outcomes::gone : outcomes::not_held};
}

/// Returns the message that `handle` lets a delete remove; null: there is none.
Held* find_deletable(Queue& queue, const DeleteMessages& command, std::uint64_t handle, Stamp now) {
    if (!command.may_be_late) return find_leased(queue, handle, now);
    auto* held = find_received(queue, handle);
    return held ? held : find_received_earlier(queue, handle);
}

/// Returns the message whose visibility `handle` can change; null: there is none.
Held* find_changeable(Queue& queue, std::uint64_t handle, Stamp now) {
    auto* held = find_received(queue, handle);
    return held && held->sqs_lease ? held : find_leased(queue, handle, now);
}

/// Returns whether the delay of a release would let the message be dropped before it comes back.
bool outlasts_retention(const Core& core, const Queue& queue, const Held& held,
                        const ChangeVisibility& change) {
    const auto wait = seconds(change.delay.value_or(0));
    const bool is_dead =
        change.dead_letter || (is_spent(queue, held) && !queue.attributes.sqs_redrive);
    return core.format >= ledger_format && wait.count() > 0 && !is_dead && !queue.keeps_expired &&
           expires_by(core, held, queue.attributes.retention, core.clock + wait);
}

/// Returns Fate::gone for a job that has failed: only a retry of its ticket runs it again.
Fate conclude_by_delete(Core& core, const Context& context, Queue& queue, const Held& held,
                        const std::optional<Report>& report) {
    note_attempt(core, queue, held, {});
    if (report) note_report(core, context, queue, held, *report);
    const bool has_failed = report && report->run.status != 0;
    const bool is_gone =
        has_failed && core.format >= format_20 && has_pending_result(core, queue, held);
    conclude_job(core, queue, held, has_failed ? JobOutcome::failed : JobOutcome::succeeded);
    return is_gone ? Fate::gone : Fate::deleted;
}

/// Held messages are in memory, so they keep the standard error only of a run that may be the last.
void note_release(Core& core, const Context& context, Queue& queue, Held& held,
                  const ChangeVisibility& change) {
    count_failed_attempt(core, queue, context.now);
    note_failure(core, queue, held, change.reason.empty() ? "released" : change.reason);
    // An SQS client cannot report a failure. A reason with its lease comes from the leader.
    held.has_failed =
        !change.needs_lease && (!change.reason.empty() || change.report || change.dead_letter);
    if (!change.report || !queue.attributes.results) return;
    note_report(core, context, queue, held, *change.report);
    const bool is_last = core.format >= format_19
                             ? is_last_attempt(core, queue, held, held.receives)
                             : is_spent(queue, held);
    if (!change.dead_letter && !is_last && queue.attributes.max_age == 0) return;
    core.store.flush.touch(held);
    held.errors = std::make_unique<const std::string>(change.report->errors);
}

LeaseOutcome release_lease(Core& core, const Context& context, Queue& queue, Held& held,
                           const ChangeVisibility& change) {
    note_release(core, context, queue, held, change);
    const bool gives_up = change.dead_letter && !held.is_superseded;
    const bool fails_job = gives_up && queue.attributes.dead_letters.empty();
    if (const auto lease = held.lease;
        fails_job || (gives_up && dead_letter(core, queue, held, context.now))) {
        auto outcome = fails_job ? fail_job(core, queue, held) : dead_letter_outcome(core, queue);
        record_lease_end(core, queue, lease, lease_ends::release, outcome);
        return outcome;
    }
    std::optional<seconds> wait;
    if (change.delay) wait = seconds{*change.delay};
    auto outcome = core.come_back(queue, held, context.now, Happening::released, wait);
    if (!gives_up || outcome.outcome == outcomes::failed) return outcome;
    return {outcomes::waiting_for_room, outcome.delay, queue.attributes.dead_letters};
}

/// Makes the next tick move what a former pusher or consumer has returned to `queue`, if that is
/// the backlog of a subscription that now delivers to a queue.
void forward_returned(Core& core, const Queue& queue) {
    if (core.format < format_20 || kind_of(queue.space) != Kind::subscription) return;
    auto* subscription = core.topics.subscription(queue.id());
    if (!subscription || subscription->protocol != Protocol::queue) return;
    core.topics.move_at(*subscription, core.clock);
    core.attend_later(*subscription);
}

}  // namespace

void record_lease_end(Core& core, const Queue& queue, std::uint64_t lease, const char* ended_by,
                      LeaseOutcome outcome) {
    constexpr std::size_t recorded_max = 10'000;
    auto& [known, order] = core.ended_leases;
    outcome.ended_by = ended_by;
    if (known.insert_or_assign({queue.id(), lease}, std::move(outcome)).second)
        order.emplace_back(queue.id(), lease);
    if (order.size() <= recorded_max) return;
    if (auto* its = core.find(order.front().first))
        its->first_recorded_lease = std::max(its->first_recorded_lease, order.front().second + 1);
    known.erase(order.front());
    order.pop_front();
}

Leased leased_by(Queue& queue, std::uint64_t attempt, Stamp now) {
    if (attempt == 0 || !queue.dedup.sends) return {};
    const auto earlier = queue.dedup.sends->find(id_of_attempt(attempt), now);
    if (!earlier) return {};
    Leased leased;
    for (std::uint32_t at = 0; at < earlier->sent.count; ++at) {
        const auto handle = queue.handles->handle(earlier->sent.first.value + at);
        auto* held = find_leased(queue, handle.value, now);
        if (held == nullptr) break;  // perhaps these did not fit into the answer
        leased.push_back(held);
    }
    return leased;
}

Outcome on(Core& core, const Context& context, const Receive& receive) {
    const auto reached = core.reach(context, receive.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (!core.batch_range().holds(receive.count)) return refuse(Reason::out_of_range, "numOfMsg");
    const auto timeout = receive.visibility_timeout;
    const bool is_unhidden = receive.sqs_rules && timeout == unhidden;
    if (timeout != 0 && !is_unhidden && !visibility_timeout.holds(timeout))
        return refuse(Reason::out_of_range, "visibilityTimeout");
    if (queue.is_blocked()) return refuse(Reason::no_message);
    Taken taken{leased_by(queue, receive.attempt, context.now)};
    const bool is_repeated = !taken.leased.empty();
    if (!is_repeated) taken = take_messages(core, queue, receive, context.now);
    const auto& leased = taken.leased;
    if (!is_repeated) queue.flow.received += leased.size();
    if (!is_repeated && !leased.empty() && receive.attempt != 0)
        remember_attempt(core, queue, receive.attempt, leased, context.now);
    const auto hides_for = is_unhidden    ? 0
                           : timeout != 0 ? timeout
                                          : queue.attributes.visibility_timeout;
    Received received;
    received.deliveries.reserve(leased.size());
    std::vector<MessageId> traced;
    for (auto* held : leased) {
        // One that does not fit into the answer must be given back before it becomes a dead letter.
        const bool needs_time =
            !receive.sqs_rules || (held != leased.front() && is_spent(queue, *held));
        const auto until =
            context.now + seconds(std::max(hides_for, needs_time ? visibility_timeout.least : 0));
        if (held->until != until) extend(core.store, queue, *held, until);
        held->holder = receive.holder;
        if (!is_repeated && held->is_redelivered() && core.format >= format_20)
            held->received_again = context.now;
        if (!is_repeated && (held->workers || receive.worker.id != WorkerId{}))
            note_worker(*held, receive.worker.id);
        received.deliveries.push_back(delivery(core.store, queue, *held));
        received.deliveries.back().report = report_wanted(core, queue, *held);
        received.deliveries.back().attempt = attempt_of(core, queue, *held);
        // Working off a backlog is load, too. Newer messages still count from their sends.
        const auto sent_in = Arrivals::period_of(received.deliveries.back().enqueued);
        if (sent_in + 1 < Arrivals::period_of(context.now)) queue.arrivals.add(1, context.now);
        // For pushed messages, which have no caller, Settle says it all.
        if (core.tracing.caller.empty()) continue;
        if (core.traces(queue, leased.size()))
            core.track(queue, held->stored.id, Happening::received, "receive ", held->receives);
        else if (core.traces_as_one(queue))
            traced.push_back(held->stored.id);
    }
    core.track_as_one(queue, traced, Happening::received);
    if (queue.attributes.fifo && !received.deliveries.empty()) core.wake(queue);
    // What was promised to this receive may be left for others.
    if (!receive.peers.empty() && !queue.held.failed_by_workers().empty()) core.wake(queue);
    core.reschedule(queue);
    if (!received.deliveries.empty()) return received;
    if (taken.is_cut_short) return refuse(Reason::no_message);
    const bool at_cap = queue.attributes.fifo ? core.ready(queue.id()) > 0
                                              : queue.tally.ready() > 0 && !is_reordering(queue);
    return refuse(at_cap ? Reason::too_many_held : Reason::no_message);
}

Outcome on(Core& core, const Context& context, const DeleteMessages& command) {
    if (auto refusal = admit_report(core, command.report))
        return tl::unexpected(std::move(*refusal));
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (!core.batch_range().holds(std::ssize(command.handles))) {
        return refuse(Reason::batch_size, "receiptHandle");
    }
    const bool was_full = !has_room(queue, 1);
    Deleted deleted;
    std::vector<MessageId> traced;
    for (const auto handle : command.handles) {
        auto* held = find_deletable(queue, command, handle, context.now);
        if (held == nullptr) {
            deleted.failed.push_back(handle);
            queue.flow.note("delete",
                            "delete failed: the receipt handle is invalid or has expired");
            deleted.outcomes.push_back(outcome_of_ended(core, queue, handle));
        } else if (command.is_damaged) {
            core.track(queue, held->stored.id, Happening::dropped, "it is damaged on every node");
            if (queue.attributes.results)
                conclude_by_delete(core, context, queue, *held, command.report);
            finish(core.store, queue, *held, Ending::damage, Fate::gone);
        } else {
            deleted.holder = held->holder;
            if (core.traces(queue, command.handles.size()))
                core.track(queue, held->stored.id, Happening::deleted);
            else if (core.traces_as_one(queue))
                traced.push_back(held->stored.id);
            const auto fate = queue.attributes.results
                                  ? conclude_by_delete(core, context, queue, *held, command.report)
                                  : Fate::deleted;
            queue.departures.add(held->stored.born, queue.next, context.now);
            finish(core.store, queue, *held, Ending::deleted, fate);
            count_delivered(core, queue);
        }
    }
    core.track_as_one(queue, traced, Happening::deleted);
    limit_chains(core.store, queue, context.now);
    if (queue.in_order || queue.attributes.fifo) core.wake(queue);  // these may have held up others
    if (was_full && has_room(queue, 1)) core.feed(queue);
    core.reschedule(queue);
    return deleted;
}

Outcome on(Core& core, const Context& context, const ChangeVisibility& change) {
    if (auto refusal = admit_report(core, change.report))
        return tl::unexpected(std::move(*refusal));
    const auto reached = core.reach(context, change.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    if (change.timeout < 0 || change.timeout > visibility_timeout.most) {
        return refuse(Reason::out_of_range, "visibilityTimeout");
    }
    if (change.cancelled) {
        if (!change.report ||
            !was_cancelled(queue, *change.cancelled, change.handle, context.now) ||
            !note_late_report(core, context, queue, *change.cancelled, *change.report))
            return refuse(Reason::handle_invalid, "receiptHandle");
        return VisibilityChanged{context.now, {}, {outcomes::cancelled}};
    }
    auto* held = change.needs_lease ? find_leased(queue, change.handle, context.now)
                                    : find_changeable(queue, change.handle, context.now);
    if (held == nullptr) return refuse(Reason::handle_invalid, "receiptHandle");
    constexpr Range delays{0, visibility_timeout.most, 0};
    if (change.delay && (!delays.holds(*change.delay) || change.timeout > 0))
        return refuse(Reason::delay_out_of_range, "delaySeconds");
    if (change.reason.size() > reason_bytes_max || (change.timeout > 0 && !change.reason.empty()))
        return refuse(Reason::out_of_range, "reason");
    if (change.dead_letter && change.timeout > 0) return refuse(Reason::out_of_range, "deadLetter");
    if (change.dead_letter && queue.attributes.dead_letters.empty() &&
        !(core.format >= format_20 && has_pending_result(core, queue, *held)))
        return refuse(Reason::dead_letters, "the queue has no dead-letter queue");
    if (outlasts_retention(core, queue, *held, change))
        return refuse(Reason::delay_out_of_range, "retention");
    auto until = context.now + seconds(change.timeout);
    if (held->phase != HeldPhase::leased) {
        if (change.timeout > 0 && free_slots(queue) == 0)
            return refuse(Reason::handle_invalid, "receiptHandle");
        if (change.timeout > 0 && is_at_cap(core.store, queue))
            return refuse(Reason::too_many_held);
        resume(core.store, queue, *held, until);
    }
    const auto id = held->stored.id;
    const auto holder = held->holder;
    if (change.timeout > 0) {
        extend(core.store, queue, *held, until);
        if (core.traces(queue))
            core.track(queue, id, Happening::extended, "until ",
                       to_rfc3339(core.store.time.wall(until)));
        core.reschedule(queue);
        return VisibilityChanged{until, holder, {outcomes::extended}};
    }
    const auto sequence = held->sequence();
    auto outcome = release_lease(core, context, queue, *held, change);
    if (core.format >= burial_format) core.look_at_ages(queue);
    held = queue.held.find(sequence);  // null: that was its last attempt
    if (held && held->phase == HeldPhase::delayed) until = held->until;
    core.wake(queue);
    forward_returned(core, queue);
    core.reschedule(queue);
    return VisibilityChanged{until, holder, std::move(outcome)};
}

Outcome on(Core& core, const Context& context, const Unreceive& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    const auto* outcome = outcomes::not_held;
    for (const auto handle : command.handles) {
        // If the lease has ended meanwhile, the receive counts: the message may be in flight again.
        auto* held = find_leased(queue, handle, context.now);
        outcome = outcomes::not_held;
        if (held == nullptr) continue;
        core.track(queue, held->stored.id, Happening::unheard);
        const bool is_cancelled = held->is_superseded || is_halted_job(core, queue, *held);
        outcome = is_cancelled ? outcomes::cancelled : outcomes::retry;
        record_lease_end(core, queue, held->lease, lease_ends::take_back, {outcome});
        take_back(core.store, queue, *held);
        if (is_cancelled) cancel_held_job(core, queue, *held);
        if (core.format >= burial_format) core.look_at_ages(queue);
        core.wake(queue);
    }
    forward_returned(core, queue);
    core.reschedule(queue);
    return VisibilityChanged{context.now, 0, {outcome}};
}

}  // namespace cmq::broker
