// node/shards/sharding.h: runs the thread that coordinates this node with the other shards.
//
// The thread reacts to changes in the local shard, to RPCs from other nodes, and to timers. It
// saves each new copy of the directory (the registry of nodes, namespaces and keys) to disk, and
// passes it to the modules that check keys, admit peers and route requests. Until the setting
// `cluster.replicas` enables sharding, the thread sleeps and the node has no such copy.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/mailbox.h"
#include "cluster/route/router.h"
#include "cluster/shards/agent.h"
#include "engine/engine.h"
#include "node/keys/keys.h"
#include "node/shards/directory_file.h"
#include "store/files.h"

namespace cmq::node {

/// Runs the ShardAgent, which coordinates this node with the other shards, on its own thread.
/// Thread-safe. Stop it before the router and the engine.
class Sharding final : private cluster::Surroundings {
public:
    struct Options {
        NodeId self{};
        std::string cluster_id{};
        std::filesystem::path data{};
        /// The number of replicas per shard. If the cluster has no value yet, its leader uses this.
        std::int64_t replicas = 0;
        int timer_speedup = 1;
    };
    struct Ports {
        engine::Engine& engine;
        cluster::Router& router;
        cluster::Links& links;
        Keys& keys;
        std::function<void(const broker::DirectoryView&)> on_nodes;
        /// Called periodically with this node's shard (0 if none) and the cluster's status. The
        /// status is empty except on the leader of shard 1, to which all nodes report.
        std::function<void(ShardId, broker::ClusterView)> on_overview;
        /// Tells a node that has left its shard to restart under the given id; repeats each second.
        std::function<void(NodeId)> go_on_as;
    };

    /// Loads the cluster's registry of nodes, namespaces and keys from disk. A damaged file is
    /// ignored until the first shard's leader sends a new copy.
    Sharding(Options options, store::Files& files, const Clock& clock);
    ~Sharding() override;

    /// Attaches the node's other modules, and gives them the saved registry of nodes, namespaces
    /// and keys. Call it before serving requests.
    void connect(Ports ports);
    void start(broker::NodeEntry row);  // `row` is this node's entry in the node registry
    void stop();

    void know(engine::ShardNews news);  // reports the local shard's state; may precede `start`
    /// Serves another node's RPC about shards. Returns false if `request` is another kind of RPC.
    bool hear(NodeId from, std::string_view request, const cluster::Responder& reply);
    /// Serves a request to describe the cluster, or to add or remove a shard; false for any other.
    bool serve(const engine::ClusterRequest& request, const engine::Continuation& done);
    /// Builds the cluster status by asking every node, for when shard 1, which normally collects
    /// it, has no leader. This node must have a copy of the node registry.
    void survey(const engine::Continuation& done);
    /// Admits a node that restores a lost shard from a backup; see cluster::admit_restored.
    void restore(const cluster::RestoreShard& request,
                 const std::function<void(Result<broker::DirectoryCopy>)>& done);

    using Condition = std::function<bool(const cluster::LocalShard&, const broker::DirectoryCopy&)>;
    /// Waits until the condition `holds` is true, testing it on this object's thread. Calls `then`
    /// once: with true as soon as it holds, with false after `timeout` or when the node stops.
    void when(Condition holds, std::chrono::milliseconds timeout, std::function<void(bool)> then);

    cluster::SharedDirectory directory() const;  // the registry of nodes and keys; null if none

    struct Standing {
        bool is_spare = false;  // has a copy of the node registry, but replicates no shard
        /// True once this node has received its shard's state. For a node that replicates no shard,
        /// true once a majority of shard 1 (the metadata shard) has caught up with its leader.
        bool has_joined = false;
        bool misses_first = false;  // the metadata shard's leader has not answered recently
        bool reaches_leader = false;
    };
    Standing standing() const;

private:
    struct Waiter {
        Condition holds{};
        Steady deadline{};
        std::function<void(bool)> then{};
    };

    Steady now() const override { return clock_.steady(); }
    const broker::NodeEntry& self() const override { return self_; }
    const cluster::LocalShard& local() const override { return local_; }
    Steady::duration shortened(Steady::duration wait) const override {
        return wait / options_.timer_speedup;
    }
    void submit(engine::Request request, engine::Continuation done) override;
    void route(broker::Command command, std::shared_ptr<const void> owner,
               engine::Continuation done) override;
    void call(NodeId to, cluster::ShardCall request,
              std::function<void(Result<cluster::ShardAnswer>)> done) override;
    void keep(cluster::SharedDirectory copy) override;
    void hint_leader(ShardId shard, NodeId leader) override;
    void found_shard(engine::ForkOrder order) override;
    void renew() override;
    void fence(engine::ShardLabel repaired, std::function<void(bool)> done) override;

    bool post(std::function<void()> task);  // returns false if the node is stopping
    engine::Continuation on_own_thread(engine::Continuation done);
    void run();
    std::optional<Steady> next_wake() const;
    void note(engine::ShardNews news);
    void hand_out(const cluster::SharedDirectory& copy);
    void measure_disk();
    bool should_set_replicas() const;
    void set_replicas();
    void propose_replicas();
    void publish();
    void describe(const engine::Continuation& done);
    void end_waits();

    const Options options_;
    store::Files& files_;
    const Clock& clock_;
    std::unique_ptr<Ports> ports_;
    Mailbox<std::function<void()>> tasks_;

    // Only `thread_`, which runs the shard agent, uses the fields below.
    broker::NodeEntry self_;
    cluster::LocalShard local_;
    std::unique_ptr<cluster::ShardAgent> agent_;
    DirectoryWriter writer_;
    std::vector<Waiter> waiters_;
    Steady next_measurement_{};
    Steady next_overview_{};
    Steady next_proposal_{};  // when to next try to enable sharding; max() during an attempt
    bool has_warned_of_surplus_ = false;

    mutable std::mutex mutex_;
    cluster::SharedDirectory directory_;
    Standing standing_;
    bool stops_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
