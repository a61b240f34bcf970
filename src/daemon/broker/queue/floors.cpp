#include "broker/queue/floors.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "broker/queue/history.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

/// Calls `change(chunk, part)` for each chunk that has messages in [from, to); `part` is theirs.
template <class Change>
void for_each_part(Store& store, Queue& queue, std::uint64_t from, std::uint64_t to,
                   Change change) {
    auto at = queue.chunks.lower_bound(from / chunk_messages);
    for (; at != queue.chunks.end() && at->second.base() < to; ++at) {
        auto& chunk = at->second;
        const auto part = count_in(store, queue, chunk, from, to);
        store.flush.touch(chunk);
        change(chunk, part);
    }
}

Stamp due_after(Store& store, Queue& queue, std::uint64_t sequence, std::int64_t lifetime) {
    const auto born = born_from(store, queue, sequence);
    return born && lifetime != forever ? store.time.aged(*born, seconds(lifetime)) : never;
}

Stamp retention_cut(const Store& store, const Queue& queue, Stamp now) {
    if (queue.attributes.retention == forever) return stamp_of(-1);  // before every message
    return store.time.born_by(now, seconds(queue.attributes.retention));
}
Stamp rewind_cut(const Store& store, const Queue& queue, Stamp now) {
    return store.time.born_by(now, seconds(queue.attributes.rewind));
}

bool may_expire(Store& store, Queue& queue, Stamp now) {
    return now >= queue.due.retention && !(queue.keeps_expired && first_expired(store, queue, now));
}

/// Settles the blocks of [swept, floor). Returns how far it came.
std::uint64_t sweep_blocks(Store& store, Queue& queue, std::uint64_t swept, std::uint64_t floor,
                           std::int64_t& budget) {
    while (swept < floor && budget > 0) {
        const auto number = next_block(queue, swept / block_messages);
        if (!number || *number * block_messages >= floor) return floor;
        auto& block = store.blocks.get(queue.id(), *number);
        swept = std::min(floor, block.end());
        settle(store, queue, block);
        drop_if_over(store, queue, block);
        budget -= static_cast<std::int64_t>(block_messages);
    }
    return swept;
}

/// From now on RewindQueue brings back no message before `target`.
void raise_rewind_floor(Store& store, Queue& queue, std::uint64_t target) {
    if (target <= queue.floors.rewind) return;
    store.flush.touch(queue);
    if (!queue.dates_deletions())
        for_each_part(
            store, queue, queue.floors.rewind, target,
            [&](Chunk& chunk, const Tally part) { queue.recount(chunk, {.done = part.done}, {}); });
    queue.floors.rewind = target;
}

/// Lets the added history that a rewind from `from` has restored count for the quota again. Blocks
/// beyond a bounded number follow when they are next changed, at the latest after one period.
void settle_added_history(Store& store, Queue& queue, std::uint64_t from) {
    constexpr std::size_t blocks_max = 32;
    std::vector<std::uint64_t> numbers;
    auto at = queue.chunks.lower_bound(from / chunk_messages);
    for (; at != queue.chunks.end() && numbers.size() < blocks_max; ++at)
        for (const auto& [place, oldest] : at->second.added_blocks)
            if (const auto number = at->second.first_block() + place;
                number >= from / block_messages && numbers.size() < blocks_max)
                numbers.push_back(number);
    for (const auto number : numbers) settle(store, queue, store.blocks.get(queue.id(), number));
}

/// Sets Due::rewind after the rewind floor has moved, and lets added history lapse.
void plan_rewind_floor(Store& store, Queue& queue, Stamp now) {
    queue.due.rewind = due_after(store, queue, queue.floors.rewind, queue.attributes.rewind);
    if (queue.dates_deletions())
        raise_deletion_floor(store, queue, deletion_floor_at(store, queue, now));
}

}  // namespace

bool counts_for_group(Store& store, Queue& queue, const Held& held) {
    const auto sequence = held.sequence();
    if (!queue.groups || (queue.attributes.fifo && !held.is_busy())) return false;
    if (sequence >= queue.floors.retention) return true;
    const auto* chunk = queue.chunk_of(sequence);
    const auto number = sequence / block_messages;
    if (!chunk || !chunk->has(number)) return false;
    const auto& block = store.blocks.get(queue.id(), number);
    return (block.gone & block.bit(sequence)) == 0;
}

