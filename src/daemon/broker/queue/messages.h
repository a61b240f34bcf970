// broker/queue/messages.h: the messages of one queue, across its blocks, chunks and held messages.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <unordered_map>

#include "broker/queue/blocks.h"
#include "broker/queue/queue.h"
#include "broker/queue/stripes.h"
#include "broker/timeline.h"
#include "broker/watch.h"

namespace cmq::broker {

/// The part of a Store's sums that is in foreign queues.
struct ForeignSums {
    Tally tally{};
    AddedHistory added{};
    std::unordered_map<std::uint64_t, std::uint64_t> bytes{}, deferred{};
};

/// What all queues share.
struct Store {
    Store(Rows& rows, const Options& options_)
        : options(options_), blocks(rows, flush, options_.clean_blocks_max), stripes(flush) {}

    Options options;
    Flush flush;
    Blocks blocks;
    Stripes stripes;
    Totals totals;
    Timeline time;
    Stamp applied_at;  // the time of the command that is being applied
    WatchedQueues watched;
    std::uint64_t unsalted_ids = 0;  // message ids that were given out before version 13
    /// The sum of Chunk::bytes, by the number of the namespace. It has no row: a start adds it up.
    std::unordered_map<std::uint64_t, std::uint64_t> stored_bytes;
    AddedHistory added;  // the sum of Chunk::added, likewise
    ForeignSums foreign;
    // These two are for metrics and the log, and no part of the state.
    Ledger dropped;                            // since this state was loaded
    std::map<QueueId, QueueLedger> new_drops;  // by the last entry

    std::uint64_t& stored_bytes_of(const Queue& queue) {
        switch (queue.role) {
            case QueueRole::queue:
            case QueueRole::topic:
            case QueueRole::subscription:
            case QueueRole::outbox:
            case QueueRole::transactions:
            case QueueRole::ticket:
                break;  // Hidden queues count for their namespace, too.
        }
        return stored_bytes[space_of(queue.space, Kind::queue).value];
    }
};

/// Messages that come into a queue together.
struct Arrival {
    std::uint32_t count = 1;
    Stored first;
    std::uint64_t earlier = 0;  // clients see ids this much lower: they were moved here
    Grouping grouping{};
    std::shared_ptr<const Origin> origin{};  // null: they are no dead letters
    std::uint16_t copy = 0;                  // as in Delivery
    std::span<const std::uint32_t> sizes{};  // one for each message; empty: they are not recorded
    Admission admission{};
};

/// Puts them at the end of `queue`; their sequences begin at its former `next`.
void append(Store& store, Queue& queue, const Arrival& arrival);

/// Gives a message that is not gone another body, of `bytes`. Touches its block.
void replace_body(Store& store, Queue& queue, std::uint64_t sequence, BodyAt body,
                  std::uint32_t bytes);

/// The first message in [from, to) that is not held or deleted; `from` is not below the cursor.
std::optional<std::uint64_t> next_fresh(Store& store, Queue& queue, std::uint64_t from,
                                        std::uint64_t to);

/// The oldest message that is not deleted.
std::optional<std::uint64_t> first_undeleted(Store& store, Queue& queue);

/// Brings the bits of a block up to its queue's rewinds and floors, and to Queue::restore.
void settle(Store& store, Queue& queue, Block& block);

/// Removes done messages of a settled block for good.
void give_up_deleted(Store& store, Queue& queue, Block& block, Bits bits);

/// Removes the block when none of its messages is left and none can come.
void drop_if_over(Store& store, Queue& queue, Block& block);

/// Counts messages that leave `queue`.
void count_ended(Store& store, Queue& queue, Ending ending, std::uint64_t count);
/// Counts messages of `queue` that end without lying in it: on arrival, in an outbox or a ticket.
void count_ended_outside(Store& store, Queue& queue, Ending ending, std::uint64_t count = 1);

/// Ends a held message. `deleted`: by a consumer; a rewind can bring it back if the queue allows
/// that. `gone`: it was moved or dropped; no rewind brings it back.
enum class Fate { deleted, gone };
void finish(Store& store, Queue& queue, Held& held, Ending ending, Fate fate = Fate::gone);

/// Returns the sequence of message `id`; nothing: it is gone, or was never here. Does not find
/// messages that were moved here from another queue.
std::optional<std::uint64_t> find_message(Store& store, Queue& queue, const Floors& floors,
                                          MessageId id);

/// Returns a sequence before which no message has `id` or a higher one, as clients see ids.
std::uint64_t first_with_id(Store& store, Queue& queue, MessageId id);

/// The first existing block from `number` on.
std::optional<std::uint64_t> next_block(const Queue& queue, std::uint64_t number);

/// Counts the messages in [from, to) of one chunk. Reads the blocks of that range or of the rest,
/// whichever is shorter.
Tally count_in(Store& store, Queue& queue, const Chunk& chunk, std::uint64_t from,
               std::uint64_t to);
/// Counts the messages in [from, to) of the whole queue.
Tally count_in(Store& store, Queue& queue, std::uint64_t from, std::uint64_t to);

/// The first stored message that was born after `stamp`; at least the floor; queue.next when none.
std::uint64_t first_born_after(Store& store, Queue& queue, Stamp stamp);

/// When the first message from `sequence` on was born; nothing: there is none.
std::optional<Stamp> born_from(Store& store, Queue& queue, std::uint64_t sequence);

}  // namespace cmq::broker
