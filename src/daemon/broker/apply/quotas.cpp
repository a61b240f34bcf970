#include "broker/apply/quotas.h"

namespace cmq::broker {
namespace {

std::uint64_t count_of_kind(const Core& core, Namespace space, Kind kind) {
    const auto found = core.queues_of.find(space_of(space, kind));
    return found == core.queues_of.end() ? 0 : static_cast<std::uint64_t>(found->second.count);
}

std::uint64_t sum_for_namespace(const auto& sums, Namespace space) {
    const auto found = sums.find(space_of(space, Kind::queue).value);
    return found == sums.end() ? 0 : found->second;
}

bool quota_allows(const Core& core, Namespace space, std::optional<std::int64_t> Quotas::*limit,
                  std::uint64_t Usage::*used, std::uint64_t more) {
    const auto& most = core.tenants.quotas_of(space).*limit;
    return !most || charged_usage(core, space_of(space, Kind::queue)).*used + more <=
                        static_cast<std::uint64_t>(*most);
}

}  // namespace

Usage usage_of(const Core& core, Namespace space) {
    const auto& store = core.store;
    return {count_of_kind(core, space, Kind::queue),
            count_of_kind(core, space, Kind::topic),
            static_cast<std::uint64_t>(core.tenants.count_keys(space)),
            sum_for_namespace(store.stored_bytes, space) -
                sum_for_namespace(store.foreign.bytes, space),
            count_of_kind(core, space, Kind::subscription),
            core.schedules.count_of(space),
            sum_for_namespace(store.totals.deferred, space) -
                sum_for_namespace(store.foreign.deferred, space)};
}

Usage charged_usage(const Core& core, Namespace space) {
    auto usage = usage_of(core, space);
    if (!core.tenants.quotas_of(space).is_cluster_wide()) return usage;
    for (const auto& [shard, item] : core.shards.usage_elsewhere.all())
        if (const auto found = item.value.find(space); found != item.value.end())
            usage = combined_usage(usage, found->second);
    return usage;
}

bool quota_allows_another(const Core& core, Namespace space) {
    switch (kind_of(space)) {
        case Kind::queue:
            return quota_allows(core, space, &Quotas::queues, &Usage::queues, 1);
        case Kind::topic:
            return quota_allows(core, space, &Quotas::topics, &Usage::topics, 1);
        case Kind::subscription:
            return quota_allows(core, space, &Quotas::subscriptions, &Usage::subscriptions, 1);
        case Kind::transaction:
            break;
    }
    return true;
}

bool quota_allows_schedule(const Core& core, Namespace space) {
    return quota_allows(core, space, &Quotas::schedules, &Usage::schedules, 1);
}

bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes) {
    return quota_allows(core, space, &Quotas::stored_bytes, &Usage::stored_bytes, bytes);
}

bool quota_allows_delayed(const Core& core, Namespace space, std::uint64_t messages) {
    return messages == 0 || quota_allows(core, space, &Quotas::delayed, &Usage::delayed, messages);
}

void follow_suspension(Core& core, Namespace space, const Quotas& next) {
    if (core.tenants.quotas_of(space).is_suspended() == next.is_suspended()) return;
    for (const auto& [id, subscription] : core.topics.all())
        if (space_of(core.waiting_for(*subscription).space, Kind::queue) == space)
            core.topics.announce(id);
}

}  // namespace cmq::broker
