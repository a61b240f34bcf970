#include "broker/queue/history.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>

#include "base/result.h"
#include "broker/queue/floors.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

constexpr std::size_t counted_blocks_max = 256;  // by count_lapsed
constexpr std::size_t weighed_blocks_max = 64;   // by find_cut
constexpr int previewed_blocks_max = 128;        // A page takes less time than a step of a purge.
/// The least that a block takes off the sweep's budget. In a fair queue few of its messages lapse
/// together.
constexpr std::uint32_t swept_block_cost = 16;

/// Plans the expiry of added history that was deleted in second `deleted`.
void plan_expiry(Store& store, Queue& queue, Second deleted) {
    store.flush.touch(queue);
    if (deleted < queue.floors.deletion) {
        queue.swept.has_lapsed = true;
        return;
    }
    const auto due = store.time.aged(start_of(deleted + 1), seconds(queue.attributes.rewind));
    queue.due.rewind = std::min(queue.due.rewind, due);
}

void plan_next_expiry(Store& store, Queue& queue) {
    auto oldest = no_second;
    for (const auto& [number, chunk] : queue.chunks)
        oldest = std::min(oldest, chunk.oldest_added());
    if (oldest != no_second) plan_expiry(store, queue, oldest);
}

/// Returns the numbers of up to `most` blocks with added history from before second `floor`.
std::vector<std::uint64_t> lapsed_blocks(const Queue& queue, Second floor, std::size_t most) {
    std::vector<std::uint64_t> numbers;
    for (const auto& [number, chunk] : queue.chunks) {
        if (chunk.oldest_added() >= floor) continue;
        for (const auto& [place, oldest] : chunk.added_blocks) {
            if (numbers.size() == most) return numbers;
            if (oldest < floor) numbers.push_back(chunk.first_block() + place);
        }
    }
    return numbers;
}

using CostBySecond = std::map<Second, std::uint64_t>;

/// Adds the added history of `block` to `costs`. Returns what it costs in all.
std::uint64_t weigh_block(const Block& block, CostBySecond& costs) {
    for (auto left = block.added; left != 0; left &= left - 1) {
        const auto sequence = block.first_of(left);
        costs[block.deleted_at(sequence)] +=
            AddedHistory{1, block.bytes_of(block.bit(sequence))}.cost();
    }
    return AddedHistory{ones(block.added), block.bytes_of(block.added)}.cost();
}

/// Returns the cost of the added history by the second of its deletion. It reads only the first
/// blocks; each of the others counts as an average block of its chunk, all deleted at once.
CostBySecond weigh_history(Store& store, const Queue& queue) {
    CostBySecond costs;
    std::size_t weighed = 0;
    for (const auto& [number, chunk] : queue.chunks) {
        auto cost_left = chunk.added.cost();
        auto blocks_left = chunk.added_blocks.size();
        for (const auto& [place, oldest] : chunk.added_blocks) {
            auto cost = cost_left / blocks_left--;
            if (weighed++ < weighed_blocks_max) {
                cost =
                    weigh_block(store.blocks.get(queue.id(), chunk.first_block() + place), costs);
            } else {
                costs.try_emplace(costs.end(), oldest)->second += cost;
            }
            cost_left -= cost;
        }
    }
    return costs;
}

/// Returns the floor at which all added history has lapsed, even what was deleted in this second.
Second floor_above_all(const Queue& queue, Stamp now) {
    return std::max(second_of(now), queue.floors.deletion) + 1;
}

/// Returns the first block from `number` on that may have a deletion of second `since` or later.
std::optional<std::uint64_t> next_deleted_since(const Queue& queue, std::uint64_t number,
                                                Second since) {
    for (auto at = queue.chunks.lower_bound(number / chunk_blocks); at != queue.chunks.end();
         ++at) {
        const auto& chunk = at->second;
        const bool has_none = chunk.tally.done == 0 && chunk.base() >= queue.floors.retention;
        if (has_none || chunk.deletions.last < since) continue;
        if (const auto found = chunk.next(number)) return found;
    }
    return std::nullopt;
}

/// Returns a time by which all deleted messages were sent that an older format has given up.
Stamp undated_losses_until(const Store& store, const Queue& queue, Stamp now) {
    if (queue.tally.undeleted + queue.tally.done == queue.next) return {};
    const auto cut = store.time.born_by(now, seconds(queue.attributes.rewind));
    // A raise of the period did not record a gap that lay below the retention floor.
    const auto unrecorded = queue.floors.retention > 0 ? queue.modified : Stamp{};
    return std::max({cut, unrecorded, queue.complete_since.value_or(queue.modified)});
}

}  // namespace

void begin_dating(Store& store, Queue& queue, Stamp now) {
    store.flush.touch(queue);
    queue.floors.undated = queue.floors.rewind;
    queue.lost_until =
        second_of(std::chrono::ceil<seconds>(undated_losses_until(store, queue, now)));
    for (auto& [number, chunk] : queue.chunks) {
        if (chunk.tally.done == 0) continue;
        store.flush.touch(chunk);
        chunk.deletions = {second_of(chunk.born), second_of(now)};
    }
}

