#include "broker/apply/subscription_limits.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "api/limits.h"
#include "base/text.h"
#include "broker/queue/floors.h"
#include "broker/queue/history.h"

namespace cmq::broker {
namespace {

/// Whether `limit`, one of those of `subscription`, is kept by dropping the oldest messages.
bool drops_oldest(const Subscription& subscription, std::int64_t limit) {
    return limit != no_backlog_limit || subscription.lifetime != 0;
}

std::uint64_t most_bytes(const Core& core, const Subscription& subscription) {
    const auto limit = subscription.attributes.max_bytes;
    return static_cast<std::uint64_t>(
        limit == no_backlog_limit ? core.store.options.backlog_bytes_max : limit);
}

void drop_through(Core& core, Queue& waiting, std::uint64_t last) {
    const auto born = born_from(core.store, waiting, last).value_or(waiting.floor_born);
    raise_floor(core.store, waiting, last + 1, born, Ending::backlog_limit);
}

/// Drops a bounded number at once: there may be many after the limit was lowered.
void enforce_count(Core& core, Queue& waiting) {
    for (auto left = due_at_once_max; left > 0 && !has_room(waiting, 1); --left)
        if (const auto oldest = first_undeleted(core.store, waiting))
            drop_through(core, waiting, *oldest);
}

/// Drops the fewest messages that leave at most `room` bytes, but a bounded number at once.
void enforce_size(Core& core, Queue& waiting, std::uint64_t room, Stamp now) {
    if (waiting.stored_bytes() <= room) return;
    sweep(core.store, waiting, now, due_at_once_max);
    const bool has_dropped = waiting.dates_deletions()
                                 ? waiting.swept.retention < waiting.floors.retention
                                 : needs_sweep(waiting);
    if (has_dropped) return;  // The sum is still too high, so it proves nothing.
    auto bytes = waiting.stored_bytes();
    std::optional<std::uint64_t> last;
    auto number = next_block(waiting, waiting.floors.retention / block_messages);
    auto budget = due_at_once_max / static_cast<std::int64_t>(block_messages);
    for (; number && budget > 0 && bytes > room; --budget) {
        const auto& block = core.store.blocks.get(waiting.id(), *number);
        auto live = block.below(waiting.next) & ~(block.gone | block.added);
        for (; live != 0 && bytes > room; live &= live - 1) {
            last = block.base() + static_cast<std::uint64_t>(std::countr_zero(live));
            bytes -= block.bytes_of(block.bit(*last));
        }
        number = next_block(waiting, *number + 1);
    }
    if (last) drop_through(core, waiting, *last);
}

/// The rule before push_format, which estimates the size (broker/catalog/backlog.h).
void enforce_estimate(Core& core, Queue& waiting, Subscription& subscription, std::size_t bytes) {
    const auto most = static_cast<std::uint64_t>(subscription.attributes.max_bytes);
    auto& backlog = core.topics.backlog_of(subscription);
    if (backlog.bytes() + bytes > most)
        backlog.forget_below(first_undeleted(core.store, waiting).value_or(waiting.next));
    while (!backlog.empty() && backlog.bytes() + bytes > most)
        drop_through(core, waiting, backlog.drop_first(waiting.next) - 1);
    backlog.add(waiting.next, bytes, most);
}

}  // namespace

void append_waiting(Core& core, Subscription& subscription, const Arrival& message,
                    std::size_t bytes) {
    auto& waiting = core.waiting_for(subscription);
    const auto before = waiting.tally.undeleted;
    const bool has_sizes = core.format >= push_format;
    if (!message.sizes.empty()) bytes = message.sizes.front();
    if (drops_oldest(subscription, subscription.attributes.max_messages))
        enforce_count(core, waiting);
    if (has_sizes) {
        // Messages from before push_format have no size, and count as empty until they expire.
        if (!subscription.backlog.empty()) core.topics.backlog_of(subscription) = {};
        const auto most = most_bytes(core, subscription);
        if (drops_oldest(subscription, subscription.attributes.max_bytes))
            enforce_size(core, waiting, most - std::min<std::uint64_t>(bytes, most),
                         message.first.born);
    } else {
        enforce_estimate(core, waiting, subscription, bytes);
    }
    const auto dropped = before - waiting.tally.undeleted;
    if (dropped > 0)
        core.track(waiting, {}, Happening::dropped, "the oldest ", dropped, ": too many waited");
    count_dropped(core, subscription, dropped);
    const auto size = static_cast<std::uint32_t>(bytes);
    auto sized = message;
    if (has_sizes) sized.sizes = {&size, 1};
    put(core, waiting, sized);
}

/// An empty backlog takes any publish, although purged messages count until they are swept.
std::optional<Refusal> check_capacity(Core& core, const Subscription& subscription,
                                      std::uint64_t messages, std::uint64_t bytes) {
    const bool keeps_count = !drops_oldest(subscription, subscription.attributes.max_messages);
    const bool keeps_size = !drops_oldest(subscription, subscription.attributes.max_bytes);
    if (!keeps_count && !keeps_size) return std::nullopt;
    const auto& waiting = core.waiting_for(subscription);
    const bool is_full =
        (keeps_count && std::cmp_greater(waiting.tally.undeleted + messages,
                                         core.store.options.backlog_messages_max)) ||
        (keeps_size && waiting.stored_bytes() + bytes > most_bytes(core, subscription));
    if (!is_full || waiting.tally.undeleted == 0) return std::nullopt;
    return Refusal{Reason::queue_full, std::string(backlog_field) + waiting.name};
}

bool fits_backlog(const Core& core, const Queue& queue, std::uint64_t bytes) {
    const auto found = core.topics.all().find(queue.id());
    if (core.format < ledger_format || found == core.topics.all().end() ||
        queue.tally.undeleted == 0)
        return true;
    return queue.stored_bytes() + bytes <= most_bytes(core, *found->second);
}

tl::expected<void, Refusal> check_room_to_restore(Core& core, Queue& queue, Second since,
                                                  std::uint64_t from) {
    const auto* subscription = core.topics.subscription(queue.id());
    if (core.format < format_21 || subscription == nullptr) return {};
    const auto& limits = subscription->attributes;
    const auto exceeds = [&](std::uint64_t count, std::uint64_t bytes) {
        return (limits.max_messages != no_backlog_limit &&
                std::cmp_greater(queue.tally.undeleted + count, limits.max_messages)) ||
               (limits.max_bytes != no_backlog_limit &&
                std::cmp_greater(queue.stored_bytes() + bytes, limits.max_bytes));
    };
    if (!exceeds(queue.tally.done, queue.added.bytes)) return {};
    const auto floors = view_at(core.store, queue, core.clock).floors;
    RestorePreview all{.next = from};
    while (all.next && !exceeds(all.count, all.added_bytes)) {
        const auto page = preview_restore(core.store, queue, floors, since, *all.next);
        all = {all.count + page.count, all.added_bytes + page.added_bytes, 0, page.next};
    }
    if (all.count == 0 || !exceeds(all.count, all.added_bytes)) return {};
    return refuse(Reason::would_drop,
                  "messages at the next publish: restoring " + counted(all.count, "message") +
                      (all.next ? " or more" : "") + " beside the " +
                      std::to_string(queue.tally.undeleted) +
                      " in the backlog exceeds its --max-messages or --max-size");
}

void expire_messages(Core& core, Queue& queue, Stamp now) {
    const auto before = queue.tally.undeleted;
    advance_floors(core.store, queue, now);
    const auto expired = before - queue.tally.undeleted;
    if (expired == 0 || core.format < push_format) return;
    auto* subscription = core.topics.subscription(queue.id());
    if (!subscription) return;
    core.track(queue, {}, Happening::dropped, "the oldest ", expired, ": they waited too long");
    count_dropped(core, *subscription, expired);
}

}  // namespace cmq::broker
