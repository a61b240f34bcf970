#include "cluster/route/rate_limit.h"

#include <algorithm>

#include "api/quotas.h"

namespace cmq::cluster {
namespace {

constexpr std::size_t buckets_max = 100'000;  // beyond it, unused ones are dropped
constexpr double receive_share = 1.1;         // of the limit for sends
constexpr double reserve_rate = 10;           // see Direction::reserve

bool has_cost(const Call& call, broker::QueryCost cost) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query && broker::traits_of(query->question).cost == cost;
}

/// The router lets a revocation pass by itself, unless it is a repeat or the key is very new.
bool has_reserve(const Call& call) {
    if (!call.client) return false;
    if (const auto* command = std::get_if<broker::Command>(&call.what)) {
        const auto* set = std::get_if<broker::SetKey>(&command->action);
        return set ? !set->enabled.value_or(true) : holds<broker::DeleteKey>(command->action);
    }
    return call.client->rights.role != broker::Role::none &&
           has_cost(call, broker::QueryCost::reserve);
}

/// Returns who pays for a control request about `space`: an operator does not use a team's rate.
broker::Namespace payer_of(const Call& call, broker::Namespace space) {
    const bool is_known = call.client && call.client->space != broker::Namespace{};
    return is_known ? call.client->space : broker::space_of(space, broker::Kind::queue);
}

}  // namespace

/// Threads read the clock before they get the lock, so `now` may be earlier than `filled`.
void RateLimit::Bucket::fill(double rate, Steady now) {
    now = std::max(now, filled);
    const std::chrono::duration<double> passed = now - filled;
    left = std::min(rate, left + rate * passed.count());
    filled = now;
}

void RateLimit::Account::advance(Steady now) {
    const auto present = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch());
    if (present <= second) return;
    last_second = present == second + std::chrono::seconds{1} ? this_second : 0;
    this_second = 0;
    second = present;
}

std::optional<RateLimit::Need> RateLimit::need_of(const Call& call) {
    if (std::holds_alternative<broker::QueryTrack>(call.what)) return {};  // its API has paid
    if (const auto* query = std::get_if<broker::Query>(&call.what)) {
        if (query->is_follow_up || has_cost(call, broker::QueryCost::free)) return {};
        return Need{payer_of(call, query->space), {}};
    }
    if (const auto* test = std::get_if<broker::TestSubscription>(&call.what))
        return Need{payer_of(call, broker::Namespace{test->space}), {}};
    const auto* command = std::get_if<broker::Command>(&call.what);
    // Operators have a bucket for requests about the cluster. A node may be asking for any team.
    if (command == nullptr) return call.client ? std::optional(Need{{}, {}}) : std::nullopt;
    const auto traits = broker::traits_of(command->action);
    const auto space = command->space;
    const auto bodies = traits.payload.bodies ? traits.payload.bodies->size() : 0;
    switch (traits.cost) {
        case broker::Cost::free:
            break;
        case broker::Cost::control:
            // A rate must not keep an operator from lifting it.
            if (std::holds_alternative<broker::SetNamespace>(command->action)) break;
            return Need{payer_of(call, space), {}};
        case broker::Cost::send:
            return Need{space, traits.target, Direction::send, bodies};
        case broker::Cost::publish:
            return Need{broker::space_of(space, broker::Kind::topic), traits.target,
                        Direction::send, bodies};
        case broker::Cost::receive:
            return Need{space, traits.target, Direction::receive};
    }
    return {};
}

double RateLimit::limit_for(Direction direction) const {
    if (direction == Direction::control) return limits_.control;
    return limits_.messages * (direction == Direction::receive ? receive_share : 1);
}

std::optional<broker::Refusal> RateLimit::take(const Call& call, Steady now,
                                               const broker::Quotas& quotas) {
    if (limits_.messages == 0 && limits_.control == 0 && !quotas.messages_per_second &&
        !quotas.control_per_second)
        return {};
    const auto need = need_of(call);
    if (!need || take_reserve(call, now)) return {};
    const bool is_exempt = has_cost(call, broker::QueryCost::lookup);
    return take(*need, is_exempt ? broker::Quotas{} : quotas, now, false);
}

bool RateLimit::take_reserve(const Call& call, Steady now) {
    if (!has_reserve(call)) return false;
    const std::lock_guard lock(mutex_);
    auto& bucket = bucket_for({{}, call.client->id, Direction::reserve}, reserve_rate, now);
    if (bucket.left < 1) return false;
    bucket.left -= 1;
    return true;
}