void date_deletion(Store& store, Queue& queue, Chunk& chunk, Block& block, std::uint64_t sequence) {
    // After end_added_history, the floor is ahead of the clock for the rest of that second.
    const auto second = std::max(second_of(store.applied_at), queue.floors.deletion);
    block.set_deleted_at(sequence, second);
    chunk.deletions.include({second, second});
    if (sequence < queue.floors.rewind || queue.role == QueueRole::subscription ||
        queue.attributes.rewind_auto)
        set_added(store, queue, block, block.added | block.bit(sequence));
}

void set_added(Store& store, Queue& queue, Block& block, Bits added) {
    if (added == block.added) return;
    auto* chunk = queue.chunk_of(block.base());
    CMQ_CHECK(chunk != nullptr);
    store.flush.touch(*chunk);
    const auto entering = added & ~block.added, leaving = block.added & ~added;
    const auto bytes_in = block.bytes_of(entering), bytes_out = block.bytes_of(leaving);
    for (auto* sum : {&chunk->bytes, &queue.chunk_bytes, &store.stored_bytes_of(queue)})
        *sum = *sum + bytes_out - bytes_in;
    for (auto* sum : {&chunk->added, &queue.added, &store.added}) {
        sum->messages = sum->messages + ones(entering) - ones(leaving);
        sum->bytes = sum->bytes + bytes_in - bytes_out;
    }
    block.added = added;
    const auto before = chunk->oldest_added(block.key.minor);
    const auto oldest = leaving != 0 ? block.deletions(added).first
                                     : std::min(before, block.deletions(entering).first);
    if (oldest == before) return;
    chunk->set_oldest_added(block.key.minor, oldest);
    if (oldest < before) plan_expiry(store, queue, oldest);
}

void summarize(const Block& block, Chunk& chunk) {
    chunk.bytes += block.bytes_of(~(block.gone | block.added));
    chunk.added += {ones(block.added), block.bytes_of(block.added)};
    chunk.set_oldest_added(block.key.minor, block.deletions(block.added).first);
}

Second deletion_floor_at(const Store& store, const Queue& queue, Stamp now) {
    if (!queue.dates_deletions() || queue.attributes.rewind == 0) return queue.floors.deletion;
    const auto cut = store.time.born_by(now, seconds(queue.attributes.rewind));
    return std::max(queue.floors.deletion, second_of(cut));
}

void raise_deletion_floor(Store& store, Queue& queue, Second target) {
    store.flush.touch(queue);
    queue.floors.deletion = std::max(queue.floors.deletion, target);
    plan_next_expiry(store, queue);
}

void end_added_history(Store& store, Queue& queue, Stamp now) {
    raise_deletion_floor(store, queue, floor_above_all(queue, now));
    queue.clearing_bytes = std::max(queue.clearing_bytes, queue.added.bytes);
    queue.due.sweep = now;
}

Cut find_cut(Store& store, const Queue& queue, std::uint64_t cost, Stamp now) {
    // Later deletions are dated by the floor, so it must not run away from a clock that moves.
    const auto latest = store.time.is_still() ? floor_above_all(queue, now) : second_of(now) + 1;
    Cut cut{queue.floors.deletion, 0};
    for (const auto& [second, part] : weigh_history(store, queue)) {
        if (second >= cut.before && (cut.cost >= cost || second >= latest)) break;
        cut = {std::max(cut.before, second + 1), cut.cost + part};
    }
    return cut;
}

void cut_history(Store& store, Queue& queue, Second before, Stamp now) {
    raise_deletion_floor(store, queue, std::min(before, floor_above_all(queue, now)));
    queue.due.sweep = now;
}

void limit_chains(Store& store, Queue& queue, Stamp now) {
    if (!queue.attributes.rewind_auto || !queue.groups || queue.groups->size() <= groups_max ||
        queue.swept.has_lapsed)
        return;
    cut_history(store, queue, find_cut(store, queue, queue.added.cost() / 8, now).before, now);
}

std::int64_t sweep_lapsed(Store& store, Queue& queue, std::int64_t budget) {
    if (!queue.swept.has_lapsed || budget <= 0) return budget;
    const auto most = static_cast<std::size_t>(budget) / swept_block_cost + 1;
    for (const auto number : lapsed_blocks(queue, queue.floors.deletion, most)) {
        auto& block = store.blocks.get(queue.id(), number);
        settle(store, queue, block);
        const auto lapsed = block.lapsed(block.done, queue.floors);
        give_up_deleted(store, queue, block, lapsed);
        drop_if_over(store, queue, block);
        budget -= std::max(ones(lapsed), swept_block_cost);
        if (budget <= 0) return 0;
    }
    queue.swept.has_lapsed = false;
    plan_next_expiry(store, queue);
    return budget;
}

