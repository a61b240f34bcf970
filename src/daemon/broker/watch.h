// broker/watch.h: reports message removals from watched queues. A client that watches a queue reads
// it without consuming, so engine/serve/watches.h buffers the removed messages for that client.
//
// Watches are neither replicated nor stored, and must not influence what a command does, because
// only the leader has them. While no queue is watched, each report_* call costs one comparison.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/reply.h"

namespace cmq::broker {

class Block;
class Held;
class Queue;
struct Store;

/// The removals and rewinds in a queue that have yet to be passed to the clients observing it.
struct QueueChanges {
    Peeked removed;  // the messages that were deleted, moved, cancelled, purged or expired
    bool is_incomplete = false;  // true if too many messages were removed at once to list them all
    std::optional<std::uint64_t> rewound_to;  // the lowest sequence that a rewind went back to
    /// If the queue was rewound to replay messages, its total number of rewinds so far; else 0.
    std::uint64_t epoch = 0;
};

struct WatchedQueues {
    bool empty() const { return from.empty(); }

    /// For each watched queue, the lowest sequence number of a message whose removal is reported.
    std::map<QueueId, std::uint64_t> from;
    std::map<QueueId, QueueChanges> changes;
};

/// Tells clients observing `queue` that the message `held` is leaving. Call it before the removal.
void report_removal(Store& store, const Queue& queue, const Block& block, const Held& held);
/// Reports to the observers of `queue` that all messages below sequence `target` will be removed.
void report_floor(Store& store, const Queue& queue, std::uint64_t target);
/// Tells clients observing `queue` that it has been rewound to sequence `from`.
void report_rewind(Store& store, const Queue& queue, std::uint64_t from);

}  // namespace cmq::broker
