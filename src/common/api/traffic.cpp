#include "api/traffic.h"

#include <algorithm>
#include <cmath>
#include <iterator>

namespace cmq::broker {
namespace {

/// Interpolates, because shards take their samples at different times. `samples` reach to `age`.
TrafficCounts traffic_at(const std::vector<TrafficSample>& samples, std::chrono::milliseconds age) {
    const auto older = std::ranges::lower_bound(samples, age, {}, &TrafficSample::age);
    if (older == samples.begin()) return older->counts;
    const auto& newer = *std::prev(older);
    const auto share = std::chrono::duration<double>(age - newer.age) / (older->age - newer.age);
    const auto part = [share](std::int64_t whole) {
        return std::llround(static_cast<double>(whole) * share);
    };
    const auto step = older->counts - newer.counts;
    return newer.counts + TrafficCounts{part(step.in), part(step.out), part(step.held),
                                        part(step.dropped), part(step.failed)};
}

}  // namespace

void TrafficHistory::add(const TrafficHistory& other) {
    for (const auto& each : other.series)
        if (series.size() < traffic_series_max) series.push_back(each);
    auto coarser = other.total;
    if (coarser.size() > total.size()) total.swap(coarser);
    if (coarser.empty()) return;
    std::erase_if(total, [&](const auto& sample) { return sample.age > coarser.back().age; });
    for (auto& sample : total) sample.counts = sample.counts + traffic_at(coarser, sample.age);
}

}  // namespace cmq::broker
