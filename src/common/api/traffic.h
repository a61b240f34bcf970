// api/traffic.h: the recent message counts of queues, topics and subscriptions, for charts.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace cmq::broker {

/// The message counts of a queue at one moment, or the difference between two moments.
struct TrafficCounts {
    std::int64_t in = 0;       // messages that have arrived since the queue was created
    std::int64_t out = 0;      // messages that have left; for a subscription, only deliveries
    std::int64_t held = 0;     // messages that are in the queue and not yet deleted
    std::int64_t dropped = 0;  // messages that the broker dropped; for a queue, part of `out`
    std::int64_t failed = 0;   // failed delivery attempts

    friend bool operator==(const TrafficCounts&, const TrafficCounts&) = default;
    friend TrafficCounts operator+(TrafficCounts a, TrafficCounts b) {
        return {a.in + b.in, a.out + b.out, a.held + b.held, a.dropped + b.dropped,
                a.failed + b.failed};
    }
    friend TrafficCounts operator-(TrafficCounts a, TrafficCounts b) {
        return {a.in - b.in, a.out - b.out, a.held - b.held, a.dropped - b.dropped,
                a.failed - b.failed};
    }
};

struct QueueTraffic {
    std::uint64_t queue = 0;  // the queue's id in this shard
    TrafficCounts counts{};
};

struct TrafficSample {
    std::chrono::milliseconds age{0};  // how old the sample was when the broker answered
    TrafficCounts counts{};
};

struct TrafficSeries {
    std::uint64_t queue = 0;
    std::string name{};
    std::vector<TrafficSample> samples{};  // the newest first
};

inline constexpr std::size_t traffic_series_max = 100;

/// Time series of message counts, in total and per queue. The state machine supplies each queue's
/// current sample, by queue id. The leader adds past samples (engine/serve/traffic_recorder.h),
/// and keeps only the queues whose counts changed recently.
struct TrafficHistory {
    std::vector<TrafficSample> total{};  // the sum of all requested queues, if any; newest first
    std::vector<TrafficSeries> series{};

    /// Merges in another shard's history. `total` then covers only the period that both sampled.
    void add(const TrafficHistory& other);
};

}  // namespace cmq::broker
