// node/monitor/namespace_metrics.h: what /metrics shows of each namespace's usage and quotas.
#pragma once

#include <cstddef>
#include <mutex>
#include <vector>

#include "api/tenants.h"
#include "cluster/route/rate_limit.h"
#include "metrics/registry.h"

namespace cmq::node {

/// Exports the usage and quotas of each namespace as metrics. Thread-safe.
class NamespaceMetrics {
public:
    /// The most namespaces in the metrics. Those with quotas come first, then the largest ones.
    static constexpr std::size_t most = 1'000;

    explicit NamespaceMetrics(metrics::Registry& registry);
    void set(std::vector<broker::NamespaceView> namespaces,
             const std::vector<cluster::RateUsage>& rates);

private:
    using Samples = std::vector<metrics::Registry::Sample>;
    Samples copy_of(const Samples& samples) const;

    mutable std::mutex mutex_;
    Samples usage_, quotas_, throttled_;
};

}  // namespace cmq::node
