// node/examination.h: answers Diagnose. It gathers facts from all nodes and shards, applies the
// rules of diagnosis/diagnosis.h, and names whatever did not answer in time.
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
    cluster::SharedDirectory directory{};                       // null: there is one shard
    std::function<void(const engine::Continuation&)> survey{};  // answers SurveyCluster
};

/// Calls `done` once, on a loop, with a Diagnosis.
void examine(const ExaminationPorts& ports, const broker::Diagnose& asked,
             const engine::Continuation& done);

/// The metric cmq_findings. A scrape must not wait for other nodes, so it shows the last diagnosis
/// and starts the next. Any thread.
class FindingMetrics {
public:
    explicit FindingMetrics(metrics::Registry& registry);
    /// Returns true if the caller is to make a diagnosis, and pass it to `set`.
    bool begin(Steady now);
    void set(const broker::Diagnosis& result);
    void hide();  // until the next `begin`: another node has the metric

private:
    std::vector<metrics::Registry::Sample> samples();

    std::mutex mutex_;
    std::optional<broker::Diagnosis> shown_{};
    Steady next_{};
};

}  // namespace cmq::node
