#include "broker/timeline.h"

#include <algorithm>
#include <ranges>

namespace cmq::broker {

Stamp Timeline::aged(Stamp born, Span age) const {
    auto then = born + age;
    for (const auto& jump : jumps_ | std::views::reverse) {
        if (jump.at <= born) break;
        then += jump.open + jump.wrong;
    }
    return then;
}

Stamp Timeline::born_by(Stamp now, Span age) const {
    auto born = now - age;
    for (const auto& jump : jumps_ | std::views::reverse) {
        if (jump.at <= born) break;
        born -= jump.open + jump.wrong;
    }
    return born;
}

Stamp Timeline::wall(Stamp time) const {
    auto wall = time - ahead_;
    for (const auto& jump : jumps_ | std::views::reverse) {
        if (jump.at <= time) break;
        wall += jump.wrong;
    }
    return wall;
}

Stamp Timeline::at_wall(Stamp wall) const {
    auto time = wall + ahead_;
    for (const auto& jump : jumps_ | std::views::reverse) {
        if (jump.at <= time) break;
        time -= jump.wrong;
    }
    return time;
}

/// When there are too many, the two oldest become one, at the later one's time: what was born
/// between them counts as younger than it is, never as older.
void Timeline::jump(Stamp from, Stamp to) {
    if (jumps_.size() == jumps_max) {
        jumps_[1].open += jumps_[0].open;
        jumps_[1].wrong += jumps_[0].wrong;
        jumps_[1].ahead += jumps_[0].ahead;
        jumps_.erase(jumps_.begin());
    }
    jumps_.push_back({.at = to, .open = to - from});
}

void Timeline::set_wall(Stamp now, Stamp wall) {
    auto back = now - wall - ahead_;  // below zero: they went forward
    ahead_ += back;
    const auto made_up = std::clamp(-back, Span{0}, std::max(back_, Span{0}));
    back_ -= made_up;
    back += made_up;
    for (auto& jump : jumps_ | std::views::reverse) {
        const auto undone = std::clamp(back, Span{0}, jump.ahead);
        jump.ahead -= undone;
        back -= undone;
        const auto taken = std::clamp(back, -jump.wrong, jump.open);
        jump.open -= taken;
        jump.wrong += taken;
        back -= taken;
    }
    if (back < Span{0} && !jumps_.empty())
        jumps_.back().ahead -= back;
    else
        back_ += back;
}

bool Timeline::confirm() {
    if (!is_open()) return false;
    for (auto& jump : jumps_) jump.open = Span{0};
    std::erase_if(jumps_, [](const Jump& jump) { return jump.wrong == Span{0}; });
    return true;
}

bool Timeline::is_open() const {
    return std::ranges::any_of(jumps_, [](const Jump& jump) { return jump.open > Span{0}; });
}

void Timeline::move(Span by, std::optional<bool> still) {
    ahead_ += by;
    is_still_ = still.value_or(is_still_);
}

}  // namespace cmq::broker
