#include "server/faults.h"

#include <algorithm>

namespace cmq::server {

using protocol::Fault;

namespace {

/// A fault of an action applies to its batch form, too: "BatchSendMessage".
constexpr std::string_view batch = "Batch";

}  // namespace

void Faults::take(const protocol::InjectFault& wish) {
    const std::lock_guard lock(mutex_);
    wish.fault ? left_.push_back(*wish.fault) : left_.clear();
    are_any_ = !left_.empty();
}

std::optional<Fault> Faults::next(std::initializer_list<Fault::Kind> kinds,
                                  std::string_view action) {
    if (!are_any_) return std::nullopt;
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(left_, [&](const Fault& fault) {
        const bool is_batch =
            action.starts_with(batch) && action.substr(batch.size()) == fault.action;
        const bool is_meant = fault.action.empty() || fault.action == action || is_batch;
        return is_meant && std::ranges::find(kinds, fault.kind) != kinds.end();
    });
    if (found == left_.end()) return std::nullopt;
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

}  // namespace cmq::server
