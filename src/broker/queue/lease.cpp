#include "broker/queue/lease.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "base/result.h"
#include "broker/limits.h"
#include "broker/queue/floors.h"

namespace cmq::broker {
namespace {

/// Call it after `held` was made or has changed its phase. `before`: its former Held::tally.
void recount_held(Store& store, Queue& queue, const Held& held, const Tally& before) {
    queue.recount(held.sequence(), before, held.tally());
    if (is_ranked(queue.attributes)) queue.groups->recount(store, queue, held, before);
}

Held& lease(Store& store, Queue& queue, Held& held, const Tally& before, Stamp now) {
    store.flush.touch(queue);
    if (queue.attributes.fifo) queue.groups->hold(store, queue, held.sequence());
    const auto until = now + std::chrono::seconds(std::max(queue.attributes.visibility_timeout,
                                                           visibility_timeout.least));
    queue.held.lease_until(store.flush, held, queue.next_lease++, until);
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

bool comes_before(Store& store, Queue& queue, std::uint64_t fresh, const Held& returned) {
    const auto& block = store.blocks.get(queue.id(), fresh / block_messages);
    return std::pair{block.stored(fresh).born, fresh} <
           std::pair{returned.eligible, returned.sequence()};
}

Held* lease_at(Store& store, Queue& queue, std::uint64_t sequence, Stamp now) {
    if (auto* held = queue.held.find(sequence))
        return &lease(store, queue, *held, held->tally(), now);
    if (!may_hold(store, 0, 1)) return nullptr;
    auto& held = lease(store, queue, hold_fresh(store, queue, sequence), {}, now);
    (void)advance_cursor(store, queue);
    return &held;
}

Held* lease_by_rank(Store& store, Queue& queue, Stamp now) {
    const auto offer = queue.groups->offer(queue);
    if (!offer) return nullptr;
    const auto* returned = offer->returned ? queue.held.find(*offer->returned) : nullptr;
    if (returned && (!offer->fresh || !comes_before(store, queue, *offer->fresh, *returned)))
        return lease_at(store, queue, returned->sequence(), now);
    if (auto* held = lease_at(store, queue, offer->fresh.value(), now)) return held;
    // When a node holds as many as it may, what is held already can still go out.
    const auto other = queue.held.first_ready();
    return other ? lease_at(store, queue, other->second, now) : nullptr;
}

bool is_at_cap(const Store& store, const Queue& queue) {
    return queue.tally.leased >= static_cast<std::uint64_t>(store.options.held_per_queue_max);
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

Held* lease_next(Store& store, Queue& queue, Stamp now) {
    if (is_at_cap(store, queue)) return nullptr;
    if (is_ranked(queue.attributes)) return lease_by_rank(store, queue, now);
    if (queue.attributes.fifo) {
        const auto sequence = first_ready(store, queue);
        return sequence ? lease_at(store, queue, *sequence, now) : nullptr;
    }
    const auto ready = queue.held.first_ready();
    auto* returned = ready ? queue.held.find(ready->second) : nullptr;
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
        return &lease(store, queue, held, {}, now);
    }
    if (returned == nullptr) return nullptr;
    return &lease(store, queue, *returned, returned->tally(), now);
}

std::vector<Held*> lease_some(Store& store, Queue& queue, const Receive& receive, Stamp now) {
    std::vector<Held*> leased;
    std::set<std::uint64_t> followers;  // the next of their groups, after those just leased
    while (leased.size() < receive.count && !is_at_cap(store, queue)) {
        auto next = queue.attributes.fifo ? first_ready(store, queue) : std::nullopt;
        if (!followers.empty() && (!next || *followers.begin() < *next))
            next = followers.extract(followers.begin()).value();
        auto* held = next                     ? lease_at(store, queue, *next, now)
                     : !queue.attributes.fifo ? lease_next(store, queue, now)
                                              : nullptr;
        if (held == nullptr) break;
        leased.push_back(held);
        if (!queue.attributes.fifo || (held->receives - held->earlier > 1 && !receive.sqs_rules))
            continue;
        const auto follower = Groups::behind(store, queue, held->sequence());
        if (follower && may_follow(queue, *follower, receive)) followers.insert(*follower);
    }
    return leased;
}

std::optional<std::uint64_t> first_ready(Store& store, Queue& queue) {
    if (queue.attributes.fifo)
        return queue.regroup_from == Group::none ? queue.groups->next(queue.floors.retention)
                                                 : std::nullopt;
    const auto fresh = advance_cursor(store, queue);
    const auto returned = queue.held.first_ready();
    if (!returned) return fresh;
    if (!fresh || !comes_before(store, queue, *fresh, *queue.held.find(returned->second)))
        return returned->second;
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
    const auto number = queue.handles->lease(handle);
    if (!number || *number >= queue.next_lease) return nullptr;
    auto* held = queue.held.find_lease(*number);
    return held && held->sequence() >= queue.floors.retention ? held : nullptr;
}

Held* find_leased(Queue& queue, std::uint64_t handle, Stamp now) {
    auto* held = find_received(queue, handle);
    return held && held->phase == HeldPhase::leased && held->until > now ? held : nullptr;
}

void give_back(Store& store, Queue& queue, Held& held) {
    const auto before = held.tally();
    const bool was_busy = held.is_busy(), was_postponed = held.is_postponed();
    queue.held.give_back(store.flush, held);
    recount_held(store, queue, held, before);
    if (queue.attributes.fifo && was_busy) queue.groups->release(store, queue, held.sequence());
    if (queue.attributes.fifo && was_postponed)
        queue.groups->look_again(store, queue, held.sequence());
}

void take_back(Store& store, Queue& queue, Held& held) {
    give_back(store, queue, held);
    --held.receives;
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

void come_back(Store& store, Queue& queue, Held& held, Stamp at, std::chrono::seconds pause) {
    if (pause.count() == 0) return give_back(store, queue, held);
    retry_at(store, queue, held, at + pause);
}

}  // namespace cmq::broker
