// broker/watch.h: reports the messages that leave a watched queue, so that engine/serve/watches.h
// can buffer them for the watchers.
//
// Watches are neither replicated nor stored, and must not influence what a command does, because
// only the leader has them. While no queue is watched, each hook costs one comparison.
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

/// What happened to a watched queue since the last State::take_changes.
struct QueueChanges {
    Peeked removed;  // the messages that were deleted, moved, cancelled, purged or expired
    bool is_incomplete = false;  // too many messages left at once for `removed` to list them all
    std::optional<std::uint64_t> rewound_to;  // the lowest sequence that a rewind went back to
    std::uint64_t epoch = 0;                  // the queue's Rewinds::epoch after the rewind
};

struct WatchedQueues {
    bool empty() const { return from.empty(); }

    std::map<QueueId, std::uint64_t> from;  // the lowest sequence that some watcher still needs
    std::map<QueueId, QueueChanges> changes;
};

/// Tells the watchers of `queue` about message `held` in `block`. Call it before the removal.
void report_removal(Store& store, const Queue& queue, const Block& block, const Held& held);
/// Tells the watchers of `queue` about the messages below `target`, before they are discarded.
void report_floor(Store& store, const Queue& queue, std::uint64_t target);
/// Tells the watchers of `queue` that it has been rewound to sequence `from`.
void report_rewind(Store& store, const Queue& queue, std::uint64_t from);

}  // namespace cmq::broker
