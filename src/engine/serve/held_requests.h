// engine/serve/held_requests.h: requests that wait until the leader is known. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "engine/core/jobs.h"

namespace cmq::engine {

/// How long a request waits for a leader at a time, at least.
inline constexpr std::chrono::seconds leader_patience{3};
/// Returns how long it waits: followers notice within two timeouts that their leader is gone, and
/// the election may take a third.
inline std::chrono::seconds leader_patience_for(std::chrono::milliseconds election_timeout) {
    return std::max(leader_patience, std::chrono::ceil<std::chrono::seconds>(3 * election_timeout));
}
/// The pause before a leader that was asked in vain is asked again; another one is asked at once.
inline constexpr std::chrono::milliseconds retry_pause{100};

class HeldRequests {
public:
    explicit HeldRequests(std::chrono::seconds patience = leader_patience) : patience_(patience) {}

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

    std::chrono::seconds patience_;
    std::vector<Held> held_;
    raft::NodeId leader_;               // as of the last take_ready
    Steady next_look_ = Steady::max();  // before it none is ready, unless the leader changes
};

}  // namespace cmq::engine
