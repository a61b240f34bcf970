#include "node/monitor/namespace_metrics.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace cmq::node {

NamespaceMetrics::NamespaceMetrics(metrics::Registry& registry) {
    registry.gauge("cmq_namespace_usage",
                   "Usage of each namespace, by resource; of a rate, in the last whole second",
                   [this] { return copy_of(usage_); });
    registry.gauge("cmq_namespace_quota", "Quotas that are set, with the labels of the usage",
                   [this] { return copy_of(quotas_); });
    registry.counted("cmq_namespace_throttled_total",
                     "Requests that a namespace's rate refused while this node was the leader",
                     [this] { return copy_of(throttled_); });
}

NamespaceMetrics::Samples NamespaceMetrics::copy_of(const Samples& samples) const {
    const std::lock_guard lock(mutex_);
    return samples;
}

void NamespaceMetrics::set(std::vector<broker::NamespaceView> namespaces,
                           const std::vector<cluster::RateUsage>& rates) {
    if (namespaces.size() > most) {
        std::ranges::stable_sort(namespaces, std::greater<>(), [](const auto& view) {
            return std::pair(view.quotas != broker::Quotas{}, view.usage.stored_bytes);
        });
        namespaces.resize(most);
    }
    std::map<std::pair<broker::Namespace, bool>, cluster::RateUsage> by_space;
    for (const auto& rate : rates) by_space[{rate.space, rate.is_control}] = rate;
    Samples usage, quotas, throttled;
    for (const auto& view : namespaces) {
        const auto labels = [&view](std::string_view resource) {
            return metrics::Labels{{"namespace", std::to_string(view.number.value)},
                                   {"name", view.name},
                                   {"resource", std::string(resource)}};
        };
        const auto add = [&](std::string_view resource, std::uint64_t used,
                             std::optional<std::int64_t> quota) {
            usage.push_back({labels(resource), static_cast<double>(used)});
            if (quota) quotas.push_back({labels(resource), static_cast<double>(*quota)});
        };
        const auto add_rate = [&](const char* resource, bool is_control,
                                  std::optional<std::int64_t> quota) {
            if (!quota) return;  // Then nobody counts.
            const auto& counted = by_space[{view.number, is_control}];
            add(resource, counted.last_second, quota);
            throttled.push_back({labels(resource), static_cast<double>(counted.throttled)});
        };
        for (const auto& row : broker::quota_rows)
            if (row.used != nullptr)
                add(row.resource, view.usage.*row.used, view.quotas.*row.limit);
        add_rate("messages_per_second", false, view.quotas.messages_per_second);
        add_rate("control_per_second", true, view.quotas.control_per_second);
    }
    const std::lock_guard lock(mutex_);
    usage_.swap(usage);
    quotas_.swap(quotas);
    throttled_.swap(throttled);
}

}  // namespace cmq::node
