#include "cluster/route/rate_limit.h"

#include <algorithm>

namespace cmq::cluster {
namespace {

constexpr std::size_t buckets_max = 100'000;  // beyond it, unused ones are dropped
constexpr double receive_share = 1.1;         // of the limit for sends

}  // namespace

std::optional<RateLimit::Need> RateLimit::messages(broker::Namespace space, std::string_view queue,
                                                   Direction direction, std::size_t count) const {
    if (limits_.messages == 0) return {};
    const double share = direction == Direction::receive ? receive_share : 1;
    return Need{Name{space.value, queue, direction}, limits_.messages * share,
                static_cast<double>(count)};
}

std::optional<RateLimit::Need> RateLimit::control(broker::Namespace space) const {
    if (limits_.control == 0) return {};
    return Need{Name{space.value, "", Direction::control}, static_cast<double>(limits_.control), 1};
}

std::optional<RateLimit::Need> RateLimit::need_of(const Call& call) const {
    if (const auto* query = std::get_if<broker::Query>(&call.what)) return control(query->space);
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (command == nullptr) return control({});
    const auto traits = broker::traits_of(command->action);
    const auto space = command->space;
    const auto bodies = traits.payload.bodies ? traits.payload.bodies->size() : 0;
    switch (traits.cost) {
        case broker::Cost::free:
            break;
        case broker::Cost::control:
            return control(space);
        case broker::Cost::send:
            return messages(space, traits.target, Direction::send, bodies);
        case broker::Cost::publish:
            return messages(broker::space_of(space, broker::Kind::topic), traits.target,
                            Direction::send, bodies);
        case broker::Cost::receive:
            return messages(space, traits.target, Direction::receive, 1);
    }
    return {};
}

std::optional<broker::Reason> RateLimit::take(const Call& call, Steady now) {
    const auto need = need_of(call);
    if (!need || take(*need, now, false)) return {};
    const bool control = std::get<Direction>(need->name) == Direction::control;
    return control ? broker::Reason::too_frequent : broker::Reason::throttled;
}

void RateLimit::take_more(const Call& call, const broker::Reply& reply, Steady now) {
    const auto* received = std::get_if<broker::Received>(&reply);
    const auto* sent = std::get_if<broker::Sent>(&reply);
    const std::uint64_t more = received ? received->deliveries.size() - 1
                               : sent && sent->copies > sent->count ? sent->copies - sent->count
                                                                    : 0;
    if (limits_.messages == 0 || more == 0) return;
    auto need = need_of(call);
    if (!need) return;
    need->count = static_cast<double>(more);
    (void)take(*need, now, true);
}

bool RateLimit::take(const Need& need, Steady now, bool even_in_debt) {
    const std::lock_guard lock(mutex_);
    if (buckets_.size() >= buckets_max) forget_full(now);
    const auto [at, fresh] = buckets_.try_emplace(need.name, Bucket{need.rate, now});
    auto& bucket = at->second;
    const std::chrono::duration<double> passed = now - bucket.filled;
    bucket.left = std::min(need.rate, bucket.left + need.rate * passed.count());
    bucket.filled = now;
    if (bucket.left < 1 && !even_in_debt) return false;
    bucket.left -= need.count;
    return true;
}

/// Drops buckets that were not used for two seconds. Any debt that they still have is forgiven.
void RateLimit::forget_full(Steady now) {
    std::erase_if(buckets_, [now](const auto& entry) {
        return now - entry.second.filled > std::chrono::seconds{2};
    });
}

}  // namespace cmq::cluster
