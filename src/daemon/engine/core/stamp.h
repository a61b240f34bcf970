// engine/core/stamp.h: the clocks behind the leader's stamps (D8).
#pragma once

#include <map>
#include <span>
#include <vector>

#include "base/clock.h"
#include "raft/types.h"

namespace cmq::engine {

/// The wall clocks of the group: each as it was last heard, moved on by our own steady clock. A
/// clock that was not heard for 5 s does not count.
class Walls {
public:
    Walls(const Clock& clock, raft::NodeId self) : clock_(clock), self_(self) {}

    void heard(raft::NodeId node, Stamp wall) {
        if (node != self_) heard_[node] = {wall, clock_.uptime()};
    }

    /// Returns the median. If the number of clocks is even, `expected` chooses between the middle
    /// two: where only two clocks are heard, the time before tells which one is wrong. Alone: ours.
    Stamp median(Stamp expected) const;
    /// Whether a majority of `voters` has a clock within 5 s of `wall`.
    bool agree(Stamp wall, std::span<const raft::NodeId> voters) const;

private:
    struct Heard {
        Stamp wall;
        std::chrono::nanoseconds at;
    };
    std::map<raft::NodeId, Stamp> now() const;

    const Clock& clock_;
    raft::NodeId self_;
    std::map<raft::NodeId, Heard> heard_;
};

/// State time on this node. It runs with the machine's steady clock, never goes back, and
/// approaches the wall clocks by degrees.
class Stamper {
public:
    Stamper(const Clock& clock, Stamp start)
        : clock_(&clock), from_(start), from_uptime_(clock.uptime()) {}

    Stamp now() const { return std::chrono::floor<std::chrono::milliseconds>(exact()); }
    void raise(Stamp floor);
    /// Runs a little faster until `behind` is made up for; slower if it is negative.
    void steer(std::chrono::milliseconds behind);

private:
    using Exact = std::chrono::sys_time<std::chrono::microseconds>;
    Exact exact() const;

    const Clock* clock_;
    Exact from_;
    std::chrono::nanoseconds from_uptime_;
    std::chrono::microseconds behind_{0};  // to be made up for
};

}  // namespace cmq::engine