void raise_floor(Store& store, Queue& queue, std::uint64_t target, Stamp born, Ending ending) {
    if (target <= queue.floors.retention) return;
    if (!store.watched.empty()) report_floor(store, queue, target);
    store.flush.touch(queue);
    if (target == queue.next) {
        queue.clearing_bytes = queue.added.bytes;
        for (const auto& [number, chunk] : queue.chunks) queue.clearing_bytes += chunk.bytes;
    }
    for_each_part(store, queue, queue.floors.retention, target,
                  [&](Chunk& chunk, const Tally part) {
                      queue.recount(chunk, part, {});
                      count_ended(store, queue, ending, part.undeleted);
                  });
    queue.floors.retention = target;
    queue.held.raise_floor(target);
    queue.floors.rewind = std::max(queue.floors.rewind, target);
    queue.floor_born = std::max(queue.floor_born, born);
    queue.cursor = std::max(queue.cursor, target);
}

void leave_rewind_period(Store& store, Queue& queue, std::int64_t period, Stamp now) {
    if (queue.attributes.rewind == 0) return;
    if (period == 0) raise_rewind_floor(store, queue, queue.next);
    if (!queue.dates_deletions()) return;
    if (period == 0) return end_added_history(store, queue, now);
    raise_deletion_floor(store, queue, deletion_floor_at(store, queue, now));
}

void add_all_history(Store& store, Queue& queue) { raise_rewind_floor(store, queue, queue.next); }

void lower_rewind_floor(Store& store, Queue& queue, Stamp now) {
    if (queue.attributes.rewind == 0 || needs_sweep(queue)) return;
    const auto kept_from = first_born_after(store, queue, rewind_cut(store, queue, now));
    const auto target = std::max(queue.floors.retention, kept_from);
    if (target >= queue.floors.rewind) return;
    store.flush.touch(queue);
    queue.floors.rewind = target;
    queue.swept.rewind = target;
    plan_rewind_floor(store, queue, now);
}

std::optional<Stamp> history_after_raise(Store& store, Queue& queue, Stamp now) {
    const auto from = queue.floors.retention;
    const auto to =
        queue.attributes.rewind > 0 ? view_at(store, queue, now).floors.rewind : queue.next;
    auto gap = rewind_cut(store, queue, now);
    if (count_in(store, queue, from, to).undeleted == to - from) {
        // The retention floor skips messages that are gone, so a gap may lie below it.
        if (queue.lost_until == 0) return queue.complete_since;
        gap = std::min(gap, start_of(queue.lost_until));
    }
    return std::max(gap, queue.complete_since.value_or(queue.modified));
}

/// Every gap that an older queue has not recorded lies before the last change of its settings.
std::optional<Stamp> complete_history_since(const Queue& queue, Stamp earliest) {
    const auto since = std::max(earliest, queue.floor_born);
    if (queue.complete_since) return std::max(since, *queue.complete_since);
    return queue.modified <= since ? std::optional(since) : std::nullopt;
}

std::optional<std::uint64_t> first_expired(Store& store, Queue& queue, Stamp now) {
    const auto first = first_undeleted(store, queue);
    if (first && born_from(store, queue, *first) <= retention_cut(store, queue, now)) return first;
    return std::nullopt;
}

void advance_floors(Store& store, Queue& queue, Stamp now) {
    if (may_expire(store, queue, now)) {
        const auto cut = retention_cut(store, queue, now);
        const bool is_undecided = kind_of(queue.space) == Kind::transaction;
        raise_floor(store, queue, first_born_after(store, queue, cut), cut,
                    is_undecided ? Ending::undecided_transaction : Ending::expired);
        store.flush.touch(queue);
        queue.due.retention =
            due_after(store, queue, queue.floors.retention, queue.attributes.retention);
    }
    if (now >= queue.due.rewind && queue.attributes.rewind > 0) {
        raise_rewind_floor(store, queue,
                           first_born_after(store, queue, rewind_cut(store, queue, now)));
        store.flush.touch(queue);
        plan_rewind_floor(store, queue, now);
    }
}

void recheck_floors(Store& store, Queue& queue, Stamp now) {
    store.flush.touch(queue);
    queue.due.retention = now;
    queue.due.rewind = queue.attributes.rewind > 0 ? now : never;
    queue.due.sweep = now;
    advance_floors(store, queue, now);
}

void note_ready_from(Store& store, Queue& queue) {
    const auto waiting = first_undeleted(store, queue);
    const auto since = waiting ? born_from(store, queue, *waiting) : std::nullopt;
    queue.ready_from = std::max(queue.ready_from, since.value_or(store.applied_at));
}

