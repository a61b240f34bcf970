#include "broker/queue/lease.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>

#include "api/limits.h"
#include "base/result.h"
#include "broker/queue/floors.h"

namespace cmq::broker {
namespace {

/// Call it after `held` was made or has changed its phase. `before`: its former Held::tally.
void recount_held(Store& store, Queue& queue, const Held& held, const Tally& before) {
    queue.recount(held.sequence(), before, held.tally());
    if (is_ranked(queue.attributes)) queue.groups->recount(store, queue, held, before);
}

Held& lease(Store& store, Queue& queue, Held& held, const Tally& before, Stamp now,
            LeaseRules rules) {
    store.flush.touch(queue);
    const bool is_sqs = rules == LeaseRules::sqs;
    if (queue.attributes.fifo && !is_sqs) queue.groups->hold(store, queue, held.sequence());
    if (is_sqs && held.sqs_lease && !queue.attributes.fifo)
        queue.held.add_earlier_lease(store.flush, held);
    if (!is_sqs) queue.held.forget_earlier_leases(store.flush, held);
    const auto until = now + std::chrono::seconds(std::max(queue.attributes.visibility_timeout,
                                                           visibility_timeout.least));
    queue.held.lease_until(store.flush, held, queue.next_lease++, until);
    held.sqs_lease = is_sqs;
    if (queue.attributes.fifo && is_sqs) queue.groups->look_again(store, queue, held.sequence());
    ++held.receives;
    if (!held.first_received) held.first_received = now;
    recount_held(store, queue, held, before);
    return held;
}

Held& hold_fresh(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto& block = store.blocks.get(queue.id(), sequence / block_messages);
    auto& held = queue.held.add(store.flush, queue.id(), sequence, block.stored(sequence));
    held.receives = block.receives(sequence);
    held.earlier = held.receives;
    return held;
}

/// Moves the cursor past messages that are held or deleted, so that each is looked at only once.
std::optional<std::uint64_t> advance_cursor(Store& store, Queue& queue) {
    const auto fresh = next_fresh(store, queue, queue.cursor, queue.next);
    const auto position = fresh.value_or(queue.next);
    if (position != queue.cursor) {
        store.flush.touch(queue);
        queue.cursor = position;
    }
    return fresh;
}

bool comes_before(Store& store, Queue& queue, std::uint64_t fresh, const LinePosition& returned) {
    const auto& block = store.blocks.get(queue.id(), fresh / block_messages);
    return LinePosition::original(block.stored(fresh).born, fresh) < returned;
}

/// Requeued messages are in memory. Past a share of the limit they come before fresh ones, or a
/// consumer that fails on a whole backlog would leave no room for the other queues.
bool is_crowded(const Store& store, const Queue& queue) {
    constexpr std::int64_t shares = 40;
    const auto most = static_cast<std::uint64_t>(store.options.held_in_all_max / shares);
    return queue.tally.returned >= most || !may_hold(store, 0, 1);
}

bool comes_before(Store& store, Queue& queue, std::uint64_t fresh, const Held& returned) {
    if (returned.requeued && is_crowded(store, queue)) return false;
    return comes_before(store, queue, fresh, returned.position());
}

Held* lease_at(Store& store, Queue& queue, std::uint64_t sequence, Stamp now, LeaseRules rules) {
    if (auto* held = queue.held.find(sequence))
        return &lease(store, queue, *held, held->tally(), now, rules);
    if (!may_hold(store, 0, 1)) return nullptr;
    auto& held = lease(store, queue, hold_fresh(store, queue, sequence), {}, now, rules);
    (void)advance_cursor(store, queue);
    return &held;
}

std::optional<std::uint64_t> first_returned(const Queue& queue) {
    const auto first = queue.held.first_in_line();
    return first ? std::optional(first->sequence) : std::nullopt;
}

std::optional<LinePosition> next_of_groups(const Store& store, Queue& queue) {
    if (queue.swept.regroup_from != Group::none) return std::nullopt;
    return queue.groups->next(queue.floors.retention, is_crowded(store, queue));
}

std::optional<std::uint64_t> next_by_rank(Store& store, Queue& queue) {
    const auto offer = queue.groups->offer(queue);
    if (!offer) return std::nullopt;
    const auto* returned = offer->returned ? queue.held.find(*offer->returned) : nullptr;
    if (returned && (!offer->fresh || !comes_before(store, queue, *offer->fresh, *returned)))
        return returned->sequence();
    // When a node holds as many as it may, what is held already can still go out.
    return may_hold(store, 0, 1) ? offer->fresh : first_returned(queue);
}

/// Returns the message at `sequence` if it is to become a dead letter instead of being received.
Held* find_exhausted(Queue& queue, std::optional<std::uint64_t> sequence) {
    auto* held = sequence && queue.attributes.sqs_redrive ? queue.held.find(*sequence) : nullptr;
    return held && is_spent(queue, *held) ? held : nullptr;
}

/// Looks up the lease of `handle` with `find`. Returns null if the message has expired.
Held* find_by_handle(Queue& queue, std::uint64_t handle, Held* (HeldSet::*find)(std::uint64_t)) {
    const auto number = queue.handles->lease(handle);
    if (!number || *number >= queue.next_lease) return nullptr;
    auto* held = (queue.held.*find)(*number);
    return held && held->sequence() >= queue.floors.retention ? held : nullptr;
}

/// The first held message that is not leased. Those before it are part of the same receive.
Held* next_in_order(Queue& queue) {
    const auto& all = queue.held.by_sequence();
    auto at = all.lower_bound(queue.floors.retention);
    while (at != all.end() && at->second.phase == HeldPhase::leased) ++at;
    return at == all.end() ? nullptr : queue.held.find(at->first);
}

/// Whether a message may go out in one receive with the one before it in its group.
bool may_follow(Queue& queue, std::uint64_t sequence, const Receive& receive) {
    const auto* held = queue.held.find(sequence);
    if (held == nullptr) return true;
    const bool was_postponed = held->receives == 0 && held->eligible > held->stored.born;
    return held->phase == HeldPhase::returned && (was_postponed || receive.sqs_rules);
}

bool move_exhausted(DeadLettering& dead_lettering, Held& held) {
    if (!dead_lettering.move(held)) return false;
    --dead_lettering.budget;
    return true;
}

Leased lease_from_groups(Store& store, Queue& queue, const Receive& receive, LeaseRules rules,
                         DeadLettering& dead_lettering, Stamp now) {
    Leased leased;
    std::set<std::uint64_t> followers;  // the next of their groups, after those just leased
    const auto follow = [&](std::optional<std::uint64_t> follower) {
        if (follower && may_follow(queue, *follower, receive)) followers.insert(*follower);
    };
    while (leased.size() < receive.count && !is_at_cap(store, queue)) {
        const auto front = next_of_groups(store, queue);
        auto next = front ? std::optional(front->sequence) : std::nullopt;
        const bool is_follower = !followers.empty() && (rules == LeaseRules::sqs || !front ||
                                                        *followers.begin() <= front->after);
        if (is_follower) next = followers.extract(followers.begin()).value();
        if (!next) break;
        if (auto* exhausted = find_exhausted(queue, next)) {
            if (dead_lettering.budget <= 0) break;
            const auto behind = Groups::behind(store, queue, *next);
            if (move_exhausted(dead_lettering, *exhausted)) {
                if (is_follower) follow(behind);  // else its group is free, and offers that one
                continue;
            }
        }
        auto* held = lease_at(store, queue, *next, now, rules);
        if (held == nullptr) break;
        leased.push_back(held);
        if (held->receives - held->earlier <= 1 || receive.sqs_rules)
            follow(Groups::behind(store, queue, *next));
    }
    return leased;
}

}  // namespace

void hold_until(Store& store, Queue& queue, std::uint64_t sequence, Stored stored, Stamp due) {
    auto& held = queue.held.add(store.flush, queue.id(), sequence, stored);
    queue.held.delay_until(store.flush, held, due);
    recount_held(store, queue, held, {});
    if (queue.attributes.fifo) queue.groups->look_again(store, queue, sequence);
}

bool may_hold(const Store& store, std::uint64_t held, std::uint64_t count) {
    const auto most = static_cast<std::uint64_t>(store.options.held_per_queue_max);
    const auto most_in_all = static_cast<std::uint64_t>(store.options.held_in_all_max);
    return held + count <= most && store.totals.held + count <= most_in_all;
}

bool is_at_cap(const Store& store, const Queue& queue) {
    return queue.tally.leased >= static_cast<std::uint64_t>(store.options.held_per_queue_max);
}

Held* lease_next(Store& store, Queue& queue, Stamp now, LeaseRules rules) {
    if (is_at_cap(store, queue)) return nullptr;
    if (queue.attributes.fifo) {
        const auto front = next_of_groups(store, queue);
        return front ? lease_at(store, queue, front->sequence, now, rules) : nullptr;
    }
    if (is_ranked(queue.attributes)) {
        const auto sequence = next_by_rank(store, queue);
        return sequence ? lease_at(store, queue, *sequence, now, rules) : nullptr;
    }
    const auto ready = first_returned(queue);
    auto* returned = ready ? queue.held.find(*ready) : nullptr;
    if (queue.in_order) returned = next_in_order(queue);
    if (queue.in_order && returned && returned->phase == HeldPhase::delayed) return nullptr;
    const auto fresh = advance_cursor(store, queue);
    const bool fresh_first =
        fresh &&
        (returned == nullptr || (queue.in_order ? *fresh < returned->sequence()
                                                : comes_before(store, queue, *fresh, *returned)));
    // When a node holds as many as it may, what is held already can still go out.
    if (fresh_first && may_hold(store, 0, 1)) {
        auto& held = hold_fresh(store, queue, *fresh);
        store.flush.touch(queue);
        queue.cursor = *fresh + 1;
        return &lease(store, queue, held, {}, now, rules);
    }
    if (returned == nullptr) return nullptr;
    return &lease(store, queue, *returned, returned->tally(), now, rules);
}

Held* lease_chosen(Store& store, Queue& queue, std::uint64_t sequence, Stamp now,
                   LeaseRules rules) {
    return is_at_cap(store, queue) ? nullptr : lease_at(store, queue, sequence, now, rules);
}

Leased lease_some(Store& store, Queue& queue, const Receive& receive, LeaseRules rules,
                  DeadLettering& dead_lettering, Stamp now) {
    if (queue.attributes.fifo)
        return lease_from_groups(store, queue, receive, rules, dead_lettering, now);
    Leased leased;
    while (leased.size() < receive.count && !is_at_cap(store, queue)) {
        std::optional<std::uint64_t> next;
        if (queue.attributes.sqs_redrive)
            next = is_ranked(queue.attributes) ? next_by_rank(store, queue) : first_returned(queue);
        if (auto* exhausted = find_exhausted(queue, next)) {
            if (dead_lettering.budget <= 0) break;
            if (move_exhausted(dead_lettering, *exhausted)) continue;
        }
        auto* held = lease_next(store, queue, now, rules);
        if (held == nullptr) break;
        leased.push_back(held);
    }
    return leased;
}

std::optional<std::uint64_t> first_ready(Store& store, Queue& queue) {
    if (queue.attributes.fifo)
        return queue.swept.regroup_from == Group::none
                   ? queue.groups->oldest(queue.floors.retention)
                   : std::nullopt;
    const auto fresh = advance_cursor(store, queue);
    const auto returned = queue.held.first_ready();
    if (!returned) return fresh;
    const auto position = LinePosition::original(returned->first, returned->second);
    if (!fresh || !comes_before(store, queue, *fresh, position)) return returned->second;
    return fresh;
}

Held* take_ready(Store& store, Queue& queue, std::uint64_t sequence) {
    if (auto* held = queue.held.find(sequence))
        return held->phase == HeldPhase::returned ? held : nullptr;
    auto& held = hold_fresh(store, queue, sequence);
    queue.held.give_back(store.flush, held);
    recount_held(store, queue, held, {});
    return &held;
}

Held* find_received(Queue& queue, std::uint64_t handle) {
    return find_by_handle(queue, handle, &HeldSet::find_lease);
}

Held* find_received_earlier(Queue& queue, std::uint64_t handle) {
    return find_by_handle(queue, handle, &HeldSet::find_earlier_lease);
}

Held* find_leased(Queue& queue, std::uint64_t handle, Stamp now) {
    auto* held = find_received(queue, handle);
    return held && held->phase == HeldPhase::leased && held->until > now ? held : nullptr;
}

bool was_cancelled(Queue& queue, MessageId id, std::uint64_t handle, Stamp now) {
    const auto lease = queue.handles->lease(handle);
    // A lease that holds belongs to another copy with the same id.
    if (!lease || find_leased(queue, handle, now)) return false;
    return std::ranges::any_of(queue.cancelled_runs, [&](const CancelledRun& run) {
        return run.id == id && *lease < run.next_lease;
    });
}

void resume(Store& store, Queue& queue, Held& held, Stamp until) {
    const auto before = held.tally();
    extend(store, queue, held, until);
    recount_held(store, queue, held, before);
    if (queue.attributes.fifo) queue.groups->look_again(store, queue, held.sequence());
}

void give_back(Store& store, Queue& queue, Held& held) {
    const auto before = held.tally();
    const bool was_busy = held.is_busy(), was_postponed = held.is_postponed();
    queue.held.give_back(store.flush, held);
    recount_held(store, queue, held, before);
    if (queue.attributes.fifo && was_busy) queue.groups->release(store, queue, held.sequence());
    if (queue.attributes.fifo && (was_postponed || held.sqs_lease))
        queue.groups->look_again(store, queue, held.sequence());
}

void withhold(Store& store, Queue& queue, Held& held) {
    const auto number = held.lease;
    retry_at(store, queue, held, held.until);
    queue.held.keep_lease(held, number);
    if (!queue.attributes.fifo) return;
    if (held.is_busy()) queue.groups->hold(store, queue, held.sequence());
    queue.groups->look_again(store, queue, held.sequence());
}

void restore_withheld(Store& store, Queue& queue, Held& held) {
    const auto number = held.lease;
    give_back(store, queue, held);
    queue.held.keep_lease(held, number);
}

void take_back(Store& store, Queue& queue, Held& held) {
    if (held.workers && held.phase == HeldPhase::leased) {
        store.flush.touch(held);
        held.workers->pop_back();
        if (held.workers->empty()) held.workers.reset();
    }
    give_back(store, queue, held);
    --held.receives;
    if (queue.flow.received > 0) --queue.flow.received;
    if (held.receives == held.earlier) held.first_received.reset();
}

void retry_at(Store& store, Queue& queue, Held& held, Stamp until) {
    const auto before = held.tally();
    queue.held.wait_until(store.flush, held, until);
    recount_held(store, queue, held, before);
}

void extend(Store& store, Queue& queue, Held& held, Stamp until) {
    queue.held.lease_until(store.flush, held, held.lease, until);
}

bool is_spent(const Queue& queue, const Held& held) {
    const auto most = static_cast<std::uint32_t>(queue.attributes.max_receives);
    return most > 0 && held.receives - held.earlier >= most;
}

std::chrono::seconds retry_pause(const Queue& queue, const Held& held) {
    constexpr std::uint32_t doublings_max = 20;
    const auto failures = std::clamp(held.receives - held.earlier, 1U, doublings_max);
    const auto grown = queue.attributes.retry_delay << (failures - 1);
    return std::chrono::seconds{std::min(grown, queue.attributes.max_retry_delay)};
}

void requeue(Store& store, Queue& queue, Held& held, Stamp ready_at, bool has_lapsed) {
    constexpr std::uint32_t prompt_retries = 2;  // as on Amazon
    constexpr std::uint64_t overtakers_max = 100;
    CMQ_CHECK(held.phase != HeldPhase::returned);
    store.flush.touch(held);
    // After its last attempt, the next receive must find it and make it a dead letter. If the
    // dead-letter queue has no room, it is delivered again, and takes turns from then on.
    const auto& its = queue.attributes;
    const auto attempts = held.receives - held.earlier;
    if (its.sqs_redrive && attempts == its.max_receives) return held.requeued.reset();
    auto after = queue.next - 1;
    if (has_lapsed && attempts <= prompt_retries) {
        if (!its.fifo) return;
        // The group gives way to other groups, but only to a few messages: its retry stays prompt.
        after = std::min(after, held.sequence() + overtakers_max);
    }
    held.requeued = std::make_unique<const LinePosition>(
        LinePosition{its.fifo ? Stamp{} : ready_at, after, held.lease, held.sequence()});
}

void come_back(Store& store, Queue& queue, Held& held, Stamp at, std::chrono::seconds pause) {
    if (pause.count() == 0) return give_back(store, queue, held);
    retry_at(store, queue, held, at + pause);
}

}  // namespace cmq::broker
