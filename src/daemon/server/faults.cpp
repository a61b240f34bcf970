#include "server/faults.h"

#include <algorithm>

namespace cmq::server {

using protocol::Fault;

namespace {

/// A fault of an action applies to its batch form, too: "BatchSendMessage", and to that for SNS.
constexpr std::string_view batch = "Batch", sns = "Sns";
constexpr std::size_t recent_events_max = 100'000;

}  // namespace

void Faults::take(const protocol::InjectFault& wish) {
    const std::lock_guard lock(mutex_);
    wish.fault ? left_.push_back(*wish.fault) : left_.clear();
    if (!wish.fault) events_.clear();
    if (!wish.fault) event_order_.clear();
    are_any_ = !left_.empty();
}

std::optional<Fault> Faults::next(std::initializer_list<Fault::Kind> kinds,
                                  std::string_view action) {
    if (!are_any_) return std::nullopt;
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(left_, [&](const Fault& fault) {
        const auto is_form = [&](std::string_view prefix) {
            return action.starts_with(prefix) && action.substr(prefix.size()) == fault.action;
        };
        const bool is_meant = fault.action.empty() || is_form("") || is_form(batch) || is_form(sns);
        return is_meant && std::ranges::find(kinds, fault.kind) != kinds.end();
    });
    if (found == left_.end()) return std::nullopt;
    found->has_fired = true;
    auto fault = *found;
    if (--found->count == 0) left_.erase(found);
    are_any_ = !left_.empty();
    return fault;
}

std::uint64_t Faults::pending() {
    const std::lock_guard lock(mutex_);
    std::uint64_t requests = 0;
    for (const auto& fault : left_) requests += static_cast<std::uint64_t>(fault.count);
    return requests;
}

std::uint64_t Faults::unfired() {
    const std::lock_guard lock(mutex_);
    return static_cast<std::uint64_t>(std::ranges::count(left_, false, &Fault::has_fired));
}

void Faults::remember(const std::string& event, Stamp now) {
    const std::lock_guard lock(mutex_);
    events_[event] = now;
    event_order_.emplace_back(event, now);
    if (event_order_.size() <= recent_events_max) return;
    const auto oldest = events_.find(event_order_.front().first);
    if (oldest != events_.end() && oldest->second == event_order_.front().second)
        events_.erase(oldest);
    event_order_.pop_front();
}

std::optional<Stamp::duration> Faults::age_of(const std::string& event, Stamp now) {
    const std::lock_guard lock(mutex_);
    const auto found = events_.find(event);
    if (found == events_.end()) return std::nullopt;
    return now - found->second;
}

}  // namespace cmq::server