std::uint64_t rewind_to(Store& store, Queue& queue, std::uint64_t from) {
    note_ready_from(store, queue);
    std::uint64_t revived = 0;
    for_each_part(store, queue, from, queue.next, [&](Chunk& chunk, const Tally part) {
        queue.recount(chunk, {.done = part.done}, {.undeleted = part.done});
        revived += part.done;
    });
    if (revived == 0) return 0;
    store.flush.touch(queue);
    if (queue.ledger) queue.ledger->restored += revived;
    queue.rewinds.add(from, store.options.planted);
    if (!store.watched.empty()) report_rewind(store, queue, from);
    queue.cursor = std::min(queue.cursor, from);
    queue.swept.settled = std::min(queue.swept.settled, from);
    if (queue.groups) queue.swept.regroup_from = std::min(queue.swept.regroup_from, from);
    settle_added_history(store, queue, from);
    return revived;
}

bool needs_sweep(const Queue& queue) {
    const auto& held = queue.held.by_sequence();
    const bool dead_held = !held.empty() && held.begin()->first < queue.floors.retention;
    return dead_held || queue.swept.retention < queue.floors.retention ||
           queue.swept.rewind < queue.floors.rewind || queue.swept.has_lapsed;
}

void sweep_held(Store& store, Queue& queue, std::int64_t& budget) {
    for (; budget > 0; --budget) {
        auto* held = queue.held.first();
        if (held == nullptr || held->sequence() >= queue.floors.retention) return;
        if (counts_for_group(store, queue, *held)) queue.groups->leave(store, queue, *held);
        queue.held.remove(store.flush, *held);
    }
}

std::int64_t sweep(Store& store, Queue& queue, Stamp now, std::int64_t budget) {
    if (!needs_sweep(queue)) return budget;
    store.flush.touch(queue);
    sweep_held(store, queue, budget);
    queue.swept.retention =
        sweep_blocks(store, queue, queue.swept.retention, queue.floors.retention, budget);
    if (queue.swept.retention == queue.floors.retention) {
        const auto start = std::max(queue.swept.rewind, queue.swept.retention);
        queue.swept.rewind = sweep_blocks(store, queue, start, queue.floors.rewind, budget);
        queue.rewinds.forget_below(queue.swept.rewind);
        const auto cost = queue.added.cost();
        budget = sweep_lapsed(store, queue, budget);
        if (queue.attributes.rewind_auto && queue.clearing_bytes == 0)  // A trim needs the space.
            store.stripes.note_cleared(cost - std::min(cost, queue.added.cost()));
        if (!queue.swept.has_lapsed)
            store.stripes.note_cleared(std::exchange(queue.clearing_bytes, 0));
    }
    lower_rewind_floor(store, queue, now);
    return std::max<std::int64_t>(budget, 0);
}

bool has_many_rewinds(const Queue& queue) {
    return static_cast<std::int64_t>(queue.rewinds.size()) > rewinds_max / 2;
}

std::int64_t settle_rewinds(Store& store, Queue& queue, std::int64_t budget) {
    while (has_many_rewinds(queue) && budget > 0) {
        const auto [begin, end] = queue.rewinds.first_part();
        store.flush.touch(queue);
        queue.swept.settled =
            sweep_blocks(store, queue, std::max(queue.swept.settled, begin), end, budget);
        if (queue.swept.settled < end) return 0;
        queue.rewinds.forget_below(end);
    }
    if (!has_many_rewinds(queue)) queue.swept.settled = 0;
    return budget;
}

View view_at(Store& store, Queue& queue, Stamp now) {
    View view{queue.floors, queue.tally};
    if (may_expire(store, queue, now)) {
        view.floors.retention = first_born_after(store, queue, retention_cut(store, queue, now));
        view.tally -= count_in(store, queue, queue.floors.retention, view.floors.retention);
    }
    view.floors.rewind = std::max(view.floors.rewind, view.floors.retention);
    if (now >= queue.due.rewind && queue.attributes.rewind > 0) {
        const auto rewindable = first_born_after(store, queue, rewind_cut(store, queue, now));
        view.floors.rewind = std::max(view.floors.rewind, rewindable);
    }
    const auto start = std::max(queue.floors.rewind, view.floors.retention);
    if (!queue.dates_deletions())
        view.tally.done -= count_in(store, queue, start, view.floors.rewind).done;
    view.floors.deletion = deletion_floor_at(store, queue, now);
    const auto ended = queue.held.ended(now, view.floors.retention);
    view.tally -= ended;
    view.tally.returned += ended.held();
    return view;
}

}  // namespace cmq::broker
