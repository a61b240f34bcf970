// node/rotation.h: rotates the cluster secrets (broker/rotation.h), on a thread of its own.
//
// Every node follows its own state: it fetches new secrets from any member that has them, switches,
// and retires the old ones. The node that a client asks proposes each step, once the members have
// told it that they are ready. So it keeps nothing that another node would need to go on.
//
// The leader also seals the secrets of subscriptions from before `tenant_format`.
//
// With shards, a node follows its copy of the directory instead of its state. Each shard's leader
// seals its subscriptions again; keys are sealed in the first shard, and the others adopt them.
//
//     question   cluster::secrets_mark | id of a root key, or empty
//     answer     u8 is_elsewhere | step | applied | count, {id} | the secrets asked for, or empty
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

/// Any thread. Must be stopped before the router and the engine are.
class Rotation {
public:
    struct Ports {
        NodeId self;
        Secrets& secrets;
        engine::Engine& engine;
        cluster::Router& router;
        cluster::Links* links;  // null: there are no other nodes
        const Clock& clock;
        /// Puts changed secrets to use. It is called again until it succeeds.
        std::function<Status()> on_change;
        std::function<cluster::SharedDirectory()> directory;  // returns null if there is no copy
    };
    explicit Rotation(Ports ports) : ports_(std::move(ports)) {}

    void start();
    void stop();
    /// Calls `done` once, on any thread.
    void ask(broker::RotateSecrets wish, engine::Continuation done);
    /// Answers the question of another node. Returns false if `request` is something else.
    bool hear(std::string_view request, const cluster::Responder& reply);
    void reread();  // `cluster.secrets`, soon

private:
    struct Member {
        bool is_elsewhere = false;
        std::uint64_t step = 0;          // of the rotation, that it has put to use
        std::uint64_t applied = 0;       // the step that its state has
        std::vector<std::string> ids{};  // of its root keys, the newest last
        std::string secrets{};           // only if they were asked for

        bool has(const std::string& id) const;
    };
    using Members = std::map<NodeId, std::optional<Member>>;  // nothing: it did not answer

    void work(const std::stop_token& stop);
    void tend(unsigned ticks);
    void complain(const Error& error);
    bool pause(std::chrono::milliseconds time);  // false: the node stops
    Result<broker::SecretsView> look(std::optional<std::string> stale_under = {});
    Status follow();
    Status fetch();
    Status reseal();
    std::optional<broker::Answer> ask_leader(cluster::Call call);  // nothing: the node stops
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
    std::atomic<std::uint64_t> followed_ = 0;  // Member::step of this node

    // Only for the thread.
    std::stop_token stop_;
    broker::SecretsView view_;
    std::optional<Generation> offered_;  // what this node made for a start that is not applied yet
    bool is_changed_ = false;            // and not put to use yet
    unsigned sweep_at_ = 0;              // the tick at which a leader next looks for stale secrets
    unsigned sweeps_ = 0;                // since it leads, or since the last step
    std::string failure_;                // the last one that was logged

    std::mutex mutex_;
    std::condition_variable_any wakes_;
    std::deque<std::pair<broker::RotateSecrets, engine::Continuation>> asked_;
    bool is_woken_ = false, has_stopped_ = false;
    std::jthread thread_;
};

}  // namespace cmq::node
