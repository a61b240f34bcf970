#include "engine/core/stamp.h"

#include <algorithm>
#include <ranges>

namespace cmq::engine {
namespace {

using std::chrono::microseconds;

constexpr std::chrono::seconds fresh{5};  // how long a clock counts after it was heard
constexpr std::chrono::seconds near{5};   // clocks that differ by no more agree
/// State time approaches the wall clocks by this fraction of the time that passes: 5 ms a second,
/// which no lease or delay notices.
constexpr int degree = 200;

/// Chooses between two clocks. Time does not go back: a clock far behind `expected` is wrong, not
/// just heard late. If there was no leader for a while, `expected` is itself behind, and one or
/// both clocks are ahead of it. If both are, the earlier one counts. It may be wrong, so that time
/// leaps once a third clock is heard, but time never runs ahead of both.
Stamp between(Stamp earlier, Stamp later, Stamp expected) {
    if (earlier + fresh < expected) return later;
    return std::clamp(expected, earlier, later);
}

}  // namespace

std::map<raft::NodeId, Stamp> Walls::now() const {
    std::map<raft::NodeId, Stamp> walls{{self_, clock_.wall()}};
    const auto uptime = clock_.uptime();
    for (const auto& [node, heard] : heard_) {
        const auto age = uptime - heard.at;
        if (age <= fresh)
            walls[node] = heard.wall + std::chrono::floor<std::chrono::milliseconds>(age);
    }
    return walls;
}

Stamp Walls::median(Stamp expected) const {
    std::vector<Stamp> walls;
    for (const auto& [node, wall] : now()) walls.push_back(wall);
    std::ranges::sort(walls);
    const auto later = walls[walls.size() / 2];
    return walls.size() % 2 == 1 ? later : between(walls[walls.size() / 2 - 1], later, expected);
}

bool Walls::agree(Stamp wall, std::span<const raft::NodeId> voters) const {
    const auto walls = now();
    const auto agrees = [&](raft::NodeId voter) {
        const auto found = walls.find(voter);
        return found != walls.end() && std::chrono::abs(found->second - wall) <= near;
    };
    return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, agrees)) > voters.size();
}

Stamper::Exact Stamper::exact() const {
    const auto passed = std::chrono::floor<microseconds>(clock_->uptime() - from_uptime_);
    return from_ + passed + std::clamp(behind_, -passed / degree, passed / degree);
}

void Stamper::raise(Stamp floor) {
    if (floor <= now()) return;
    from_ = floor;
    from_uptime_ = clock_->uptime();
    behind_ = {};
}

void Stamper::steer(std::chrono::milliseconds behind) {
    from_ = exact();
    from_uptime_ = clock_->uptime();
    behind_ = behind;
}

}  // namespace cmq::engine
