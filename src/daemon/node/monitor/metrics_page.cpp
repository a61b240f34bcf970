#include "node/monitor/metrics_page.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <map>

#include "base/log_output.h"
#include "node/peers/neighbours.h"
#include "store/files.h"

namespace cmq::node {
namespace {

using metrics::Labels;
using metrics::Registry;
using Samples = std::vector<Registry::Sample>;

double seconds(const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

template <class T>
Samples one(T value) {
    return {{Labels{}, static_cast<double>(value)}};
}

void show_group(Registry& registry, const engine::Engine& engine) {
    const auto group = [&engine](auto read) {
        return [&engine, read] { return one(read(engine.figures().group)); };
    };
    using Figures = engine::GroupFigures;
    registry.counted("cmq_commands_total", "Commands applied",
                     group([](const Figures& g) { return g.commands; }));
    registry.counted("cmq_cold_reads_total", "Log entries read from disk to get a message body",
                     group([](const Figures& g) { return g.cold_reads; }));
    registry.counted("cmq_flushes_total", "State checkpoints written",
                     group([](const Figures& g) { return g.flushes; }));
    registry.gauge("cmq_parked_polls", "Long polls waiting for a message",
                   group([](const Figures& g) { return g.parked; }));
    registry.gauge("cmq_applied_index", "Index of the last applied log entry",
                   group([](const Figures& g) { return g.applied; }));
    registry.gauge("cmq_durable_applied_index",
                   "Index of the last log entry in the state checkpoint",
                   group([](const Figures& g) { return g.durable_applied; }));
    registry.gauge("cmq_cache_bytes", "Bytes of log entries cached in memory",
                   group([](const Figures& g) { return g.cache_bytes; }));
    registry.gauge("cmq_leader", "1 if this node is the leader",
                   group([](const Figures& g) { return g.leads ? 1 : 0; }));
    registry.gauge("cmq_copies_in_sync", "In-sync replicas; 0 unless this node is the leader",
                   group([](const Figures& g) { return g.copies_in_sync; }));
    registry.gauge("cmq_replicas_differing",
                   "Replicas whose state differs from the others; 0 unless this node is the leader",
                   group([](const Figures& g) { return g.replicas_differing; }));
    registry.counted("cmq_digest_comparisons_total",
                     "Comparisons of replica state digests that this node made as the leader",
                     group([](const Figures& g) { return g.digest_comparisons; }));
    registry.gauge("cmq_term", "Current Raft term; increases with each election",
                   group([](const Figures& g) { return g.term; }));
    registry.gauge("cmq_clock_error_seconds",
                   "Offset of the leader's clock from the cluster's; negative if it is behind",
                   group([](const Figures& g) {
                       return std::chrono::duration<double>(g.clock_error).count();
                   }));
    registry.gauge("cmq_lacks_bodies", "1 while message bodies are being fetched from other nodes",
                   group([](const Figures& g) { return g.bodies_lack.value > 0 ? 1 : 0; }));
    registry.counted("cmq_snapshots_sent_total", "Snapshots sent to lagging nodes",
                     group([](const Figures& g) { return g.snapshots_sent; }));
    registry.counted("cmq_bodies_fetched_total", "Log entries fetched from other nodes",
                     group([](const Figures& g) { return g.bodies_fetched; }));
    registry.counted("cmq_bodies_repaired_total",
                     "Log entries fetched from other nodes to replace damaged ones",
                     group([](const Figures& g) { return g.bodies_repaired; }));
    registry.counted("cmq_messages_set_aside_total",
                     "Receives of a message whose body is damaged on every replica",
                     group([](const Figures& g) { return g.messages_set_aside; }));
    registry.gauge("cmq_disk_low", "1 while sends are refused for lack of disk space",
                   group([](const Figures& g) { return g.disk_low ? 1 : 0; }));
    registry.gauge("cmq_log_waits", "1 while log writes are blocked for lack of disk space",
                   group([](const Figures& g) { return g.log_waits ? 1 : 0; }));
}

void show_followers(Registry& registry, const engine::Engine& engine) {
    registry.gauge(
        "cmq_follower_ack_seconds",
        "Median time that a follower takes to acknowledge; only on its leader", [&engine] {
            Samples samples;
            const auto followers = engine.figures().group.followers;
            if (!followers) return samples;
            for (const auto& follower : *followers)
                samples.push_back({{{"follower", std::to_string(broker::number_of(follower.node))}},
                                   static_cast<double>(follower.ack_us) / 1e6});
            return samples;
        });
}

void show_state(Registry& registry, const engine::Engine& engine) {
    const auto state = [&engine](auto read) {
        return [&engine, read] { return one(read(engine.figures().group.state)); };
    };
    using State = broker::State::Counts;
    registry.gauge("cmq_queues", "Queues", state([](const State& s) { return s.queues; }));
    registry.gauge("cmq_messages", "Messages in all queues, by phase", [&engine] {
        const auto now = engine.figures().group.state;
        const auto sample = [](const char* phase, std::uint64_t count) {
            return Registry::Sample{{{"phase", phase}}, static_cast<double>(count)};
        };
        return Samples{sample("ready", now.ready), sample("in_flight", now.in_flight),
                       sample("delayed", now.delayed), sample("deleted", now.rewindable)};
    });
    registry.gauge("cmq_queues_left_out", "Queues omitted from the per-queue metrics", [&engine] {
        const auto queues = engine.figures().group.state.queues;
        return one(queues - std::min<std::uint64_t>(queues, BusyQueues::most));
    });
    registry.gauge("cmq_clock_stopped", "1 while the clock is frozen by cmq clock freeze",
                   state([](const State& s) { return s.is_still ? 1 : 0; }));
    registry.gauge("cmq_schedules", "Schedules of recurring messages",
                   state([](const State& s) { return s.schedules; }));
    registry.counted("cmq_dead_letters_total", "Messages moved to a dead-letter queue",
                     state([](const State& s) { return s.dead_letters; }));
    registry.gauge("cmq_blocks_in_memory", "Blocks of 64 messages held in memory",
                   state([](const State& s) { return s.blocks_in_memory; }));
    registry.gauge("cmq_held_in_memory", "Messages tracked individually in memory",
                   state([](const State& s) { return s.held_in_memory; }));
}

}  // namespace

BusyQueues::BusyQueues(Registry& registry, const Clock& clock) : clock_(clock) {
    registry.gauge("cmq_queue_messages", "Messages in each of the largest queues, by phase",
                   [this] { return messages(); });
    registry.gauge("cmq_queue_oldest_seconds",
                   "Age of the oldest message in each of the largest queues; 0 if it is empty",
                   [this] { return ages(); });
    registry.counted("cmq_messages_dropped_total", "Messages that the broker dropped, by reason",
                     [this] { return drops(); });
    registry.counted(
        "cmq_queue_dropped_total",
        "Dropped messages of the queues and subscriptions that dropped most, by reason",
        [this] { return drops_by_queue(); });
    registry.gauge("cmq_oldest_message_seconds",
                   "Age of the oldest message in any of the largest queues", [this] {
                       double oldest = 0;
                       for (const auto& [labels, age] : ages()) oldest = std::max(oldest, age);
                       return one(oldest);
                   });
}

void BusyQueues::set(const broker::State::Overview& overview) {
    const std::lock_guard lock(mutex_);
    queues_ = overview.queues;
    ledgers_ = overview.ledgers;
    dropped_ = overview.dropped;
}

/// Includes zeros, or Prometheus would not see the first drop as an increase.
Samples BusyQueues::drops() const {
    const std::lock_guard lock(mutex_);
    Samples samples;
    for (std::size_t at = 0; at < broker::ending_count; ++at)
        if (const auto ending = static_cast<broker::Ending>(at); is_drop(ending))
            samples.push_back({{{"reason", std::string(broker::to_string(ending))}},
                               static_cast<double>(dropped_.ended.at(at))});
    return samples;
}

Samples BusyQueues::drops_by_queue() const {
    const std::lock_guard lock(mutex_);
    std::map<Labels, double> sums;  // Undecided transactions have the name of their queue.
    for (const auto& each : ledgers_) {
        const auto space = std::to_string(space_of(each.space, broker::Kind::queue).value);
        for (const auto& [reason, count] : each.ledger.drops())
            sums[{{"namespace", space}, {"queue", each.queue}, {"reason", reason}}] +=
                static_cast<double>(count);
    }
    Samples samples;
    for (const auto& [labels, sum] : sums) samples.push_back({labels, sum});
    return samples;
}

Samples BusyQueues::messages() const {
    const std::lock_guard lock(mutex_);
    Samples samples;
    for (const auto& [space, queue] : queues_) {
        const auto add = [&](const char* phase, std::uint64_t count) {
            samples.push_back({{{"namespace", std::to_string(space.value)},
                                {"queue", queue.name},
                                {"phase", phase}},
                               static_cast<double>(count)});
        };
        add("ready", queue.ready);
        add("in_flight", queue.in_flight);
        add("delayed", queue.delayed);
    }
    return samples;
}

Samples BusyQueues::ages() const {
    const std::lock_guard lock(mutex_);
    Samples samples;
    for (const auto& [space, queue] : queues_) {
        const bool is_empty = queue.ready + queue.in_flight + queue.delayed == 0;
        const auto age = std::max(clock_.wall() - queue.oldest, Stamp::duration{0});
        samples.push_back({{{"namespace", std::to_string(space.value)}, {"queue", queue.name}},
                           is_empty ? 0 : std::chrono::duration<double>(age).count()});
    }
    return samples;
}

ShardMetrics::ShardMetrics(Registry& registry) {
    using Shard = const broker::ShardSummary&;
    using Settings = const broker::ScaleSettings&;
    registry.gauge("cmq_shard", "The shard of this node; 0 for a spare", [this] {
        const std::lock_guard lock(mutex_);
        return one(own_.value);
    });
    registry.gauge("cmq_spares", "Spare nodes that are up; only on the leader of shard 1", [this] {
        const std::lock_guard lock(mutex_);
        if (view_.shards.empty()) return Samples{};
        return one(std::ranges::count_if(view_.nodes, [](const broker::NodeView& node) {
            return node.duty == broker::Duty::spare && node.state == broker::NodeState::up;
        }));
    });
    add(registry, "cmq_shard_serving", "1 if the shard has a leader and is not recovering",
        [](Shard shard, Settings) {
            return shard.leader != NodeId{} && !shard.is_recovering ? 1.0 : 0.0;
        });
    add(registry, "cmq_shard_replicas_missing", "In-sync replicas that the shard lacks",
        [](Shard shard, Settings settings) {
            const auto in_sync = static_cast<std::int64_t>(shard.copies_in_sync);
            return static_cast<double>(std::max<std::int64_t>(settings.replicas - in_sync, 0));
        });
    add(registry, "cmq_shard_stored_bytes", "Bytes of the messages in the shard",
        [](Shard shard, Settings) { return static_cast<double>(shard.stored_bytes); });
    add(registry, "cmq_shard_disk_ratio", "Used part of the disk of the shard's fullest replica",
        [](Shard shard, Settings) { return shard.disk_percent / 100.0; });
    add(registry, "cmq_shard_busy_ratio", "Part of its time for which the shard's leader is busy",
        [](Shard shard, Settings) { return shard.busy_percent / 100.0; });
    add(registry, "cmq_shard_splitting", "1 from the freeze of a split until the shard is trimmed",
        [](Shard shard, Settings) {
            using enum broker::SplitStage;
            return shard.split == frozen || shard.split == finished ? 1.0 : 0.0;
        });
    add(registry, "cmq_outbox_messages", "Messages that wait to be delivered to other shards",
        [](Shard shard, Settings) { return static_cast<double>(shard.outbox_messages); });
}

void ShardMetrics::add(Registry& registry, std::string name, std::string help, Read read) {
    registry.gauge(std::move(name), std::move(help), [this, read] {
        const std::lock_guard lock(mutex_);
        Samples samples;
        for (const auto& shard : view_.shards)
            if (shard.stage == broker::ShardStage::live)
                samples.push_back(
                    {{{"shard", std::to_string(shard.id.value)}}, read(shard, view_.settings)});
        return samples;
    });
}

void ShardMetrics::set(ShardId own, broker::ClusterView view) {
    const std::lock_guard lock(mutex_);
    own_ = own;
    view_ = std::move(view);
}

void show_engine(Registry& registry, const engine::Engine& engine) {
    show_group(registry, engine);
    show_followers(registry, engine);
    show_state(registry, engine);
    registry.counted("cmq_log_commits_total", "Commits written to the log",
                     [&engine] { return one(engine.figures().log.commits); });
    registry.counted("cmq_log_fsyncs_total", "Calls of fsync on the log",
                     [&engine] { return one(engine.figures().log.fsyncs); });
    registry.counted("cmq_log_bytes_written_total", "Bytes written to the log",
                     [&engine] { return one(engine.figures().log.bytes_written); });
    registry.gauge("cmq_disk_free_bytes", "Free space on the data directory's file system",
                   [&engine] { return one(engine.figures().free_bytes); });
    registry.gauge("cmq_disk_reserve_bytes", "Free space below which sends are refused",
                   [&engine] { return one(engine.figures().reserve_bytes); });
}

void show_listener(Registry& registry, const net::Server& server, std::string name) {
    registry.gauge("cmq_" + name + "_connections", "Open connections",
                   [&server] { return one(server.counts().connections); });
    registry.counted("cmq_" + name + "_bytes_in_total", "Bytes received",
                     [&server] { return one(server.counts().bytes_in); });
    registry.counted("cmq_" + name + "_bytes_out_total", "Bytes sent",
                     [&server] { return one(server.counts().bytes_out); });
    registry.counted("cmq_" + name + "_refused_total", "Requests that could not be parsed",
                     [&server] { return one(server.counts().refused); });
    registry.counted("cmq_" + name + "_delayed_total",
                     "Answers to requests without a valid key that were delayed",
                     [&server] { return one(server.counts().delayed); });
}

void show_certificates(Registry& registry, const Clock& clock,
                       std::function<CertificateEnds()> read) {
    registry.gauge(
        "cmq_certificate_expires_seconds",
        "Time until a certificate expires: the listener's chain, the node's (for peers) or the "
        "CA's",
        [&clock, read = std::move(read)] {
            Samples samples;
            for (const auto& [name, end] : read())
                samples.push_back({{{"certificate", name}},
                                   std::chrono::duration<double>(end - clock.wall()).count()});
            return samples;
        });
}

void show_lacking_connections(Registry& registry, std::uint64_t lacking) {
    registry.gauge("cmq_connections_lacking",
                   "Connections by which the open file limit reduces each listener's capacity",
                   [lacking] { return one(lacking); });
}

void show_cluster(Registry& registry, const std::string& id, Neighbours* neighbours) {
    registry.gauge("cmq_nodes", "Nodes of the cluster, including spares and those that are down",
                   [neighbours] {
                       if (!neighbours) return one(1);
                       const auto stays = [](const auto& row) {
                           return !broker::is_backup_node(row);
                       };
                       return one(std::ranges::count_if(neighbours->nodes(), stays));
                   });
    registry.gauge(
        "cmq_link_seconds", "How long this node's link to another node has been up or down",
        [neighbours] {
            Samples samples;
            if (!neighbours) return samples;
            for (const auto& link : neighbours->peer_links())
                samples.push_back({{{"from", std::to_string(broker::number_of(link.from))},
                                    {"to", std::to_string(broker::number_of(link.to))},
                                    {"state", link.is_up ? "up" : "down"}},
                                   static_cast<double>(link.age.count())});
            return samples;
        });
    registry.gauge("cmq_cluster_info", "Always 1; the label is the id of this node's cluster",
                   [id] {
                       return Samples{{{{"cluster", id}}, 1}};
                   });
}

void show_process(Registry& registry, Stamp started, const std::string& version) {
    registry.gauge("cmq_build_info", "Always 1; the label is the program's version", [version] {
        return Samples{{{{"version", version}}, 1}};
    });
    registry.gauge(
        "process_start_time_seconds", "Start time of the process, in Unix seconds", [started] {
            return one(std::chrono::duration<double>(started.time_since_epoch()).count());
        });
    registry.counted("cmq_stderr_lines_dropped_total",
                     "Log lines dropped because standard error was not read",
                     [] { return one(log::dropped_lines()); });
    registry.counted("process_cpu_seconds_total", "User and system CPU time of the process", [] {
        rusage usage{};
        getrusage(RUSAGE_SELF, &usage);
        return one(seconds(usage.ru_utime) + seconds(usage.ru_stime));
    });
    registry.gauge("process_max_resident_memory_bytes", "Peak resident memory of the process", [] {
        rusage usage{};
        getrusage(RUSAGE_SELF, &usage);
        return one(usage.ru_maxrss * 1'024);
    });
}

}  // namespace cmq::node
