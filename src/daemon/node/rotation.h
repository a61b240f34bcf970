// node/rotation.h: rotates the cluster secrets (broker/rotation.h), on a thread of its own.
//
// Every node acts on its own replica of the state: it fetches new secrets from any member that has
// them, switches to them, and retires the old ones. The node that a client asked to rotate proposes
// each step once all members are ready. That node keeps no state, so any other node can continue.
//
// The leader also encrypts subscription secrets from before format version 14 (`tenant_format`).
//
// With shards, a node acts on its copy of the node registry instead. Each shard's leader
// re-encrypts its subscriptions' secrets. Access keys are re-encrypted in the first shard only.
//
// Nodes poll each other. A request may name a root key by its id. The reply has the peer's progress
// in the rotation, the ids of its root keys, and the secrets that belong to the named key.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cluster/route/router.h"
#include "cluster/shards/surroundings.h"
#include "engine/engine.h"
#include "node/secrets.h"

namespace cmq::node {

/// Drives the rotation of the cluster secrets. Thread-safe. Stop it before the router and engine.
class Rotation {
public:
    struct Ports {
        NodeId self;
        Secrets& secrets;
        engine::Engine& engine;
        cluster::Router& router;
        cluster::Links* links;  // the connections to peers; null if there are no other nodes
        const Clock& clock;
        /// Puts changed secrets to use. A failed call is repeated until it succeeds.
        std::function<Status()> on_change;
        std::function<cluster::SharedDirectory()> directory;  // the node registry; null if none
    };
    explicit Rotation(Ports ports) : ports_(std::move(ports)) {}

    void start();
    void stop();
    /// Starts or finishes a rotation at a client's request. Calls `done` once, on any thread.
    void ask(broker::RotateSecrets wish, engine::Continuation done);
    /// Answers a peer's query about this node's secrets. Returns false for any other `request`.
    bool hear(std::string_view request, const cluster::Responder& reply);
    void reread();  // schedules a reload of the file `cluster.secrets`

private:
    struct Member {
        bool is_elsewhere = false;
        std::uint64_t step = 0;          // the rotation stage whose secrets the node uses
        std::uint64_t applied = 0;       // the rotation stage in the node's replicated state
        std::vector<std::string> ids{};  // the ids of the member's root keys, newest last
        std::string secrets{};           // the member's secrets; empty unless they were requested

        bool has(const std::string& id) const;
    };
    using Members = std::map<NodeId, std::optional<Member>>;  // nullopt: the member did not answer

    void work(const std::stop_token& stop);
    void tend(unsigned ticks);
    void complain(const Error& error);
    bool pause(std::chrono::milliseconds time);  // sleeps; returns false if the node is stopping
    Result<broker::SecretsView> look(std::optional<std::string> stale_under = {});
    Status follow();
    Status fetch();
    Status reseal();
    std::optional<broker::Answer> ask_leader(cluster::Call call);  // nullopt: the node is stopping
    Status propose(broker::Action action, ShardId shard = broker::first_shard);
    std::uint64_t present_step() const;
    Status await_shards();

    Member own() const;
    Members ask_members(const std::string& wanted = {});
    Members await(const std::function<bool(const std::optional<Member>&)>& is_ready,
                  std::chrono::seconds patience);
    Result<Members> catch_up();
    Status advance(broker::RotationState next, const Members& ready);
    Result<std::string> choose_next(const Members& members);
    Result<broker::Rotated> start_rotation();
    Result<broker::Rotated> finish_rotation();
    Result<broker::Rotated> report();

    const Ports ports_;
    std::atomic<std::uint64_t> followed_ = 0;  // how many rotation steps this node has carried out

    // Only the rotation thread uses the fields below.
    std::stop_token stop_;
    broker::SecretsView view_;
    /// New cluster secrets that this node has generated for a rotation that has yet to start.
    std::optional<Generation> offered_;
    bool is_changed_ = false;  // the secrets have changed, and are not in use yet
    unsigned sweep_at_ = 0;    // the timer tick at which a leader next seeks secrets to re-encrypt
    unsigned sweeps_ = 0;      // re-encryption scans since the election or the last rotation step
    std::string failure_;      // the last error that was logged

    std::mutex mutex_;
    std::condition_variable_any wakes_;
    std::deque<std::pair<broker::RotateSecrets, engine::Continuation>> asked_;
    bool is_woken_ = false, has_stopped_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
