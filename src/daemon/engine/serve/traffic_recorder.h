// engine/serve/traffic_recorder.h: the last hour of every queue's counts, in the leader's memory.
//
// A frame holds only what has changed since the one before, so idle queues cost nothing. When
// there are too many changes, adjacent frames are merged: the hour gets coarser, not shorter.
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
    /// Returns nothing while the state is still at the entry `applied` of the last frame.
    std::optional<Steady> next_wake(std::uint64_t applied) const;
    /// `present` has all queues, by id.
    void record(Steady now, std::uint64_t applied, std::vector<broker::QueueTraffic> present);

    /// Adds the past to an answer of the state.
    void complete(broker::TrafficHistory& history, Steady now) const;
    std::size_t changes() const;

private:
    using Counts = std::vector<broker::QueueTraffic>;  // by id
    struct Frame {
        Steady at{};
        Counts changes{};  // empty in the first frame
    };

    void merge_shortest_frames();
    std::vector<broker::TrafficSample> samples_of(std::span<const broker::TrafficSeries> queues,
                                                  Steady now, std::chrono::minutes window) const;

    std::vector<Frame> frames_;
    Counts latest_;  // at the last frame
    std::uint64_t applied_ = 0;
};

}  // namespace cmq::engine
