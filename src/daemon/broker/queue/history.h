// broker/queue/history.h: deleted messages that are kept by the time of their deletion (D7a).
//
//     deleted --one period after the send--> added history --one period after the delete--> gone
//               (Floors::rewind)                             (Floors::deletion)
//
// "Added history" is what only format 20 keeps: deleted messages below the rewind floor, and all
// those of a subscription. Their bytes are counted apart, so no quota or limit sees them. A message
// of the added history that was deleted before Floors::deletion has "lapsed": no rewind restores
// it, and the sweep removes it. Deletions are in no order, so unlike the floors' other effects,
// expiry and RestoreMessages change the counts block by block.
//
// "Automatic history" (Attributes::rewind_auto, since format 22) is added history from its deletion
// on. It has a budget, and the leader cuts off its oldest end to keep it (history_budget.h).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/queue/messages.h"

namespace cmq::broker {

/// Puts the rule in force for `queue`. What it has kept so far counts as deleted when it was sent.
void begin_dating(Store& store, Queue& queue, Stamp now);
/// Records that the message `sequence`, which `block` marks as done, has just been deleted.
void date_deletion(Store& store, Queue& queue, Chunk& chunk, Block& block, std::uint64_t sequence);
/// Sets Block::added, and moves the bytes between the sums. The caller has touched `block`.
void set_added(Store& store, Queue& queue, Block& block, Bits added);
/// Adds the bytes and the deletions of `block` to `chunk`, for a repair or an audit.
void summarize(const Block& block, Chunk& chunk);

/// Returns Floors::deletion as it will be at `now`.
Second deletion_floor_at(const Store& store, const Queue& queue, Stamp now);
/// Raises Floors::deletion to `target` if it is lower, and plans the next expiry.
void raise_deletion_floor(Store& store, Queue& queue, Second target);
/// Lets all added history lapse, including what was deleted in this second.
void end_added_history(Store& store, Queue& queue, Stamp now);

struct Cut {
    Second before = 0;       // the new Floors::deletion
    std::uint64_t cost = 0;  // an estimate of AddedHistory::cost for all that lapses, or has lapsed
};
/// Returns the lowest cut that frees `cost`. It frees less if the rest was deleted after a cut in
/// this same second.
Cut find_cut(Store& store, const Queue& queue, std::uint64_t cost, Stamp now);
/// Lets the added history lapse that was deleted before second `before`.
void cut_history(Store& store, Queue& queue, Second before, Stamp now);
/// Cuts automatic history while the queue has more than groups_max chains. Deleted messages keep
/// their chains in memory, and twice that many would make sends to new groups fail.
void limit_chains(Store& store, Queue& queue, Stamp now);

/// Removes lapsed messages. Returns what is left of `budget`.
std::int64_t sweep_lapsed(Store& store, Queue& queue, std::int64_t budget);
/// Counts the messages that have lapsed under `floors` and are not swept. It reads a bounded number
/// of blocks, so the count may be too low.
std::uint64_t count_lapsed(Store& store, Queue& queue, const Floors& floors);

/// Returns the time since which every deleted message can be restored. Nothing: it is not known.
std::optional<Stamp> restorable_since(const Store& store, const Queue& queue, Stamp now);
/// Returns a time by which all swept history was sent. It is no later than the send of message
/// `from` if nothing is missing from there on.
Stamp lapsed_sends_until(Store& store, Queue& queue, std::uint64_t from);

/// Begins to restore the messages that were deleted in second `since` or later.
void begin_restore(Store& store, Queue& queue, Second since);
/// Works on Queue::restore, and takes that off `budget`. Returns whether all is restored.
bool continue_restore(Store& store, Queue& queue, std::int64_t& budget);

struct RestorePreview {
    std::uint64_t count = 0;
    std::uint64_t added_bytes = 0;  // of those that are in the added history
    Second lost_until = 0;  // as in Queue, but with the messages of this page that are not swept
    std::optional<std::uint64_t> next{};  // the sequence at which the next page begins
};
/// Counts what a restore would bring back, in a bounded number of blocks from sequence `from` on.
RestorePreview preview_restore(Store& store, Queue& queue, const Floors& floors, Second since,
                               std::uint64_t from);

}  // namespace cmq::broker
