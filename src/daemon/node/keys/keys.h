// node/keys/keys.h: keeps current the table of access keys against which a node checks requests.
//
// The table follows the replicated state. At start-up and at each reload, the node submits
// ("declares") the keys in its file keys.yaml to the leader. Until that file has been replicated
// for the first time, the table uses it directly. Clients whose keys are revoked are disconnected.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "auth/root_keys.h"
#include "base/clock.h"
#include "cluster/route/keyring.h"
#include "cluster/route/router.h"
#include "node/keys/key_table.h"

namespace cmq::node {

/// How long a change of access keys may take to reach a node.
inline constexpr std::chrono::seconds key_change_timeout{5};

/// Keeps this node's table of access keys current. Thread-safe; must outlive engine and router.
class Keys {
public:
    struct Options {
        raft::NodeId self{};
        std::vector<auth::Credential> file{};
        std::function<std::shared_ptr<const auth::RootKeys>()> root_keys{};
        /// Called on a background thread after the table of access keys has changed.
        std::function<void()> on_change{};
        std::function<std::string()> owner_secret{};  // returns the cluster owner's key secret
    };
    Keys(Options options, const Clock& clock);

    /// Activates the access keys in `tenants` before returning. Ignores them if they are older than
    /// the active keys, as they may be while the node replays its log at start-up.
    void know(broker::TenantsView tenants);
    /// Rebuilds the table of access keys. Call it when the cluster's encryption keys have changed.
    void refresh();
    /// Starts replicating the access keys in this node's key file. If this node is already the
    /// leader of the first shard, which stores all keys, it waits until the file's keys are active.
    void start(cluster::Router& router, const engine::Engine& engine, bool is_in_first_shard);
    void stop();
    /// Reports a reloaded key file to the cluster, and waits a limited time for it to take effect.
    void redeclare(std::vector<auth::Credential> file);

    raft::NodeId self() const { return options_.self; }
    const cluster::Keyring& keyring() const { return keyring_; }
    std::shared_ptr<const auth::RootKeys> root_keys() const { return options_.root_keys(); }
    std::vector<auth::Credential> declared() const;  // the keys in this node's key file
    std::vector<std::string> unreadable() const;     // ids of keys whose secret does not decrypt
    /// Fails with `unavailable` from start-up until this node has the cluster's access keys.
    Status ready() const;

    /// A callback that runs once, on any thread: with true when a key change took effect, else
    /// false after `key_change_timeout`.
    using Then = std::function<void(bool is_so)>;
    /// Calls `then` once the access key changes up to log index `index` have taken effect on this
    /// node, and the connections and long polls of revoked keys have ended.
    void when_current(LogIndex index, Then then);
    /// Calls `then` once the leader has processed the access keys in this node's key file.
    void when_declared(Then then);

private:
    struct Waiter {
        LogIndex index{};
        std::uint64_t reading = 0;  // the key file version whose replication is awaited; 0: none
        Steady deadline{};
        Then then{};
    };
    /// The progress of submitting this node's file of access keys to the leader for replication.
    struct Declaration {
        std::uint64_t reading = 1;   // the key file's version: 1 at start-up, plus 1 per reload
        std::uint64_t answered = 0;  // the last key file version that a leader accepted or refused
        LogIndex index{};  // the log index at which the keys from this node's file take effect
        bool is_due = true, is_under_way = false;
        Steady next_try{};
        std::chrono::milliseconds pause{1};  // the backoff before the next try
    };

    void rebuild();  // `mutex_` must be held
    void run(const std::stop_token& stop);
    std::optional<Steady> next_wake() const;
    void declare();
    void on_declared(std::uint64_t reading, const broker::Answer& answer);
    void try_again();
    bool is_met(const Waiter& waiter) const;
    void wait(Waiter waiter);
    void await_declaration();
    bool table_matches_file() const;

    const Options options_;
    const Clock& clock_;
    cluster::Keyring keyring_;
    cluster::Router* router_ = nullptr;
    bool leads_alone_ = false;  // this node was the first shard's leader when `start` was called

    mutable std::mutex mutex_;
    std::condition_variable_any woken_;
    bool has_news_ = false;  // the background thread has work to do
    broker::TenantsView tenants_;
    std::vector<auth::Credential> file_;
    KeyTableBuilder builder_;
    std::optional<Stamp> next_expiry_;
    std::vector<std::string> unreadable_;
    bool is_changed_ = false;  // the key table has changed, and `on_change` has not yet been called
    LogIndex in_force_{};      // this node enforces all changes to access keys up to this log index
    Declaration declaration_;
    mutable bool was_ready_ = false;
    std::vector<Waiter> waiters_;
    std::jthread thread_;
};

}  // namespace cmq::node