std::uint64_t count_lapsed(Store& store, Queue& queue, const Floors& floors) {
    if (!queue.dates_deletions() || queue.tally.done == 0) return 0;
    auto numbers = lapsed_blocks(queue, floors.deletion, counted_blocks_max);
    // The sweep has yet to add these blocks to the added history.
    const auto from = std::max(queue.swept.rewind, floors.retention);
    auto number = from < floors.rewind ? next_block(queue, from / block_messages) : std::nullopt;
    for (;
         number && *number * block_messages < floors.rewind && numbers.size() < counted_blocks_max;
         number = next_block(queue, *number + 1))
        if (std::ranges::count(numbers, *number) == 0) numbers.push_back(*number);
    std::uint64_t count = 0;
    for (const auto each : numbers) {
        const auto& block = store.blocks.get(queue.id(), each);
        count += ones(block.lapsed(block.masks(queue.rewinds, floors).done, floors));
    }
    return count;
}

std::optional<Stamp> restorable_since(const Store& store, const Queue& queue, Stamp now) {
    const auto earliest = store.time.born_by(now, seconds(queue.attributes.rewind));
    if (!queue.dates_deletions() || !complete_history_since(queue, earliest)) return std::nullopt;
    const auto lapsed = queue.swept.has_lapsed ? queue.floors.deletion : Second{0};
    const auto lost = start_of(std::max(queue.lost_until, lapsed));
    return std::max({earliest, queue.created, queue.floor_born, lost});
}

Stamp lapsed_sends_until(Store& store, Queue& queue, std::uint64_t from) {
    const auto deleted_by = start_of(queue.lost_until);
    const auto is_whole = [&](std::uint64_t first) {
        const auto kept = count_in(store, queue, first, queue.next);
        return first < queue.next && kept.undeleted + kept.done == queue.next - first;
    };
    // All that is lost was sent no later than the first message of an unbroken end of the queue.
    const auto first = from > 0 && is_whole(from - 1) ? from - 1 : from;
    if (!is_whole(first)) return deleted_by;
    return std::min(deleted_by, born_from(store, queue, first).value_or(deleted_by));
}

void begin_restore(Store& store, Queue& queue, Second since) {
    if (!next_deleted_since(queue, queue.floors.retention / block_messages, since)) return;
    store.flush.touch(queue);
    queue.rewinds.begin_epoch();
    queue.restore =
        Restore{since, queue.floors.rewind, queue.floors.deletion, queue.rewinds.epoch()};
    if (!store.watched.empty()) report_rewind(store, queue, queue.next);
}

bool continue_restore(Store& store, Queue& queue, std::int64_t& budget) {
    store.flush.touch(queue);
    auto& restore = *queue.restore;
    restore.next = std::max(restore.next, queue.floors.retention);
    // Each block that the restore changes stays in memory until the next flush.
    store.blocks.reserve(
        std::min<std::size_t>(queue.chunks.size() * chunk_blocks, queue.tally.done));
    while (const auto number =
               next_deleted_since(queue, restore.next / block_messages, restore.since)) {
        if (budget <= 0) return false;
        auto& block = store.blocks.get(queue.id(), *number);
        restore.next = block.end();
        if (block.deletions(block.done).last >= restore.since) settle(store, queue, block);
        budget = std::max<std::int64_t>(budget - static_cast<std::int64_t>(block_messages), 0);
    }
    return true;
}

RestorePreview preview_restore(Store& store, Queue& queue, const Floors& floors, Second since,
                               std::uint64_t from) {
    RestorePreview preview{.lost_until = queue.lost_until};
    auto number = next_deleted_since(queue, from / block_messages, since);
    for (int blocks = 0; number; ++blocks) {
        if (blocks == previewed_blocks_max) {
            preview.next = *number * block_messages;
            break;
        }
        const auto& chunk = queue.chunks.at(*number / chunk_blocks);
        const bool is_whole = number == chunk.next(0) && chunk.base() >= floors.retention &&
                              chunk.deletions.first >= std::max(since, floors.deletion);
        if (is_whole) {
            preview.count += chunk.tally.done;
            preview.added_bytes += chunk.added.bytes;
            number = next_deleted_since(queue, chunk.first_block() + chunk_blocks, since);
            continue;
        }
        const auto& block = store.blocks.get(queue.id(), *number);
        const auto done = block.masks(queue.rewinds, floors).done;
        const auto kept = done & ~block.lapsed(done, floors);
        const auto restored = kept & ~block.deleted_before(since, kept);
        preview.count += ones(restored);
        preview.added_bytes += block.bytes_of(restored & block.added);
        if (const auto lost = block.masks(queue.rewinds, {}).done & ~kept; lost != 0)
            preview.lost_until = std::max(preview.lost_until, block.deletions(lost).last + 1);
        number = next_deleted_since(queue, *number + 1, since);
    }
    return preview;
}

}  // namespace cmq::broker
