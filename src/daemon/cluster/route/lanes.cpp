#include "cluster/route/lanes.h"

#include <algorithm>
#include <utility>

#include "cluster/route/errand.h"

namespace cmq::cluster {
namespace {

constexpr raft::NodeId nobody{};

}  // namespace

raft::NodeId Lanes::follow(Place place, raft::NodeId leader) {
    const std::lock_guard lock(mutex_);
    const auto found = lanes_.find(place.lane());
    if (found == lanes_.end() || leader == nobody) return nobody;
    auto& lane = found->second;
    if (lane.is_served || lane.has_failed || !lane.waiting.empty() || leader != lane.node ||
        place.number <= lane.refuses_up_to)
        return nobody;
    ++lane.under_way;
    return leader;
}

bool Lanes::add(Place place, Shared errand) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_[place.lane()];
    lane.waiting.emplace(place.number, std::move(errand));
    if (std::exchange(lane.is_served, true)) return false;
    const auto whole = place.name == 0 ? lanes_.end() : lanes_.find(Key{place.connection});
    if (whole == lanes_.end()) return true;
    whole->second.successors.push_back(place.lane());
    return false;
}

std::optional<Lanes::Turn> Lanes::next(Key key, const LeaderFor& leader_for) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(key);
    const auto leader = lane.waiting.empty() ? nobody : leader_for(*lane.waiting.begin()->second);
    const bool is_clear = lane.under_way == 0;
    const bool may_follow = !lane.has_failed && leader != nobody && leader == lane.node;
    if (lane.waiting.empty() || !(is_clear || may_follow)) {
        lane.is_served = false;
        if (!is_clear) return std::nullopt;
        released_.insert(released_.end(), lane.successors.begin(), lane.successors.end());
        lanes_.erase(key);
        return std::nullopt;
    }
    if (is_clear) lane.node = std::exchange(lane.has_failed, false) ? nobody : leader;
    ++lane.under_way;
    auto oldest = lane.waiting.extract(lane.waiting.begin());
    return Turn{std::move(oldest.mapped()), lane.node, oldest.key() <= lane.refuses_up_to};
}

std::vector<Lanes::Key> Lanes::take_released() {
    const std::lock_guard lock(mutex_);
    return std::exchange(released_, {});
}

bool Lanes::goes_alone(Place place) const {
    const std::lock_guard lock(mutex_);
    return lanes_.at(place.lane()).node == nobody;
}

bool Lanes::put_back(Place place, Shared errand) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.lane());
    --lane.under_way;
    lane.has_failed = true;
    lane.waiting.emplace(place.number, std::move(errand));
    return !std::exchange(lane.is_served, true);
}

void Lanes::give_up(Place place, Steady time) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.lane());
    for (const auto& [number, errand] : lane.waiting)
        if (errand->asked_at <= time) lane.refuses_up_to = std::max(lane.refuses_up_to, number);
}

bool Lanes::end(Place place, bool has_succeeded) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.lane());
    if (has_succeeded) lane.refuses_up_to = std::max(lane.refuses_up_to, place.number);
    return --lane.under_way == 0 && !std::exchange(lane.is_served, true);
}

}  // namespace cmq::cluster
