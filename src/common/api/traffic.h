// api/traffic.h: the recent counts of queues, topics and subscriptions, for charts.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace cmq::broker {

/// The counts at one moment, or the difference between two moments.
struct TrafficCounts {
    std::int64_t in = 0;    // since the queue was created
    std::int64_t out = 0;   // likewise; of a subscription, only what it has delivered
    std::int64_t held = 0;  // undeleted
    std::int64_t dropped =
        0;  // those of `in` that the broker dropped; a queue's `out` has them, too
    std::int64_t failed = 0;  // attempts, as in FailureSummary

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
    std::uint64_t queue = 0;  // its id in this shard
    TrafficCounts counts{};
};

struct TrafficSample {
    std::chrono::milliseconds age{0};  // at the time of the answer
    TrafficCounts counts{};
};

struct TrafficSeries {
    std::uint64_t queue = 0;
    std::string name{};
    std::vector<TrafficSample> samples{};  // the newest first
};

inline constexpr std::size_t traffic_series_max = 100;

/// The state answers with the present sample of each queue, by id. The leader adds the past
/// (engine/serve/traffic_recorder.h), and keeps only the series that have changed lately.
struct TrafficHistory {
    std::vector<TrafficSample> total{};  // the newest first; empty: there is no such queue
    std::vector<TrafficSeries> series{};

    /// Adds the answer of another shard. The total then covers the time that both have measured.
    void add(const TrafficHistory& other);
};

}  // namespace cmq::broker
