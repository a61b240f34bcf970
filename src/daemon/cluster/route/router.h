// cluster/route/router.h: takes a call to the leader, and its answer back.
//
//     API  ──ask──► router ──► the engine here ──not_leader─► the leader's router ──► its engine
//      ▲               │                                                               │
//      └── answered ───┴─────────────────────────── answer ◄───────────────────────────┘
//
// An API (HTTP, ...) authenticates the request and writes the answer. The router decides which node
// to ask, how often and until when (cluster/route/routing.h). Limits are counted at the leader. A
// node that was asked by another never asks a third.
//
// A call for another shard goes straight to a node of that shard (cluster/route/shard_route.h), and
// one that concerns several is divided (cluster/route/fan_out.h).
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "auth/root_keys.h"
#include "base/clock.h"
#include "broker/permission.h"
#include "cluster/route/errand.h"
#include "cluster/route/keyring.h"
#include "cluster/route/lanes.h"
#include "cluster/route/rate_limit.h"
#include "cluster/route/refusal_log.h"
#include "cluster/route/shard_route.h"
#include "cluster/rpc/links.h"
#include "engine/engine.h"

namespace cmq::cluster {

/// Any thread. Links, servers and engine must have stopped before it is destroyed.
class Router {
public:
    struct Options {
        Links* links = nullptr;  // to the other nodes; null: there are none
        RateLimits rates;
        /// Pushes a test message to the endpoint of `to`, and calls `done` once.
        std::function<void(broker::Namespace space, const broker::SubscriptionView& to,
                           engine::Continuation done)>
            test;
        /// They seal and open the secrets of subscriptions; empty: those stay plain.
        std::function<std::shared_ptr<const auth::RootKeys>()> root_keys{};
        /// Runs `task` after a pause. Needed once there are spares or shards.
        std::function<void(std::chrono::milliseconds pause, std::function<void()> task)> later{};
        /// Gets each request about the cluster while this node leads, before the engine. Returns
        /// true if it will call `done`.
        std::function<bool(const engine::ClusterRequest& request, const engine::Continuation& done)>
            on_cluster{};
    };
    Router(Options options, const Clock& clock, const Keyring& keyring, engine::Engine& engine)
        : options_(std::move(options)),
          clock_(clock),
          keyring_(keyring),
          engine_(engine),
          rate_limit_(options_.rates),
          routes_(options_.links ? options_.links->self() : NodeId{}) {}

    using Shared = std::shared_ptr<Errand>;

    /// The commands of one `connection`, other than receives, take effect in the order in which
    /// they are asked (cluster/route/lanes.h).
    void ask(const Shared& errand, Lanes::Connection connection = nullptr);
    /// The client is gone: ends a receive. `answered` still gets messages that are already on their
    /// way.
    void drop(const Shared& errand) { errand->under_way_.cancel(); }
    void give_back(const engine::GiveBack& receives);
    /// Returns the refusal if the client's key, as this node knows it now, may not make the call.
    std::optional<broker::Refusal> objection_to(const Call& call) const;
    /// The same for what a node does without the router.
    std::optional<broker::Refusal> objection_to(const auth::Key& client,
                                                const broker::Demand& demand) const;
    broker::Rights rights_of(const auth::Key& client) const {
        const auto key = keyring_.latest(client);
        return key ? key->rights : broker::Rights{};
    }
    /// For a call that is answered without the router: returns the refusal if it exceeds a limit.
    std::optional<broker::Refusal> charge(const Call& call) {
        return rate_limit_.take(call, clock_.steady(), quotas_of(call));
    }
    RateLimit& rate_limit() { return rate_limit_; }

    /// Takes a copy of the directory, unless it has a newer one.
    void know(SharedDirectory directory) { routes_.know(std::move(directory)); }
    void hint_leader(ShardId shard, NodeId leader);
    ShardId shard_of(const Call& call) const { return routes_.shard_of(call); }

    /// Handles a call that another node forwards (cluster/route/call_codec.h).
    void on_call(std::string request, const Responder& reply);
    /// For a node that stops: ends receives that have waited at another node for longer than `age`,
    /// without a message, once the leader says that their queue has none. Their age alone does not
    /// tell: the leader may be slow. Messages that still arrive for them are given back.
    void end_idle_polls(std::chrono::milliseconds age);
    /// Refuses every call from now on, also one that would be tried again. Call it before the
    /// engine stops: an engine that has stopped answers nothing.
    void stop() { stops_ = true; }
    /// Refuses the receives that still wait at another node, so that their clients ask elsewhere.
    void refuse_polls();
    broker::FormatVersion format() const;  // as in Engine

    RefusalLog refusals;

private:
    static broker::Answer refused(broker::Reason reason);
    /// Finds the shard of a call, and begins to look for its leader.
    void dispatch(const Shared& errand, const Call& call, raft::NodeId tried);
    raft::NodeId leader_for(const Errand& errand) const;
    void send_to(const Shared& errand, const Call& call, raft::NodeId node);
    void serve_lane(Lanes::Key lane);
    void leave_lane(const Errand& errand, bool has_succeeded);
    /// Asks this node's engine. `tried` is as in Engine::submit.
    void submit(const Shared& errand, const Call& call, raft::NodeId tried);
    void submit(const Shared& errand, engine::Request&& request, raft::NodeId tried,
                engine::Continuation&& done);
    void submit_sealed(const Shared& errand, Call call, raft::NodeId tried,
                       engine::Continuation done);
    void end_opened(const Shared& errand, broker::Answer answer);
    engine::Request request_of(const Call& call) const;
    std::optional<broker::Refusal> refuses(Errand& errand, const Call& call);
    broker::Quotas quotas_of(const Call& call) const;
    void on_answered_here(const Shared& errand, broker::Answer&& answer);
    void go_on(const Shared& errand, const Routing::Next& next);
    void forward(const Shared& errand, raft::NodeId leader);
    void on_answered_there(const Shared& errand, std::string&& bytes);
    void end(const Shared& errand, broker::Answer&& answer);
    std::vector<Shared> take_polls(std::chrono::milliseconds age);
    void cut_short(const std::vector<Shared>& polls, broker::Reason reason);

    const Options options_;
    const Clock& clock_;
    const Keyring& keyring_;
    engine::Engine& engine_;
    RateLimit rate_limit_;
    ShardRoutes routes_;
    Lanes lanes_;
    std::atomic<bool> stops_ = false;
    std::atomic<std::uint64_t> arrivals_ = 0;  // in all lanes
    const broker::FormatVersion newest_format_ = broker::newest_format();
    mutable std::atomic<bool> has_newest_format_ = false;  // It is in force, and stays so.

    std::mutex mutex_;
    std::unordered_map<Shared, Steady> polls_;  // receives that wait at another node, since when
};

}  // namespace cmq::cluster
