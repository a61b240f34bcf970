// node/peers/neighbours.h: the other nodes of the cluster: who they are, links to them, what they
// send.
//
// A consensus message begins with the sender's wall clock (D8) and the end of its log (D3b):
// i64 ms | engine/core/journal_watch.h | raft/wire.h.
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "api/cluster.h"
#include "base/result.h"
#include "broker/reply.h"
#include "cluster/join/admission.h"
#include "cluster/rpc/links.h"
#include "engine/engine.h"
#include "net/client_types.h"
#include "net/loops.h"
#include "node/peers/copy_guard.h"
#include "node/peers/seeds.h"

namespace cmq::node {

class Neighbours {
public:
    struct Options {
        raft::NodeId self;
        std::string cluster;  // 32 hex digits
        net::PeerCredentials credentials;
        std::string listen = "127.0.0.1";
        std::uint16_t port = 0;  // 0: any free one
        /// Stores the directory for the next start. Called whenever it has changed.
        std::function<void(const broker::DirectoryView&)> remember;
        /// Called once, when the member `by` says that this node was removed from the cluster.
        std::function<void(raft::NodeId by)> on_removed;
        broker::DirectoryView known;  // until the state has a later one
        /// Where some other node is, if all have moved. Used until that is connected.
        std::optional<net::PeerAddress> peer;
        SeedService::Options seeds{};
        std::chrono::seconds idle_time{3};  // a peer that is silent for this long is disconnected
        std::shared_ptr<CopyGuard> guard{};
    };
    /// Listens when it returns. Messages and calls that arrive before `serve` are not processed.
    static Result<std::unique_ptr<Neighbours>> open(net::Loops& loops, Options options,
                                                    const Clock& clock);
    ~Neighbours();

    /// `on_call` handles what other nodes forward for their clients, on any thread.
    using OnCall = std::function<void(raft::NodeId from, std::string request,
                                      const cluster::Responder& reply)>;
    void serve(engine::Engine& engine, OnCall on_call);

    /// For a node that stops: refuses further calls, so that the callers ask another node.
    void take_no_calls() { takes_calls_ = false; }
    /// For a backup: consensus messages are dropped from `hold_log` until `release_log`.
    void hold_log() { takes_messages_ = false; }
    void release_log() { takes_messages_ = true; }
    /// For a node that stops: its present calls to other nodes time out at `deadline`.
    void end_calls_at(Steady deadline);

    // Called by the engine, in the group's turn.
    void send(const raft::Message& message, const engine::JournalNote& note);
    void ask(raft::NodeId to, std::string request, engine::BulkAnswered answered);
    void know(broker::DirectoryView directory);
    void follow(raft::NodeId leader);  // the leader, at each change; 0: unknown
    void follow_shard(ShardId shard);  // of the log, before `follow` gets its leader; 0: unknown

    broker::DirectoryView directory();  // as known now
    std::vector<broker::NodeEntry> nodes() { return directory().nodes; }
    cluster::Links& links() { return *links_; }
    SeedService& seeds() { return *seeds_; }
    std::uint16_t port() const { return links_->port(); }
    std::string unreached() const;  // nodes that it is not connected to: "node 2, node 3"
    std::vector<broker::PeerLink> peer_links();  // as in NodeHealth

private:
    Neighbours(raft::NodeId self, broker::DirectoryView known, const Clock& clock)
        : self_(self), clock_(clock), admission_(self, std::move(known)) {}

    cluster::Links::Handlers handlers();
    void on_message(raft::NodeId from, std::string_view bytes);
    void on_call(raft::NodeId from, std::string request, const cluster::Responder& reply);
    void on_bulk(raft::NodeId from, const std::string& request, const cluster::Responder& reply);
    Status admit(raft::NodeId node, std::string_view key);
    void note_link_change(raft::NodeId node);
    void dismissed(raft::NodeId by);
    void found(raft::NodeId node, const net::PeerAddress& at);
    void introduce(const std::stop_token& stop);
    void meet(const broker::DirectoryView& directory);
    void ask_members();
    void heard(raft::NodeId from, const Result<std::string>& answer);

    const raft::NodeId self_;
    const Clock& clock_;
    std::function<void(const broker::DirectoryView&)> remember_;
    std::function<void(raft::NodeId)> on_removed_;  // empty once it has been called
    std::atomic<engine::Engine*> engine_ = nullptr;
    std::atomic<bool> takes_calls_ = true;
    std::atomic<bool> takes_messages_ = true;
    std::shared_ptr<CopyGuard> guard_;  // may be empty
    OnCall on_call_;                    // set before engine_ is
    raft::NodeId followed_;             // the latest known leader; used only in the group's turn
    ShardId followed_shard_{};          // the same

    std::mutex mutex_;
    std::condition_variable_any changed_;
    cluster::Admission admission_;
    bool news_ = true;        // the directory has changed, and the links do not know yet
    bool all_heard_ = false;  // all members were asked: judge waiting peers again
    std::optional<net::PeerAddress> peer_;  // of the options, until that node is connected
    bool is_peer_met_ = false;
    std::optional<raft::NodeId> removed_by_;  // the member that said so
    /// When the consensus stream to each peer was first tried, came up or went down.
    std::map<raft::NodeId, Steady> link_changes_;

    std::unique_ptr<SeedService> seeds_;
    std::unique_ptr<cluster::Links> links_;
    std::jthread introducer_;  // calls what must not be called from handlers of the links
};

}  // namespace cmq::node
