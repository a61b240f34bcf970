// engine/storage/pace.h: how fast spare files are written, and old ones rewritten. Pure.
//
// A commit waits for whatever the disk was given before it. So spare files are written in
// small pieces with pauses between them, only somewhat faster than the log uses them up.
// The pool limits a piece to 256 KiB, so a log that writes 64 MiB a second outruns this pace.
#pragma once

#include <cstdint>
#include <deque>

#include "base/clock.h"

namespace cmq::engine {

class Pace {
public:
    explicit Pace(std::uint64_t segment_bytes) : segment_bytes_(segment_bytes) {}

    /// The log has filled a segment.
    void sealed(Steady now);
    /// How many it has filled in the last minute, which is longer than the time between two
    /// flushes.
    std::uint64_t recent_segments(Steady now) const;
    /// Whether it has filled one in the last ten seconds.
    bool is_busy(Steady now) const;
    /// The size of the next piece if the one before began at `last`. Never 0.
    std::uint64_t piece_bytes(Steady last, Steady now) const;
    /// How long to rest after `bytes` of a body file were rewritten, to keep the same pace.
    Steady::duration rest_after(std::uint64_t bytes, Steady now) const;

    /// Between two pieces. Half of it, with smaller pieces, did not lower the latency.
    static constexpr std::chrono::milliseconds pause{4};

private:
    double bytes_per_second(Steady now) const;
    double log_bytes_per_second(Steady now) const;

    std::uint64_t segment_bytes_;
    std::deque<Steady> sealed_at_;  // the oldest first
};

}  // namespace cmq::engine
