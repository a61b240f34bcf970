#include "server/faults.h"

#include <algorithm>

#include "base/text.h"
#include "protocol/action_table.h"

namespace cmq::server {

using protocol::Fault;

namespace {

constexpr std::size_t recent_events_max = 100'000;

/// A fault of an action applies to its batch form, too, and to its form for SNS. Amazon's names
/// are matched as such, so that GetQueueUrl leaves out GetQueueAttributes.
bool applies_to(const Fault& fault, amazon::ActionNames action) {
    const auto& name = fault.action;
    const auto is_among = [](std::string_view asked, std::initializer_list<std::string> forms) {
        return std::ranges::any_of(
            forms, [asked](const auto& form) { return equal_ignoring_case(form, asked); });
    };
    return name.empty() || is_among(action.like, {name, "Batch" + name, "Sns" + name}) ||
           is_among(action.own, {name, name + "Batch"});
}

}  // namespace

std::optional<protocol::WireError> check_fault(const Fault& fault) {
    bool is_known = protocol::find_action(fault.action) != nullptr, has_entries = false;
    for (const auto& action : amazon::all_action_names()) {
        if (!applies_to(fault, action)) continue;
        is_known = true;
        has_entries = has_entries || action.own.ends_with("Batch");
    }
    if (!is_known) return protocol::wire_error(protocol::Row::unknown_action, fault.action);
    if (has_entries || fault.kind != Fault::Kind::failed_entry) return std::nullopt;
    auto error = protocol::wire_error(protocol::Row::out_of_range, "actionName");
    error.text +=
        "; entries can fail only in SendMessageBatch, DeleteMessageBatch, "
        "ChangeMessageVisibilityBatch and PublishBatch";
    return error;
}

void Faults::take(const protocol::InjectFault& wish) {
    const std::lock_guard lock(mutex_);
    wish.fault ? left_.push_back(*wish.fault) : left_.clear();
    if (!wish.fault) events_.clear();
    if (!wish.fault) event_order_.clear();
    are_any_ = !left_.empty();
}

std::optional<Fault> Faults::next(std::initializer_list<Fault::Kind> kinds,
                                  amazon::ActionNames action) {
    if (!are_any_) return std::nullopt;
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(left_, [&](const Fault& fault) {
        return std::ranges::find(kinds, fault.kind) != kinds.end() && applies_to(fault, action);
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
