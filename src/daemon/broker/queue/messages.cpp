#include "broker/queue/messages.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "base/result.h"
#include "broker/queue/history.h"

namespace cmq::broker {
namespace {

Chunk& chunk_for_append(Store& store, Queue& queue, Stamp born) {
    if (auto* chunk = queue.chunk_of(queue.next)) return *chunk;
    const auto number = queue.next / chunk_messages;
    auto& chunk = queue.chunks.try_emplace(number, Key{queue.key.major, 1 + number}).first->second;
    chunk.born = born;
    store.flush.add(chunk);
    return chunk;
}

Block& block_for_append(Store& store, Queue& queue, Chunk& chunk) {
    const auto number = queue.next / block_messages;
    if (chunk.has(number)) return store.blocks.get(queue.id(), number);
    chunk.set(number);
    auto& block = store.blocks.create(queue.id(), number);
    block.gone = block.below(queue.next);
    block.epoch = queue.rewinds.epoch();
    return block;
}

/// Takes a message out of its group, which then no longer waits for it.
void leave_group(Store& store, Queue& queue, std::uint64_t sequence, bool for_good) {
    const auto* held = queue.held.find(sequence);
    if (held) queue.groups->leave(store, queue, *held);
    queue.groups->end(store, queue, sequence, for_good);
}

/// Marks the messages of `bits` as gone for good.
void bury(Store& store, Queue& queue, Block& block, Bits bits) {
    if ((block.added & bits) != 0) set_added(store, queue, block, block.added & ~bits);
    for (auto left = queue.groups ? bits : 0; left != 0; left &= left - 1)
        leave_group(store, queue, block.base() + static_cast<std::uint64_t>(std::countr_zero(left)),
                    true);
    for (const auto& extent : block.extents) {
        const auto count = ones(extent.bits() & bits);
        if (count > 0) store.stripes.subtract(extent.index, count);
    }
    if (const auto bytes = block.bytes_of(bits & ~block.gone); bytes > 0) {
        auto* chunk = queue.chunk_of(block.base());
        CMQ_CHECK(chunk != nullptr && chunk->bytes >= bytes);
        store.flush.touch(*chunk);
        chunk->bytes -= bytes;
        queue.chunk_bytes -= bytes;
        store.stored_bytes_of(queue) -= bytes;
    }
    block.gone |= bits;
    block.done &= ~bits;
    block.drop_dead();
}

/// Clears done bits that a rewind has undone. Stores the receive counts again, as the default of a
/// done message differs (block.h).
void revive(Store& store, Queue& queue, Block& block, Bits bits) {
    set_added(store, queue, block, block.added & ~bits);
    block.dated &= ~bits;
    for (; bits != 0; bits &= bits - 1) {
        const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
        const auto count = block.receives(sequence);
        block.done &= ~block.bit(sequence);
        block.set_receives(sequence, count);
    }
}

/// Notes in Queue::lost_until that the done messages of `bits` can no longer be restored.
void note_lost(Store& store, Queue& queue, const Block& block, Bits bits) {
    if (bits == 0 || !queue.dates_deletions()) return;
    store.flush.touch(queue);
    queue.lost_until = std::max(queue.lost_until, block.deletions(bits).last + 1);
}

/// Carries out Queue::restore in `block`, whose other bits are up to date.
void restore_block(Store& store, Queue& queue, Block& block) {
    auto& restore = *queue.restore;
    const Floors floors{.rewind = restore.rewind_floor, .deletion = restore.deletion_floor};
    const auto bits = block.done & ~block.deleted_before(restore.since, block.done) &
                      ~block.lapsed(block.done, floors);
    if (bits == 0) return;
    const auto first = block.first_of(bits);
    store.flush.touch(queue);
    store.flush.touch(*queue.chunk_of(first));
    revive(store, queue, block, bits);
    queue.recount(first, {.done = ones(bits)}, {.undeleted = ones(bits)});
    restore.count += ones(bits);
    if (queue.ledger) queue.ledger->restored += ones(bits);
    queue.cursor = std::min(queue.cursor, first);
    if (queue.groups) queue.swept.regroup_from = std::min(queue.swept.regroup_from, first);
    if (queue.attributes.max_age > 0) queue.make_young(first, store.applied_at);
    if (first >= restore.lowest) return;
    restore.lowest = first;
    queue.rewinds.begin_epoch();  // Watchers go back only once in each epoch.
    if (!store.watched.empty()) report_rewind(store, queue, first);
}

/// Skips blocks whose messages are all held, without reading them: a million may be delayed.
std::optional<std::uint64_t> fresh_in(Store& store, Queue& queue, const Chunk& chunk,
                                      std::uint64_t from, std::uint64_t to) {
    auto number = chunk.next(from / block_messages);
    for (; number && *number * block_messages < to; number = chunk.next(*number + 1)) {
        const auto wanted =
            below(*number, to) & ~below(*number, from) & ~queue.held.in_block(*number, from);
        if (wanted == 0) continue;
        const auto& block = store.blocks.get(queue.id(), *number);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        const auto fresh = wanted & ~(masks.done | masks.gone);
        if (fresh != 0) return block.base() + static_cast<std::uint64_t>(std::countr_zero(fresh));
    }
    return std::nullopt;
}

/// What lies in [from, to), of one chunk and not below the floor.
Tally count_blocks(Store& store, Queue& queue, const Chunk& chunk, std::uint64_t from,
                   std::uint64_t to) {
    if (from >= to) return {};
    auto tally = queue.held.count(from, to);
    auto number = chunk.next(from / block_messages);
    for (; number && *number * block_messages < to; number = chunk.next(*number + 1)) {
        const auto& block = store.blocks.get(queue.id(), *number);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        const auto range = block.below(to) & ~block.below(from);
        tally.done += ones(masks.done & range);
        tally.undeleted += ones(~(masks.done | masks.gone) & range);
    }
    return tally;
}

/// Records the sizes of the messages from `queue.next` on, which lie in `block`.
void record_sizes(Store& store, Queue& queue, Chunk& chunk, Block& block,
                  std::span<const std::uint32_t> sizes) {
    std::uint64_t bytes = 0;
    for (auto sequence = queue.next; const auto size : sizes) {
        block.set_size(sequence++, size);
        bytes += size;
    }
    chunk.bytes += bytes;
    queue.chunk_bytes += bytes;
    store.stored_bytes_of(queue) += bytes;
}

/// What a block keeps of the group and priority of a new message; nothing: there is no need to.
std::optional<Member> member_for(const Queue& queue, Grouping grouping) {
    if (!queue.groups && grouping.group == 0 && grouping.priority == 0) return std::nullopt;
    Member member{.group = grouping.group != 0 ? grouping.group : digest_of_group({})};
    if (grouping.priority != 0 || is_ranked(queue.attributes)) member.priority = grouping.priority;
    return member;
}

}  // namespace

void append(Store& store, Queue& queue, const Arrival& arrival) {
    const auto& [count, first, earlier, grouping, origin, copy, sizes, admission] = arrival;
    auto member = member_for(queue, grouping);
    store.flush.touch(queue);
    if (queue.ledger) queue.ledger->entered += count;
    queue.flow.arrived += count;
    store.stripes.add(first.body.index, count);
    queue.arrivals.add(count, first.born);
    for (std::uint32_t placed = 0; placed < count;) {
        auto& chunk = chunk_for_append(store, queue, first.born);
        store.flush.touch(chunk);
        auto& block = block_for_append(store, queue, chunk);
        store.flush.touch(block);
        const auto offset = queue.next % block_messages;
        const auto some =
            static_cast<std::uint32_t>(std::min<std::uint64_t>(count - placed, 64 - offset));
        block.append(Extent{static_cast<std::uint8_t>(offset), static_cast<std::uint8_t>(some),
                            copy, first.body.slot + placed, first.body.index,
                            MessageId{first.id.value + placed}, first.born, earlier});
        queue.recount(chunk, {}, {.undeleted = some});
        if (!sizes.empty()) record_sizes(store, queue, chunk, block, sizes.subspan(placed, some));
        const auto begin = std::exchange(queue.next, queue.next + some);
        placed += some;
        for (auto sequence = begin; member && sequence < queue.next; ++sequence) {
            member->offset = static_cast<std::uint8_t>(sequence - block.base());
            block.members.put(*member);
            if (queue.groups) queue.groups->append(store, queue, sequence);
        }
        for (auto sequence = begin; origin && sequence < queue.next; ++sequence)
            block.set_origin(sequence, origin);
        for (auto sequence = begin; admission != Admission{} && sequence < queue.next; ++sequence)
            block.set_admission(sequence, admission);
    }
}

void replace_body(Store& store, Queue& queue, std::uint64_t sequence, BodyAt body,
                  std::uint32_t bytes) {
    auto& block = store.blocks.get(queue.id(), sequence / block_messages);
    if (block.added != 0) settle(store, queue, block);  // A rewind may have restored the message.
    auto* chunk = queue.chunk_of(sequence);
    CMQ_CHECK(chunk != nullptr);
    store.flush.touch(block);
    store.flush.touch(*chunk);
    store.stripes.add(body.index, 1);
    store.stripes.subtract(block.stored(sequence).body.index, 1);
    for (auto* sum : {&chunk->bytes, &queue.chunk_bytes, &store.stored_bytes_of(queue)})
        *sum = *sum + bytes - block.bytes_of(block.bit(sequence));
    block.set_size(sequence, bytes);
    block.set_body(sequence, body);
    if (auto* held = queue.held.find(sequence)) {
        store.flush.touch(*held);
        held->stored.body = body;
    }
}

std::optional<std::uint64_t> next_fresh(Store& store, Queue& queue, std::uint64_t from,
                                        std::uint64_t to) {
    if (from >= to) return std::nullopt;
    auto at = queue.chunks.lower_bound(from / chunk_messages);
    for (; at != queue.chunks.end() && at->second.base() < to; ++at) {
        const auto& chunk = at->second;
        if (chunk.tally.fresh() == 0) continue;
        const auto start = std::max(from, chunk.base());
        if (const auto found = fresh_in(store, queue, chunk, start, to)) return found;
    }
    return std::nullopt;
}

std::optional<std::uint64_t> first_undeleted(Store& store, Queue& queue) {
    const auto floor = queue.floors.retention;
    const auto& all = queue.held.by_sequence();
    const auto held = all.lower_bound(floor);
    const auto from = std::max(queue.cursor, floor);
    if (held == all.end()) return next_fresh(store, queue, from, queue.next);
    return next_fresh(store, queue, from, held->first).value_or(held->first);
}

void settle(Store& store, Queue& queue, Block& block) {
    const auto masks = block.masks(queue.rewinds, queue.floors);
    const auto revived = block.done & ~(masks.done | masks.gone);
    const auto buried = masks.gone & ~block.gone;
    const auto aged = masks.done & ~block.added & block.below(queue.floors.rewind);
    if ((revived | buried | aged) == 0 && block.epoch == queue.rewinds.epoch()) return;
    store.flush.touch(block);
    note_lost(store, queue, block, buried & block.masks(queue.rewinds, {}).done);
    revive(store, queue, block, revived);
    if (buried != 0) bury(store, queue, block, buried);
    if (queue.restore && block.epoch < queue.restore->epoch) restore_block(store, queue, block);
    set_added(store, queue, block, block.added | (aged & block.done));
    block.epoch = queue.rewinds.epoch();
}

void give_up_deleted(Store& store, Queue& queue, Block& block, Bits bits) {
    if (bits == 0) return;
    store.flush.touch(block);
    store.flush.touch(*queue.chunk_of(block.base()));
    note_lost(store, queue, block, bits);
    queue.recount(block.base(), {.done = ones(bits)}, {});
    bury(store, queue, block, bits);
}

void drop_if_over(Store& store, Queue& queue, Block& block) {
    const auto existing = block.below(queue.next);
    if ((block.gone & existing) != existing) return;
    if (block.end() > queue.next && !queue.ended) return;
    auto* chunk = queue.chunk_of(block.base());
    CMQ_CHECK(chunk != nullptr);
    store.flush.touch(*chunk);
    chunk->clear(block.key.minor);
    store.blocks.remove(block);
    if (!chunk->empty()) return;
    const auto number = chunk->base() / chunk_messages;
    store.flush.forget(*chunk);
    queue.chunks.erase(number);
}

void count_ended(Store& store, Queue& queue, Ending ending, std::uint64_t count) {
    if (count == 0) return;
    if (queue.ledger) {
        store.flush.touch(queue);
        (*queue.ledger)[ending] += count;
    }
    if (ending == Ending::deleted) queue.flow.deleted += count;
    if (!is_drop(ending)) return;
    queue.flow.note("drop", "dropped: " + std::string(to_string(ending)), count);
    if (queue.ledger) queue.ledger->add_to_run(ending, count, store.applied_at);
    store.dropped[ending] += count;
    const auto [news, is_first] = store.new_drops.try_emplace(queue.id());
    if (is_first) news->second = {queue.space, queue.name};
    news->second.ledger[ending] += count;
}

void count_ended_outside(Store& store, Queue& queue, Ending ending, std::uint64_t count) {
    count_ended(store, queue, ending, count);
    if (queue.ledger) queue.ledger->entered += count;
}

void finish(Store& store, Queue& queue, Held& held, Ending ending, Fate fate) {
    count_ended(store, queue, ending, 1);
    const auto sequence = held.sequence();
    auto& block = store.blocks.get(queue.id(), sequence / block_messages);
    settle(store, queue, block);
    if (!store.watched.empty()) report_removal(store, queue, block, held);
    store.flush.touch(block);
    auto* chunk = queue.chunk_of(sequence);
    CMQ_CHECK(chunk != nullptr);
    store.flush.touch(*chunk);
    const bool kept = fate == Fate::deleted && queue.attributes.rewind > 0 &&
                      (queue.dates_deletions() || sequence >= queue.floors.rewind);
    auto before = held.tally();
    ++before.undeleted;
    queue.recount(*chunk, before, {.done = kept});
    if (kept) {
        if (queue.groups) leave_group(store, queue, sequence, false);
        block.done |= block.bit(sequence);
        block.set_receives(sequence, held.receives);
        if (queue.dates_deletions()) date_deletion(store, queue, *chunk, block, sequence);
    } else {
        if (fate == Fate::deleted && queue.dates_deletions()) {  // Rewind is off.
            store.flush.touch(queue);
            queue.lost_until = std::max(queue.lost_until, second_of(store.applied_at) + 1);
        }
        bury(store, queue, block, block.bit(sequence));
    }
    queue.held.remove(store.flush, held);
    drop_if_over(store, queue, block);
}

std::optional<std::uint64_t> next_block(const Queue& queue, std::uint64_t number) {
    auto at = queue.chunks.lower_bound(number / chunk_blocks);
    for (; at != queue.chunks.end(); ++at) {
        if (const auto found = at->second.next(number)) return found;
    }
    return std::nullopt;
}

Tally count_in(Store& store, Queue& queue, const Chunk& chunk, std::uint64_t from,
               std::uint64_t to) {
    // The counts leave out what lies below the floor, so a chunk begins there.
    const auto begin = std::max(chunk.base(), queue.floors.retention);
    const auto end = std::min(chunk.end(), queue.next);
    from = std::max(from, begin);
    to = std::min(to, end);
    if (from >= to) return {};
    if (to - from <= (from - begin) + (end - to))
        return count_blocks(store, queue, chunk, from, to);
    auto tally = chunk.tally;
    tally -= count_blocks(store, queue, chunk, begin, from);
    tally -= count_blocks(store, queue, chunk, to, end);
    return tally;
}

Tally count_in(Store& store, Queue& queue, std::uint64_t from, std::uint64_t to) {
    Tally tally;
    auto at = queue.chunks.lower_bound(from / chunk_messages);
    for (; at != queue.chunks.end() && at->second.base() < to; ++at)
        tally += count_in(store, queue, at->second, from, to);
    return tally;
}

std::uint64_t first_born_after(Store& store, Queue& queue, Stamp stamp) {
    const auto floor = queue.floors.retention;
    auto after =
        std::partition_point(queue.chunks.begin(), queue.chunks.end(),
                             [stamp](const auto& entry) { return entry.second.born <= stamp; });
    // The boundary lies in the last chunk that begins no later, or right behind it.
    if (after != queue.chunks.begin()) --after;
    for (; after != queue.chunks.end(); ++after) {
        std::vector<std::uint64_t> numbers;
        auto number = after->second.next(floor / block_messages);
        for (; number; number = after->second.next(*number + 1)) numbers.push_back(*number);
        // Only the youngest block can be without extents, when all it had is gone.
        const auto later =
            std::partition_point(numbers.begin(), numbers.end(), [&](std::uint64_t candidate) {
                const auto& block = store.blocks.get(queue.id(), candidate);
                return !block.extents.empty() && block.extents.back().born <= stamp;
            });
        if (later == numbers.end()) continue;
        const auto& block = store.blocks.get(queue.id(), *later);
        for (const auto& extent : block.extents) {
            if (extent.born > stamp) return std::max(floor, block.base() + extent.offset);
        }
    }
    return queue.next;
}

std::optional<Stamp> born_from(Store& store, Queue& queue, std::uint64_t sequence) {
    auto number = next_block(queue, sequence / block_messages);
    for (; number; number = next_block(queue, *number + 1)) {
        const auto& block = store.blocks.get(queue.id(), *number);
        for (const auto& extent : block.extents) {
            if (block.base() + extent.offset + extent.count > sequence) return extent.born;
        }
    }
    return std::nullopt;
}

namespace {

/// The one block that can hold message `id`: within a queue ids rise with the sequence.
const Block* block_with(Store& store, Queue& queue, MessageId id) {
    const auto begins_by_then = [&](std::uint64_t number) {
        const auto& extents = store.blocks.get(queue.id(), number).extents;
        return !extents.empty() && extents.front().first <= id;
    };
    const auto after =
        std::partition_point(queue.chunks.begin(), queue.chunks.end(), [&](const auto& entry) {
            const auto first = entry.second.next(entry.second.first_block());
            return first && begins_by_then(*first);
        });
    if (after == queue.chunks.begin()) return nullptr;
    const auto& chunk = std::prev(after)->second;
    std::vector<std::uint64_t> numbers;
    for (auto at = chunk.next(chunk.first_block()); at; at = chunk.next(*at + 1))
        numbers.push_back(*at);
    const auto later = std::partition_point(numbers.begin(), numbers.end(), begins_by_then);
    return &store.blocks.get(queue.id(), *std::prev(later));
}

}  // namespace

/// A message that was moved here is stored under a higher id than clients see, so it comes later.
std::uint64_t first_with_id(Store& store, Queue& queue, MessageId id) {
    const auto* block = block_with(store, queue, id);
    return block ? block->base() : 0;
}

std::optional<std::uint64_t> find_message(Store& store, Queue& queue, const Floors& floors,
                                          MessageId id) {
    const auto* block = block_with(store, queue, id);
    if (!block) return std::nullopt;
    const auto masks = block->masks(queue.rewinds, floors);
    const auto gone = masks.gone | block->lapsed(masks.done, floors);
    for (const auto& extent : block->extents) {
        const auto place = id.value - extent.first.value;  // huge when `id` is before it
        if (place >= extent.count || extent.earlier != 0) continue;
        const auto sequence = block->base() + extent.offset + place;
        if ((gone & block->bit(sequence)) != 0) return std::nullopt;
        return sequence;
    }
    return std::nullopt;
}

}  // namespace cmq::broker
