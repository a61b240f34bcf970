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

/// Removes lapsed messages. Returns what is left of `budget`.
std::int64_t sweep_lapsed(Store& store, Queue& queue, std::int64_t budget);
/// Counts the messages that have lapsed under `floors` and are not swept. It reads a bounded number
/// of blocks, so the count may be too low.
std::uint64_t count_lapsed(Store& store, Queue& queue, const Floors& floors);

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
