#include "broker/watch.h"

#include <algorithm>
#include <bit>

#include "api/limits.h"
#include "base/result.h"
#include "broker/queue/messages.h"

namespace cmq::broker {
namespace {

Peeked::Item removed_item(const Block& block, std::uint64_t sequence) {
    const auto stored = block.stored(sequence);
    return {.sequence = Sequence{sequence},
            .id = stored.id,
            .body = stored.body,
            .phase = Phase::deleted,
            .enqueued = stored.born,
            .until = stored.born,
            .receives = block.receives(sequence),
            .origin = block.origin(sequence),
            .copy = block.extent(sequence)->copy};
}

}  // namespace

void report_removal(Store& store, const Queue& queue, const Block& block, const Held& held) {
    const auto watched = store.watched.from.find(queue.id());
    if (watched == store.watched.from.end() || held.sequence() < watched->second) return;
    auto item = removed_item(block, held.sequence());
    item.receives = held.receives;
    store.watched.changes[queue.id()].removed.items.push_back(std::move(item));
}

void report_floor(Store& store, const Queue& queue, std::uint64_t target) {
    const auto watched = store.watched.from.find(queue.id());
    if (watched == store.watched.from.end()) return;
    const auto from = std::max(watched->second, queue.floors.retention);
    if (from >= target) return;
    auto& changes = store.watched.changes[queue.id()];
    auto& items = changes.removed.items;
    auto budget = due_at_once_max;  // blocks and messages
    for (auto number = next_block(queue, from / block_messages);
         number && *number * block_messages < target; number = next_block(queue, *number + 1)) {
        // This reads a copy. Blocks::get counts its calls, and the count limits the work of a
        // tick, which has to be the same on every replica.
        Block block(Key{queue.id().value, *number});
        CMQ_CHECK(block.decode(store.blocks.encoded(queue.id(), *number)));
        const auto masks = block.masks(queue.rewinds, queue.floors);
        auto bits = block.below(target) & ~(block.below(from) | masks.done | masks.gone);
        budget -= 1 + std::int64_t{ones(bits)};
        changes.is_incomplete = changes.is_incomplete || budget < 0;
        if (changes.is_incomplete) return;
        for (; bits != 0; bits &= bits - 1) {
            const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
            items.push_back(removed_item(block, sequence));
            const auto held = queue.held.by_sequence().find(sequence);
            if (held != queue.held.by_sequence().end())
                items.back().receives = held->second.receives;
        }
    }
}

void report_rewind(Store& store, const Queue& queue, std::uint64_t from) {
    const auto watched = store.watched.from.find(queue.id());
    if (watched == store.watched.from.end()) return;
    watched->second = std::min(watched->second, from);
    auto& changes = store.watched.changes[queue.id()];
    changes.rewound_to = std::min(changes.rewound_to.value_or(from), from);
    changes.epoch = queue.rewinds.epoch();
}

}  // namespace cmq::broker
