// engine/core/copy_pace.h: limits how fast a leader sends log entries, state and bodies to the
// nodes of a new shard, so that a split leaves disk and network bandwidth for clients.
//
// After a transfer of N bytes to a node, the next transfer waits for N / rate seconds.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"

namespace cmq::engine {

class CopyPace {
public:
    using Work = std::function<void(bool is_wanted)>;
    /// A counter of the bytes sent to one node. Any thread may add to it.
    using Meter = std::shared_ptr<std::atomic<std::uint64_t>>;

    const Meter& meter(NodeId to) { return lines_[to].sent; }
    void add(NodeId to, Work work) { lines_[to].waiting.push_back(std::move(work)); }
    bool is_idle() const { return lines_.empty(); }

    /// Runs each node's next queued send, unless that would exceed `rate` bytes per second to it.
    void advance(std::int64_t rate, Steady now) {
        std::vector<Work> due;
        for (auto& [to, line] : lines_) {
            if (line.waiting.empty() || now < free_at(line, rate)) continue;
            line.paid = *line.sent;
            line.began = now;
            due.push_back(std::move(line.waiting.front()));
            line.waiting.pop_front();
        }
        for (const auto& work : due) work(true);
    }

    std::optional<Steady> next_wake(std::int64_t rate) const {
        std::optional<Steady> wake;
        for (const auto& [to, line] : lines_)
            if (!line.waiting.empty())
                wake = std::min(wake.value_or(Steady::max()), free_at(line, rate));
        return wake;
    }

    /// Cancels all waiting transfers, by calling each one's callback with false.
    void end() {
        for (const auto& [to, line] : std::exchange(lines_, {}))
            for (const auto& work : line.waiting) work(false);
    }

private:
    struct Line {
        Meter sent = std::make_shared<std::atomic<std::uint64_t>>(0);
        std::uint64_t paid = 0;  // the node's total of bytes sent when the last transfer began
        Steady began{};          // when the last transfer to the node began
        std::deque<Work> waiting{};
    };

    static Steady free_at(const Line& line, std::int64_t rate) {
        // Caps the pause between transfers at 20 s, well below the 60 s timeout for a peer's reply.
        constexpr std::chrono::microseconds pause_max{20'000'000};
        const auto owed = static_cast<std::int64_t>(*line.sent - line.paid);
        const std::chrono::microseconds pause{owed * 1'000'000 / std::max<std::int64_t>(rate, 1)};
        return line.began + std::min(pause, pause_max);
    }

    std::map<NodeId, Line> lines_;
};

}  // namespace cmq::engine
