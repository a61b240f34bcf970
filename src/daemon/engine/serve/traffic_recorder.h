// engine/serve/traffic_recorder.h: the last hour of each queue's counters, in the leader's memory.
//
// Each sample (Frame) holds only the counts that changed since the previous one, so idle queues
// cost nothing. With too many changes, adjacent frames are merged, at a loss of resolution.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "api/traffic.h"
#include "base/clock.h"

namespace cmq::engine {

class TrafficRecorder {
public:
    static constexpr std::chrono::seconds interval{10};
    static constexpr std::chrono::minutes total_window{60}, series_window{5};
    static constexpr std::size_t changes_max =
        (std::size_t{8} << 20) / sizeof(broker::QueueTraffic);

    bool is_due(Steady now) const { return frames_.empty() || now >= frames_.back().at + interval; }
    /// Returns the time of the next sample; nothing if `applied` is the same as at the last sample.
    std::optional<Steady> next_wake(std::uint64_t applied) const;
    /// Stores a sample. `present` has the current message counters of all queues, sorted by id.
    void record(Steady now, std::uint64_t applied, std::vector<broker::QueueTraffic> present);

    /// Adds the recorded samples to `history`, which so far has only the queues' current counters.
    void complete(broker::TrafficHistory& history, Steady now) const;
    std::size_t changes() const;

private:
    using Counts = std::vector<broker::QueueTraffic>;  // sorted by queue id
    struct Frame {
        Steady at{};
        Counts changes{};  // counters that changed since the previous sample; empty in the first
    };

    void merge_shortest_frames();
    std::vector<broker::TrafficSample> samples_of(std::span<const broker::TrafficSeries> queues,
                                                  Steady now, std::chrono::minutes window) const;

    std::vector<Frame> frames_;
    Counts latest_;  // the message counters of all queues at the last sample
    std::uint64_t applied_ = 0;
};

}  // namespace cmq::engine
