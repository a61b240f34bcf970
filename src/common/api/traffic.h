// api/traffic.h: the recent counts of queues, topics and subscriptions, for charts.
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
    std::int64_t held = 0;     // undeleted messages
    std::int64_t dropped = 0;  // messages that the broker dropped; part of a queue's `out`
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

/// Recent samples of message counts. The state machine supplies each queue's current sample, by id.
/// The leader adds past ones (engine/serve/traffic_recorder.h), and keeps recently changed series.
struct TrafficHistory {
    std::vector<TrafficSample> total{};  // the newest first; empty: there is no such queue
    std::vector<TrafficSeries> series{};

    /// Adds the answer of another shard. The total then covers the time that both have measured.
    void add(const TrafficHistory& other);
};

}  // namespace cmq::broker
