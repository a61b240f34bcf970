// log/recovery.h: reads and checks a log when it is opened (D3a, D3b).
//
// First all segments are read, except kept ones (log/kept.h). If one is damaged, recovery fails and
// changes nothing, except that it copies the file to damaged/. Otherwise it erases a torn tail,
// makes the recovered part durable, and removes left-over files.
#pragma once

#include <optional>
#include <vector>

#include "log/segment.h"

namespace cmq::log {

/// A sealed segment that stays in place of a body file. Its WAL was not read.
struct FoundKept {
    std::uint64_t number = 0;
    Ranges ranges;
    std::uint64_t file_bytes = 0;
};

struct Found {
    std::vector<SealedSegment> sealed;  // oldest first
    std::optional<Active> active;       // nothing: a new log
    std::vector<std::uint64_t> bodies;
    std::vector<FoundKept> kept;
    std::uint64_t next_number = 1;  // of the next segment
};

/// errors  corrupt: with file and position. invalid: the log of another incarnation. busy, io.
Result<Found> recover(store::Files& files, const Options& options);

}  // namespace cmq::log
