#include "engine/serve/traffic_recorder.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cmq::engine {
namespace {

/// Both lists are ordered by id, and `queues` is not empty.
broker::TrafficCounts sum_of_traffic(const std::vector<broker::QueueTraffic>& all,
                                     std::span<const broker::TrafficSeries> queues) {
    broker::TrafficCounts sum;
    auto at = std::ranges::lower_bound(all, queues.front().queue, {}, &broker::QueueTraffic::queue);
    for (; at != all.end() && at->queue <= queues.back().queue; ++at)
        if (std::ranges::binary_search(queues, at->queue, {}, &broker::TrafficSeries::queue))
            sum = sum + at->counts;
    return sum;
}

std::vector<broker::QueueTraffic> traffic_changes(const std::vector<broker::QueueTraffic>& before,
                                                  const std::vector<broker::QueueTraffic>& after) {
    std::vector<broker::QueueTraffic> changes;
    auto old = before.begin();
    for (auto [queue, counts] : after) {
        while (old != before.end() && old->queue < queue) ++old;
        if (old != before.end() && old->queue == queue) counts = counts - old->counts;
        if (counts != broker::TrafficCounts{}) changes.push_back({queue, counts});
    }
    changes.shrink_to_fit();
    return changes;
}

std::vector<broker::QueueTraffic> merged_changes(const std::vector<broker::QueueTraffic>& first,
                                                 const std::vector<broker::QueueTraffic>& second) {
    std::vector<broker::QueueTraffic> both;
    auto old = first.begin();
    for (auto [queue, counts] : second) {
        while (old != first.end() && old->queue < queue) both.push_back(*old++);
        if (old != first.end() && old->queue == queue) counts = counts + (old++)->counts;
        both.push_back({queue, counts});
    }
    both.insert(both.end(), old, first.end());
    both.shrink_to_fit();
    return both;
}

}  // namespace

std::optional<Steady> TrafficRecorder::next_wake(std::uint64_t applied) const {
    if (frames_.empty() || applied == applied_) return std::nullopt;
    return frames_.back().at + interval;
}

void TrafficRecorder::record(Steady now, std::uint64_t applied,
                             std::vector<broker::QueueTraffic> present) {
    frames_.push_back({now, traffic_changes(latest_, present)});
    latest_ = std::move(present);
    applied_ = applied;
    // Two frames have too many changes only if that many queues are busy.
    const auto is_first_spare = [&] {
        return now - frames_[1].at >= total_window ||
               (frames_.size() == 2 && changes() > changes_max);
    };
    for (;;) {
        frames_.front().changes = Counts();
        if (frames_.size() > 1 && is_first_spare()) {
            frames_.erase(frames_.begin());
        } else if (changes() > changes_max) {
            merge_shortest_frames();
        } else {
            return;
        }
    }
}

std::size_t TrafficRecorder::changes() const {
    std::size_t sum = 0;
    for (const auto& frame : frames_) sum += frame.changes.size();
    return sum;
}

/// Needs three frames.
void TrafficRecorder::merge_shortest_frames() {
    const auto time_around = [](auto frame) { return std::next(frame)->at - std::prev(frame)->at; };
    auto chosen = std::next(frames_.begin());
    for (auto frame = chosen; std::next(frame) != frames_.end(); ++frame)
        if (time_around(frame) < time_around(chosen)) chosen = frame;
    auto& later = std::next(chosen)->changes;
    later = merged_changes(chosen->changes, later);
    frames_.erase(chosen);
}

/// The last sample may be older than `window`, so that the samples cover all of it.
std::vector<broker::TrafficSample> TrafficRecorder::samples_of(
    std::span<const broker::TrafficSeries> queues, Steady now, std::chrono::minutes window) const {
    broker::TrafficSample present;
    for (const auto& queue : queues) present.counts = present.counts + queue.samples.front().counts;
    std::vector samples{present};
    auto counts = sum_of_traffic(latest_, queues);
    for (auto frame = frames_.rbegin(); frame != frames_.rend() && samples.back().age < window;
         ++frame) {
        samples.push_back({std::chrono::ceil<std::chrono::milliseconds>(now - frame->at), counts});
        counts = counts - sum_of_traffic(frame->changes, queues);
    }
    return samples;
}

void TrafficRecorder::complete(broker::TrafficHistory& history, Steady now) const {
    // A question that was held and served again passes here twice.
    if (history.series.empty() || !history.total.empty()) return;
    history.total = samples_of(history.series, now, total_window);
    for (auto& queue : std::exchange(history.series, {})) {
        if (history.series.size() == broker::traffic_series_max) break;
        queue.samples = samples_of(std::span(&queue, 1), now, series_window);
        if (queue.samples.front().counts != queue.samples.back().counts)
            history.series.push_back(std::move(queue));
    }
}

}  // namespace cmq::engine