bool RateLimit::take_run(broker::Namespace space, Steady now, const broker::Quotas& quotas) {
    if (!quotas.messages_per_second) return true;
    const auto rate = static_cast<double>(*quotas.messages_per_second);
    const std::lock_guard lock(mutex_);
    auto& account = account_for({space, {}, Direction::send}, rate, now);
    if (account.bucket.left + rate < 1) return false;
    account.bucket.left -= 1;
    ++account.this_second;
    return true;
}

void RateLimit::take_more(const Call& call, const broker::Reply& reply, Steady now,
                          const broker::Quotas& quotas) {
    const auto* received = std::get_if<broker::Received>(&reply);
    const auto* sent = std::get_if<broker::Sent>(&reply);
    const std::uint64_t more = received ? received->deliveries.size() - 1
                               : sent && sent->copies > sent->count ? sent->copies - sent->count
                                                                    : 0;
    auto need = more == 0 ? std::nullopt : need_of(call);
    if (!need) return;
    need->count = more;
    (void)take(*need, quotas, now, true);
}

void RateLimit::refund(const Call& call, const broker::Quotas& quotas) {
    const auto need = need_of(call);
    if (!need) return;
    const bool is_control = need->direction == Direction::control;
    const auto quota = is_control ? quotas.control_per_second : quotas.messages_per_second;
    const auto count = static_cast<double>(need->count);
    const std::lock_guard lock(mutex_);
    const auto bucket = buckets_.find(Name{need->space.value, need->queue, need->direction});
    if (bucket != buckets_.end()) bucket->second.left += count;
    const auto account =
        accounts_.find({broker::space_of(need->space, broker::Kind::queue), need->direction});
    if (account == accounts_.end() || !quota || has_cost(call, broker::QueryCost::lookup)) return;
    account->second.bucket.left += count;
    account->second.this_second -= std::min(account->second.this_second, need->count);
}

std::optional<broker::Refusal> RateLimit::take(const Need& need, const broker::Quotas& quotas,
                                               Steady now, bool even_in_debt) {
    const bool is_control = need.direction == Direction::control;
    const auto limit = limit_for(need.direction);
    auto quota = is_control ? quotas.control_per_second : quotas.messages_per_second;
    if (need.direction == Direction::receive) quota.reset();
    if (limit == 0 && !quota) return {};
    const auto reason = is_control ? broker::Reason::too_frequent : broker::Reason::throttled;
    const std::lock_guard lock(mutex_);
    auto* account = quota ? &account_for(need, static_cast<double>(*quota), now) : nullptr;
    if (account && account->bucket.left < 1 && !even_in_debt) {
        ++account->throttled;
        return broker::Refusal{reason, std::string(broker::quota_field)};
    }
    auto* bucket = limit > 0 ? &bucket_for(need, limit, now) : nullptr;
    if (bucket && bucket->left < 1 && !even_in_debt) return broker::Refusal{reason, {}};
    if (bucket) bucket->left -= static_cast<double>(need.count);
    if (account) {
        account->bucket.left -= static_cast<double>(need.count);
        account->this_second += need.count;
    }
    return {};
}

RateLimit::Bucket& RateLimit::bucket_for(const Need& need, double rate, Steady now) {
    if (buckets_.size() >= buckets_max) forget_full(now);
    const Name name{need.space.value, need.queue, need.direction};
    auto& bucket = buckets_.try_emplace(name, Bucket{rate, now}).first->second;
    bucket.fill(rate, now);
    return bucket;
}

RateLimit::Account& RateLimit::account_for(const Need& need, double rate, Steady now) {
    const std::pair name{broker::space_of(need.space, broker::Kind::queue), need.direction};
    auto& account = accounts_.try_emplace(name, Account{{rate, now}}).first->second;
    account.bucket.fill(rate, now);
    account.advance(now);
    return account;
}

std::vector<RateUsage> RateLimit::usage(Steady now) {
    const std::lock_guard lock(mutex_);
    std::vector<RateUsage> all;
    all.reserve(accounts_.size());
    for (auto& [name, account] : accounts_) {
        account.advance(now);
        all.push_back({name.first, name.second == Direction::control, account.last_second,
                       account.throttled});
    }
    return all;
}

/// Drops buckets that were not used for two seconds. Any debt that they still have is forgiven.
void RateLimit::forget_full(Steady now) {
    std::erase_if(buckets_, [now](const auto& entry) {
        return now - entry.second.filled > std::chrono::seconds{2};
    });
}

}  // namespace cmq::cluster
