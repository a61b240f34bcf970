#include "engine/members/succession.h"

#include <algorithm>

namespace cmq::engine {
namespace {

using std::chrono::seconds;

constexpr seconds slow_for{1};
constexpr seconds slow_remembered{10};

/// A handover that comes to nothing holds everything up for an election timeout.
constexpr seconds pause_min{1};
constexpr seconds pause_max{64};
/// After so many pauses without a handover the next one counts as the first again.
constexpr int pauses_remembered = 4;

}  // namespace

void Succession::outpaced(bool is_so, Steady now) {
    is_outpaced_ = is_so;
    if (now - last_outpaced_ > slow_remembered) first_outpaced_.reset();
    if (!is_so) return;
    last_outpaced_ = now;
    if (!first_outpaced_) first_outpaced_ = now;
}

bool Succession::is_disk_slow(Steady now) const {
    return is_outpaced_ && now - *first_outpaced_ >= slow_for;
}

std::optional<raft::NodeId> Succession::next(const std::vector<raft::NodeId>& nodes, Steady now) {
    if (nodes.empty() || now < next_at_) return {};
    const bool is_first = now - asked_at_ > pauses_remembered * pause_;
    pause_ = is_first ? pause_min : std::clamp(2 * pause_, pause_min, pause_max);
    asked_at_ = now;
    next_at_ = now + pause_;
    const auto later = std::ranges::upper_bound(nodes, asked_);
    asked_ = later == nodes.end() ? nodes.front() : *later;
    return asked_;
}

}  // namespace cmq::engine
