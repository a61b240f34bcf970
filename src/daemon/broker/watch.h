// broker/watch.h: reports what leaves a watched queue, so that engine/serve/watches.h can buffer
// it.
//
// None of this is replicated or stored, and it must not influence what a command does: only the
// leader watches. While no queue is watched, each hook costs one comparison.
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
    Peeked removed;                           // deleted, moved, cancelled, purged or expired
    bool is_incomplete = false;               // too many left at once to list them
    std::optional<std::uint64_t> rewound_to;  // the lowest sequence that a rewind went back to
    std::uint64_t epoch = 0;                  // Rewinds::epoch after that rewind
};

struct WatchedQueues {
    bool empty() const { return from.empty(); }

    std::map<QueueId, std::uint64_t> from;  // the lowest sequence that some watcher still needs
    std::map<QueueId, QueueChanges> changes;
};

/// Call before `held`, which lies in `block`, is removed.
void report_removal(Store& store, const Queue& queue, const Block& block, const Held& held);
/// Call before the retention floor rises to `target`.
void report_floor(Store& store, const Queue& queue, std::uint64_t target);
/// Call after a rewind to sequence `from`.
void report_rewind(Store& store, const Queue& queue, std::uint64_t from);

}  // namespace cmq::broker
