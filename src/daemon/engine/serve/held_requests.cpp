#include "engine/serve/held_requests.h"

#include <algorithm>
#include <utility>

namespace cmq::engine {

Steady HeldRequests::ready_at(const Held& held) const {
    if (leader_ == raft::NodeId{}) return held.since + leader_patience;
    return leader_ == held.request.tried ? held.since + retry_pause : held.since;
}

void HeldRequests::add(Submit request, Steady now) {
    held_.push_back({std::move(request), now});
    next_look_ = std::min(next_look_, ready_at(held_.back()));
}

void HeldRequests::drop(Ticket ticket) {
    std::erase_if(held_, [&](const Held& held) { return held.request.ticket == ticket; });
}

std::vector<Submit> HeldRequests::take_all() {
    std::vector<Submit> all;
    for (auto& held : std::exchange(held_, {})) all.push_back(std::move(held.request));
    next_look_ = Steady::max();
    return all;
}

std::vector<Submit> HeldRequests::take_ready(raft::NodeId leader, Steady now) {
    const bool changed = std::exchange(leader_, leader) != leader;
    if (!changed && now < next_look_) return {};
    std::vector<Submit> ready;
    next_look_ = Steady::max();
    for (auto& held : std::exchange(held_, {})) {
        if (const auto at = ready_at(held); at > now) {
            next_look_ = std::min(next_look_, at);
            held_.push_back(std::move(held));
        } else {
            ready.push_back(std::move(held.request));
        }
    }
    return ready;
}

std::optional<Steady> HeldRequests::next_wake() const {
    if (held_.empty()) return {};
    return next_look_;
}

}  // namespace cmq::engine
