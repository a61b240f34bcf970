// node/shards/sharding.h: runs the shard agent (cluster/shards/agent.h) on a thread of its own, and
// gives each new copy of the directory to the rest of the node.
//
//     the engine ──news──┐                 ┌──► directory.db
//     other nodes ─calls─┼──► ShardAgent ──┼──► keys, admission, routing
//     the clock ─────────┘                 └──► commands to the engine, calls to other nodes
//
// Until `cluster.replicas` is set, the thread sleeps and the node has no copy of the directory.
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

/// Runs the ShardAgent on its own thread. Thread-safe. Stop it before the router and the engine.
class Sharding final : private cluster::Surroundings {
public:
    struct Options {
        NodeId self{};
        std::string cluster_id{};
        std::filesystem::path data{};
        /// The `cluster.replicas` that a leader proposes if none is set yet.
        std::int64_t replicas = 0;
        int timer_speedup = 1;
    };
    struct Ports {
        engine::Engine& engine;
        cluster::Router& router;
        cluster::Links& links;
        Keys& keys;
        std::function<void(const broker::DirectoryView&)> on_nodes;
        /// Receives this node's shard (0 if none) and, on the first shard's leader, the status.
        std::function<void(ShardId, broker::ClusterView)> on_overview;
        /// Called each second once this node has left its shard, with its next incarnation's id.
        std::function<void(NodeId)> go_on_as;
    };

    /// Reads the cluster directory from disk. A damaged file is ignored until a new copy arrives.
    Sharding(Options options, store::Files& files, const Clock& clock);
    ~Sharding() override;

    /// Stores `ports` and passes them the cluster directory. Call it before serving requests.
    void connect(Ports ports);
    void start(broker::NodeEntry row);  // `row` is this node's own entry in the cluster directory
    void stop();

    void know(engine::ShardNews news);  // the engine calls it, possibly before `start`
    /// Serves another node's call about shards. Returns false if `request` is something else.
    bool hear(NodeId from, std::string_view request, const cluster::Responder& reply);
    /// Serves a cluster request that is for the shard agent. Returns false if it is for the engine.
    bool serve(const engine::ClusterRequest& request, const engine::Continuation& done);
    /// Answers with the cluster status without the first shard's leader. Needs `directory()`.
    void survey(const engine::Continuation& done);
    /// Admits a node that restores a lost shard from a backup; see cluster::admit_restored.
    void restore(const cluster::RestoreShard& request,
                 const std::function<void(Result<broker::DirectoryCopy>)>& done);

    /// Calls `see` with the shard agent on the agent's thread, unless the node is stopping.
    void look(std::function<void(const cluster::ShardAgent&)> see);
    /// `when` waits for a Condition, which it tests on the agent's thread. It calls `then` once:
    /// with true as soon as the condition holds, with false after `timeout` or when the node stops.
    using Condition = std::function<bool(const cluster::LocalShard&, const broker::DirectoryCopy&)>;
    void when(Condition holds, std::chrono::milliseconds timeout, std::function<void(bool)> then);

    cluster::SharedDirectory directory() const;  // null: this node has no copy of the directory

    struct Standing {
        bool is_spare = false;  // the node has a cluster directory, but is no shard's replica
        /// True once a replica has its shard's state; for a spare, once the first shard is in sync.
        bool has_joined = false;
        bool misses_first = false;  // the first shard's leader has not answered for seconds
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

    // Only the agent's thread uses the fields below.
    broker::NodeEntry self_;
    cluster::LocalShard local_;
    std::unique_ptr<cluster::ShardAgent> agent_;
    DirectoryWriter writer_;
    std::vector<Waiter> waiters_;
    Steady next_measurement_{};
    Steady next_overview_{};
    Steady next_proposal_{};  // when to propose `cluster.replicas`; max: a proposal is pending
    bool has_warned_of_surplus_ = false;

    mutable std::mutex mutex_;
    cluster::SharedDirectory directory_;
    Standing standing_;
    bool stops_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
