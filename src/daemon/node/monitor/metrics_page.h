// node/monitor/metrics_page.h: what /metrics shows of the engine, the log and the process.
#pragma once

#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "engine/engine.h"
#include "metrics/registry.h"
#include "net/serve/server.h"
#include "node/monitor/examination.h"
#include "node/monitor/namespace_metrics.h"

namespace cmq::node {

class Neighbours;

/// Metrics of single queues, for the `most` queues with the most messages or drops. Any thread.
class BusyQueues {
public:
    static constexpr std::size_t most = 100;

    BusyQueues(metrics::Registry& registry, const Clock& clock);
    void set(const broker::State::Overview& overview);

private:
    using Sample = metrics::Registry::Sample;
    std::vector<Sample> messages() const;
    std::vector<Sample> drops() const;
    std::vector<Sample> drops_by_queue() const;
    std::vector<Sample> ages() const;

    const Clock& clock_;
    mutable std::mutex mutex_;
    std::vector<broker::State::BusyQueue> queues_;
    std::vector<broker::QueueLedger> ledgers_;
    broker::Ledger dropped_;
};

/// The shard of this node, and on the first shard's leader the figures of all shards. Any thread.
class ShardMetrics {
public:
    explicit ShardMetrics(metrics::Registry& registry);
    /// `view` has no shards unless this node leads the first.
    void set(ShardId own, broker::ClusterView view);

private:
    using Read = double (*)(const broker::ShardSummary&, const broker::ScaleSettings&);
    void add(metrics::Registry& registry, std::string name, std::string help, Read read);

    mutable std::mutex mutex_;
    ShardId own_ = broker::first_shard;
    broker::ClusterView view_{};
};

/// The metrics that come from broker::State::overview, and from that of the cluster.
struct OverviewMetrics {
    BusyQueues queues;
    NamespaceMetrics namespaces;
    ShardMetrics shards;
    FindingMetrics findings;
    bool lacks_files = false;  // as in NodeHealth
};

/// These register metrics that are kept elsewhere. `engine` must outlive the last scrape of
/// `registry`.
void show_engine(metrics::Registry& registry, const engine::Engine& engine);
void show_listener(metrics::Registry& registry, const net::Server& server, std::string name);
/// What each certificate is for, and when it expires.
using CertificateEnds = std::vector<std::pair<std::string, Stamp>>;
void show_certificates(metrics::Registry& registry, const Clock& clock,
                       std::function<CertificateEnds()> read);
void show_cluster(metrics::Registry& registry, const std::string& id, Neighbours* neighbours);
/// started  when this process began, which tells one run of a node from the next
/// version  of the program
void show_process(metrics::Registry& registry, Stamp started, const std::string& version);
/// `lacking`  connections that each listener cannot take: the limit of open files is too low.
void show_lacking_connections(metrics::Registry& registry, std::uint64_t lacking);

}  // namespace cmq::node
