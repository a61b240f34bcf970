// node/keys/keys.h: keeps the table of keys of a node current, and declares its file of keys to the
// cluster.
//
//     the state ──on_tenants──┐                       ┌──► the APIs and the router
//                             ├──► cluster::Keyring ──┤
//     keys.yaml ──until it────┘                       └──► on_change: ends what revoked keys hold
//         │       is imported
//         └──► DeclareKeys, at the start and at each reload ──► the state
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

/// How long a change of keys may take to reach a node.
inline constexpr std::chrono::seconds key_change_timeout{5};

/// Any thread. Outlives the engine and the router.
class Keys {
public:
    struct Options {
        raft::NodeId self{};
        std::vector<auth::Credential> file{};
        std::function<std::shared_ptr<const auth::RootKeys>()> root_keys{};
        /// Called after the table has changed, on a thread of its own.
        std::function<void()> on_change{};
        std::function<std::string()> owner_secret{};  // see KeyTableBuilder::Sources
    };
    Keys(Options options, const Clock& clock);

    /// Puts the keys of `tenants` in force before it returns, unless it has newer ones: a state
    /// that replays its log lags behind the node's copy of the directory.
    void know(broker::TenantsView tenants);
    /// Builds the table again, because the root keys have changed.
    void refresh();
    /// Begins to declare the file. A node that leads the first shard alone waits until an edit is
    /// in force.
    void start(cluster::Router& router, engine::Engine& engine, bool is_in_first_shard);
    void stop();
    /// Takes the file as it was read again, and waits for a while until it is in force.
    void redeclare(std::vector<auth::Credential> file);

    raft::NodeId self() const { return options_.self; }
    const cluster::Keyring& keyring() const { return keyring_; }
    std::shared_ptr<const auth::RootKeys> root_keys() const { return options_.root_keys(); }
    std::vector<auth::Credential> declared() const;  // the keys of the file
    std::vector<std::string> unreadable() const;     // ids of keys whose secret does not decrypt
    /// errors  unavailable: the node has not caught up with the keys of its cluster since it
    /// started.
    Status ready() const;

    /// Both call `then` once, on any thread: with true, or with false after `key_change_timeout`.
    using Then = std::function<void(bool is_so)>;
    /// Waits until the changes up to `index` are in force here, and revoked keys hold nothing.
    void when_current(LogIndex index, Then then);
    /// Waits until the state knows the keys of the file, if it is about to.
    void when_declared(Then then);

private:
    struct Waiter {
        LogIndex index{};
        std::uint64_t reading = 0;  // of the file, which must have been declared
        Steady deadline{};
        Then then{};
    };
    /// The readings of the file are numbered from 1.
    struct Declaration {
        std::uint64_t reading = 1;   // the latest
        std::uint64_t answered = 0;  // the latest that a leader has answered, even with a refusal
        LogIndex index{};            // the table must reach it to reflect that answer
        bool is_due = true, is_under_way = false;
        Steady next_try{};
        std::chrono::milliseconds pause{1};  // before the next try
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
    engine::Engine* engine_ = nullptr;
    bool leads_alone_ = false;  // at the start

    mutable std::mutex mutex_;
    std::condition_variable_any woken_;
    bool has_news_ = false;  // for the thread
    broker::TenantsView tenants_;
    std::vector<auth::Credential> file_;
    KeyTableBuilder builder_;
    std::optional<Stamp> next_expiry_;
    std::vector<std::string> unreadable_;
    bool is_changed_ = false;  // `on_change` has not been called for the present table
    LogIndex in_force_{};      // it has been called for the table as of this entry
    Declaration declaration_;
    mutable bool was_ready_ = false;
    std::vector<Waiter> waiters_;
    std::jthread thread_;
};

}  // namespace cmq::node
