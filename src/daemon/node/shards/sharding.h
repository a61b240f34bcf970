// node/shards/sharding.h: runs the shard agent (cluster/shards/agent.h) on a thread of its own, and
// gives each new copy of the directory to the rest of the node.
//
//     the engine ──news──┐                 ┌──► directory.db
//     other nodes ─calls─┼──► ShardAgent ──┼──► keys, admission, routing
//     the clock ─────────┘                 └──► commands to the engine, calls to other nodes
//
// Until the cluster has a number of replicas, the thread sleeps and there is no copy.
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

/// Any thread. Must be stopped before the router and the engine are.
class Sharding final : private cluster::Surroundings {
public:
    struct Options {
        NodeId self{};
        std::string cluster_id{};
        std::filesystem::path data{};
        std::int64_t replicas = 0;  // to propose if this node leads and the cluster has none yet
        int timer_speedup = 1;
    };
    struct Ports {
        engine::Engine& engine;
        cluster::Router& router;
        cluster::Links& links;
        Keys& keys;
        std::function<void(const broker::DirectoryView&)> on_nodes;
        /// Gets the node's shard (0: none) and, on the first shard's leader, the overview.
        std::function<void(ShardId, broker::ClusterView)> on_overview;
        /// This node is released, and the directory lists its next incarnation. Called each second.
        std::function<void(NodeId)> go_on_as;
    };

    /// Reads the copy on disk. The node does without a damaged one until it gets the next.
    Sharding(Options options, store::Files& files, const Clock& clock);
    ~Sharding() override;

    /// Gives that copy to the ports. Call it before the node takes requests.
    void connect(Ports ports);
    void start(broker::NodeEntry row);  // of this node
    void stop();

    void know(engine::ShardNews news);  // called in the group's turn, also before `start`
    /// Takes a request of another node, and returns true, if it is a call about shards.
    bool hear(NodeId from, std::string_view request, const cluster::Responder& reply);
    /// Takes a request, and returns true, if the agent answers it instead of the engine.
    bool serve(const engine::ClusterRequest& request, const engine::Continuation& done);
    /// Answers with the status of the cluster without the first shard's leader. Needs a copy.
    void survey(const engine::Continuation& done);
    /// See cluster::admit_restored.
    void restore(const cluster::RestoreShard& request,
                 const std::function<void(Result<broker::DirectoryCopy>)>& done);

    /// Calls `see` on the agent's thread; not at all once the node stops.
    void look(std::function<void(const cluster::ShardAgent&)> see);
    /// Calls `then` once: with true as soon as `holds`, which runs on the agent's thread; with
    /// false after `timeout`, or when the node stops.
    using Condition = std::function<bool(const cluster::LocalShard&, const broker::DirectoryCopy&)>;
    void when(Condition holds, std::chrono::milliseconds timeout, std::function<void(bool)> then);

    cluster::SharedDirectory directory() const;  // null: there is no copy

    struct Standing {
        bool is_spare = false;    // it has a copy, and no shard counts on it
        bool has_joined = false;  // it has its shard's state; a spare: the first shard has replicas
        bool misses_first = false;  // these two as in ShardAgent::Contact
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

    bool post(std::function<void()> task);  // false: the node stops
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

    // Only for the thread.
    broker::NodeEntry self_;
    cluster::LocalShard local_;
    std::unique_ptr<cluster::ShardAgent> agent_;
    DirectoryWriter writer_;
    std::vector<Waiter> waiters_;
    Steady next_measurement_{};
    Steady next_overview_{};
    Steady next_proposal_{};  // of the number of replicas; max: one is under way
    bool has_warned_of_surplus_ = false;

    mutable std::mutex mutex_;
    cluster::SharedDirectory directory_;
    Standing standing_;
    bool stops_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
