// engine/serve/held_requests.h: requests that wait until the leader is known. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "engine/core/jobs.h"

namespace cmq::engine {

/// How long a request waits for a leader at a time.
inline constexpr std::chrono::seconds leader_patience{3};
/// The pause before a leader that was asked in vain is asked again; another one is asked at once.
inline constexpr std::chrono::milliseconds retry_pause{100};

class HeldRequests {
public:
    void add(Submit request, Steady now);
    void drop(Ticket ticket);  // its client is gone
    std::vector<Submit> take_all();
    bool is_empty() const { return held_.empty(); }

    /// Those that need not wait any more, in order of arrival: there is a leader to ask, or their
    /// patience is over. `leader` 0: nobody leads, as far as this node knows.
    std::vector<Submit> take_ready(raft::NodeId leader, Steady now);
    std::optional<Steady> next_wake() const;

private:
    struct Held {
        Submit request;
        Steady since;
    };
    Steady ready_at(const Held& held) const;

    std::vector<Held> held_;
    raft::NodeId leader_;               // as of the last take_ready
    Steady next_look_ = Steady::max();  // before it none is ready, unless the leader changes
};

}  // namespace cmq::engine
