// broker/options.h: settings of a node, and what only tests set.
#pragma once

#include <cstddef>
#include <cstdint>

#include "api/format_version.h"
#include "api/limits.h"

namespace cmq::broker {

/// A fault put in on purpose: tests show that they would notice it.
enum class Planted : std::uint8_t {
    none,
    single_rewind,            // a second rewind forgets the first (D7)
    short_rewind,             // a rewind leaves out its first 64 messages
    long_rewind,              // a rewind brings back all that is kept
    jumps_age,                // a jump of the clock ages messages at once, and for good (D8)
    lost_limit,               // a start forgets how often producers are asked about a transaction
    frozen_timers_run,        // ticks go on in queues that are frozen for a split
    outbox_forgets_position,  // the target of an outbox takes a repeated batch again
};

struct Options {
    std::size_t clean_blocks_max = 4'096;  // unchanged blocks kept in memory
    // The same on every node of a group: these decide which commands are refused.
    std::int64_t held_per_queue_max = held_max;
    std::int64_t held_in_all_max = all_held_max;
    std::int64_t backlog_messages_max = backlog_messages_capacity;
    std::int64_t backlog_bytes_max = backlog_bytes_capacity;
    FormatVersion newest = newest_format();  // format that may be loaded
    Planted planted = Planted::none;
    bool traces_all = false;  // Queues and topics are traced even if their attribute is off.
};

}  // namespace cmq::broker
