#include "flow/receive/own_timeouts.h"

#include <algorithm>

#include "api/limits.h"

namespace cmq::cmd::receiving {

using std::chrono::seconds;

void OwnTimeouts::watch(const client::Message& message) {
    const std::lock_guard lock(mutex_);
    watched_[message.handle] = {message.id, message.copy, message.receives,
                                message.next_visible - message.enqueued};
}

void OwnTimeouts::forget(const std::string& handle) {
    const std::lock_guard lock(mutex_);
    watched_.erase(handle);
}

/// A change of less than two seconds is missed, because times have whole seconds. So is one that
/// coincides with our renewal, whose result we cannot tell from the handler's.
std::optional<seconds> OwnTimeouts::left(client::Client& client, const std::string& handle) {
    std::unique_lock lock(mutex_);
    if (!watched_.contains(handle)) return {};
    const auto before = watched_.at(handle);
    lock.unlock();
    const auto page = client.find_messages(queue_, {&before.id, 1}, 0);
    lock.lock();
    if (!page || !watched_.contains(handle)) return {};
    auto& ours = watched_.at(handle).age_at_end;
    for (const auto& one : page->messages) {
        if (one.copy != before.copy || one.receives != before.receives || one.phase != "inflight")
            continue;
        if (!one.visible || ours != before.age_at_end) break;
        const auto age = *one.visible - one.enqueued;
        if (!ours) ours = age;
        if (std::chrono::abs(age - *ours) > seconds{1})  // Times have whole seconds.
            return std::clamp(std::chrono::ceil<seconds>(*one.visible - client.broker_time()),
                              seconds{1}, seconds{broker::visibility_timeout.most});
    }
    return {};
}

std::optional<seconds> OwnTimeouts::before_renewal(client::Client& client,
                                                   const std::string& handle) {
    if (const auto own = left(client, handle); own > seconds{2}) return own;
    const std::lock_guard lock(mutex_);
    if (const auto found = watched_.find(handle); found != watched_.end())
        found->second.age_at_end.reset();
    return {};
}

}  // namespace cmq::cmd::receiving
