// broker/digest.h: a short summary of the state, by which replicas notice that they differ.
//
// It takes time in proportion to the number of queues, topics, subscriptions, schedules and keys;
// it reads no message. Nodes of different releases compare it, so what it covers may change only
// with the format in force (api/format_version.h).
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace cmq::broker {

/// Replicas have equal digests at the same index.
struct Digest {
    LogIndex index;                // of the last entry with commands that was applied
    std::uint64_t catalogue = 0;   // queue names, topics, subscriptions, schedules, nodes, keys
    std::uint64_t attributes = 0;  // of each queue
    std::uint64_t counters = 0;    // each queue's messages by phase, and all next ids
    friend bool operator==(const Digest&, const Digest&) = default;
};

}  // namespace cmq::broker
