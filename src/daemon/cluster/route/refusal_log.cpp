#include "cluster/route/refusal_log.h"

#include <algorithm>
#include <array>
#include <variant>

#include "api/quotas.h"

namespace cmq::cluster {
namespace {

/// Returns RecentRefusal::size for a send or publish.
std::uint64_t refused_size(const broker::RecentRefusal& refusal, const auto& send) {
    std::uint64_t sum = 0, largest = 0;
    for (const auto body : send.bodies) {
        const std::uint64_t bytes = broker::stored_size(body, send.properties);
        sum += bytes;
        largest = std::max(largest, bytes);
    }
    if (refusal.reason == broker::Reason::body_too_large) return largest;
    return refusal.is_quota && refusal.reason == broker::Reason::queue_full ? sum
                                                                            : send.bodies.size();
}

}  // namespace

bool RefusalLog::keeps(broker::Reason reason) {
    using enum broker::Reason;
    constexpr std::array kept{queue_missing,    topic_missing,    queue_full,
                              body_too_large,   too_many_held,    too_many_groups,
                              too_many_streams, too_many_tickets, nobody_subscribes,
                              throttled,        too_frequent,     copies_missing};
    return std::ranges::find(kept, reason) != kept.end();
}

void RefusalLog::add(const Call& call, const broker::Refusal& refusal, const broker::Quotas& quotas,
                     Steady now) {
    using enum broker::Reason;
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* query = std::get_if<broker::Query>(&call.what);
    if (!call.client || (!command && !query)) return;
    const auto reason = refusal.reason;
    const auto space =
        broker::space_of(command ? command->space : query->space, broker::Kind::queue);
    broker::RecentRefusal entry{space.value, reason,
                                refusal.field.starts_with(broker::quota_field)};
    const auto* send = command ? std::get_if<broker::Send>(&command->action) : nullptr;
    const auto* publish = command ? std::get_if<broker::Publish>(&command->action) : nullptr;
    if (entry.is_quota && (reason == throttled || reason == too_frequent)) {
        const auto rate =
            reason == throttled ? quotas.messages_per_second : quotas.control_per_second;
        entry.size = static_cast<std::uint64_t>(rate.value_or(0));
    } else if (send || publish) {
        entry.is_topic = publish != nullptr;
        entry.name = send ? send->queue : publish->topic;
        entry.size = send ? refused_size(entry, *send) : refused_size(entry, *publish);
    } else if (const auto* receive = receive_in(call); receive && reason != queue_missing) {
        entry.name = receive->queue;
    } else {
        return;
    }
    const std::lock_guard lock(mutex_);
    latest_[{entry.space, entry.name, reason}] = {now, entry};
    if (latest_.size() > broker::recent_refusals_max)
        latest_.erase(std::ranges::min_element(latest_, {},
                                               [](const auto& one) { return one.second.first; }));
}

std::vector<broker::RecentRefusal> RefusalLog::recent(Steady now) {
    const std::lock_guard lock(mutex_);
    std::vector<broker::RecentRefusal> all;
    for (const auto& [key, timed] : latest_)
        if (now - timed.first < broker::refusal_window) all.push_back(timed.second);
    return all;
}

}  // namespace cmq::cluster
