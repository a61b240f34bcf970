// engine/core/copy_pace.h: limits how fast incoming nodes are sent old entries, the state and
// bodies, so that a split does not take the disk and the network from clients. Pure.
//
// Each piece of work for a node waits until the bytes of the one before are paid for with time.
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
    /// The bytes sent to a node. Any thread may add to it.
    using Meter = std::shared_ptr<std::atomic<std::uint64_t>>;

    const Meter& meter(NodeId to) { return lines_[to].sent; }
    void add(NodeId to, Work work) { lines_[to].waiting.push_back(std::move(work)); }
    bool is_idle() const { return lines_.empty(); }

    /// Does the next piece for each node whose time has come. `rate` is in bytes a second.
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

    /// Gives up all that waits.
    void end() {
        for (const auto& [to, line] : std::exchange(lines_, {}))
            for (const auto& work : line.waiting) work(false);
    }

private:
    struct Line {
        Meter sent = std::make_shared<std::atomic<std::uint64_t>>(0);
        std::uint64_t paid = 0;  // of `sent`
        Steady began{};          // the last piece
        std::deque<Work> waiting{};
    };

    static Steady free_at(const Line& line, std::int64_t rate) {
        constexpr std::chrono::microseconds pause_max{20'000'000};  // well below bulk_patience
        const auto owed = static_cast<std::int64_t>(*line.sent - line.paid);
        const std::chrono::microseconds pause{owed * 1'000'000 / std::max<std::int64_t>(rate, 1)};
        return line.began + std::min(pause, pause_max);
    }

    std::map<NodeId, Line> lines_;
};

}  // namespace cmq::engine
