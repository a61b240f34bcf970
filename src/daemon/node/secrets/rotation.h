// node/secrets/rotation.h: a thread that replaces the cluster secrets: the CA and the root
// encryption key.
//
// Each node follows the rotation's phase (broker/rotation.h) in the replicated state: it fetches
// the new secrets from any member, switches to them, and retires the old ones. The node that a
// client asked to rotate proposes the next phase once all members are ready. That node stores
// nothing, so any other can continue. The leader also encrypts the subscription secrets that were
// stored before format version 14.
//
// With shards, a node reads the phase from its copy of the cluster's registry. Each shard's leader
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
#include "node/secrets/secrets.h"

namespace cmq::node {

/// Rotates the cluster secrets. Thread-safe. Call `stop` before stopping the router or the engine.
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
        std::uint64_t step = 0;          // how many rotation steps the node has carried out
        std::uint64_t applied = 0;       // how many rotation steps it has applied from the log
        std::vector<std::string> ids{};  // the ids of the node's encryption keys, newest last
        std::string secrets{};           // the CA and encryption key that we asked for, if any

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
    unsigned sweeps_ = 0;      // scans for secrets to re-encrypt, in this term and rotation phase
    std::string failure_;      // the last error that was logged

    std::mutex mutex_;
    std::condition_variable_any wakes_;
    std::deque<std::pair<broker::RotateSecrets, engine::Continuation>> asked_;
    bool is_woken_ = false, has_stopped_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
