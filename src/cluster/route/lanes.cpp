#include "cluster/route/lanes.h"

#include <algorithm>
#include <utility>

#include "cluster/route/errand.h"

namespace cmq::cluster {
namespace {

constexpr raft::NodeId nobody{};

}  // namespace

bool Lanes::add(Place place, Shared errand) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_[place.connection];
    lane.waiting.emplace(place.number, std::move(errand));
    return !std::exchange(lane.is_served, true);
}

std::optional<Lanes::Turn> Lanes::next(Connection connection, raft::NodeId leader) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(connection);
    const bool is_clear = lane.under_way == 0;
    const bool may_follow = !lane.has_failed && leader != nobody && leader == lane.node;
    if (lane.waiting.empty() || !(is_clear || may_follow)) {
        lane.is_served = false;
        if (is_clear) lanes_.erase(connection);
        return std::nullopt;
    }
    if (is_clear) lane.node = std::exchange(lane.has_failed, false) ? nobody : leader;
    ++lane.under_way;
    auto oldest = lane.waiting.extract(lane.waiting.begin());
    return Turn{std::move(oldest.mapped()), lane.node, oldest.key() <= lane.refuses_up_to};
}

bool Lanes::goes_alone(Place place) const {
    const std::lock_guard lock(mutex_);
    return lanes_.at(place.connection).node == nobody;
}

bool Lanes::put_back(Place place, Shared errand) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.connection);
    --lane.under_way;
    lane.has_failed = true;
    lane.waiting.emplace(place.number, std::move(errand));
    return !std::exchange(lane.is_served, true);
}

void Lanes::give_up(Place place, Steady time) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.connection);
    for (const auto& [number, errand] : lane.waiting)
        if (errand->asked_at <= time) lane.refuses_up_to = std::max(lane.refuses_up_to, number);
}

bool Lanes::end(Place place, bool has_succeeded) {
    const std::lock_guard lock(mutex_);
    auto& lane = lanes_.at(place.connection);
    if (has_succeeded) lane.refuses_up_to = std::max(lane.refuses_up_to, place.number);
    return --lane.under_way == 0 && !std::exchange(lane.is_served, true);
}

}  // namespace cmq::cluster
