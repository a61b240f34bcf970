// broker/digest.h: hashes of the state, by which replicas detect that they have diverged.
//
// Computing a digest takes time in proportion to the number of queues, topics, subscriptions,
// schedules and keys, and reads no message. Nodes of different releases compare digests, so what a
// digest covers may change only with the format version (api/format_version.h).
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace cmq::broker {

/// Hashes of the replicated state. Replicas have equal digests at the same log index.
struct Digest {
    LogIndex index;  // the last applied log entry that had commands
    /// A hash of the queue names, topics, subscriptions, schedules, nodes and access keys.
    std::uint64_t catalogue = 0;
    std::uint64_t attributes = 0;  // hash of the attributes of all queues
    std::uint64_t counters = 0;    // hash of each queue's message counts, and of all id counters
    friend bool operator==(const Digest&, const Digest&) = default;
};

}  // namespace cmq::broker
