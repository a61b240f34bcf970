// node/monitor/examination.h: diagnoses the cluster on request. It gathers facts from all nodes and
// shards, applies the rules of diagnosis/diagnosis.h, and lists the nodes and shards that time out.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "api/diagnosis.h"
#include "base/clock.h"
#include "cluster/route/router.h"
#include "metrics/registry.h"
#include "net/loops.h"

namespace cmq::node {

struct ExaminationPorts {
    const Clock* clock = nullptr;
    cluster::Router* router = nullptr;
    net::Loops* loops = nullptr;
    cluster::SharedDirectory directory{};  // the node registry; null: there is only one shard
    std::function<void(const engine::Continuation&)> survey{};  // fetches the cluster's status
};

/// Diagnoses the cluster, and calls `done` once, on an event loop, with the Diagnosis.
void examine(const ExaminationPorts& ports, const broker::Diagnose& asked,
             const engine::Continuation& done);

/// Provides the metric cmq_findings. A scrape must not wait for other nodes, so it shows the last
/// diagnosis and starts the next. Thread-safe.
class FindingMetrics {
public:
    explicit FindingMetrics(metrics::Registry& registry);
    /// Returns true if a new diagnosis is due; the caller then runs one and passes it to `set`.
    bool begin(Steady now);
    void set(const broker::Diagnosis& result);
    void hide();  // withdraws the metric until the next `begin`; only one node should export it

private:
    std::vector<metrics::Registry::Sample> samples();

    std::mutex mutex_;
    std::optional<broker::Diagnosis> shown_{};
    Steady next_{};
};

}  // namespace cmq::node
