// engine/engine.h: the Raft group of a node (engine/host.h) on its threads.
//
// group: consensus, state, answers; whichever thread brings work does it (base/turns.h). writer:
// one fsync a commit. background: cold bodies, settling, the WAL pool. state writer: the
// checkpoint. What they say to each other: engine/core/jobs.h.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "engine/core/request.h"
#include "engine/group.h"
#include "log/log.h"
#include "store/files.h"

namespace cmq::engine {

using BulkAnswered = std::function<void(Result<std::string>)>;

inline constexpr std::chrono::seconds file_check_interval{2};

struct Options {
    std::filesystem::path directory;  // holds log/ and state/
    raft::NodeId self{1};
    bool founder = true;  // votes alone at first; a node that joins a cluster waits to be told
    log::Options log;     // its directory is chosen here
    GroupOptions group;
    /// Called when the disk failed or lies (D14), and with `exists` when the cluster uses a newer
    /// version than this program knows; must not return.
    std::function<void(const Error&)> fatal;
    /// Sends to another node; may lose the message. Called in the group's turn, must not block.
    std::function<void(const raft::Message&, const JournalNote&)> send;
    /// Asks another node (engine/core/bulk.h): `answered` is called once, from any thread, after
    /// bulk_patience at the latest. Called in the group's turn, must not block.
    std::function<void(raft::NodeId, std::string request, BulkAnswered answered)> ask;
    /// Takes the directory of nodes, at the start and after each change. Called in the group's
    /// turn, must not block.
    std::function<void(broker::DirectoryView)> on_directory;
    /// Takes the namespaces and keys: within `open`, and after entries that changed them, before
    /// any request is answered or served. Called in the group's turn, must not block.
    std::function<void(broker::TenantsView)> on_tenants;
    /// Takes the subscriptions to push from here. Called in the group's turn, must not block.
    std::function<void(PushNews)> on_push;
    /// Takes the new leader; 0: unknown. Called in the group's turn, must not block.
    std::function<void(raft::NodeId)> on_leader;
    /// Runs a task on the calling thread once that has read all requests that are ready, so that
    /// they share a turn. The task must not run after the engine is destroyed.
    std::function<void(std::function<void()>)> defer = [](const auto& task) { task(); };
    /// Takes news of this node's shard, at the start and after each change. Called in the group's
    /// turn, must not block.
    std::function<void(ShardNews)> on_shard = {};
    /// The files in `directory` that a restart needs beside the log and the state, if they exist at
    /// the start. Nothing: no files are checked, as on a simulated disk.
    std::optional<std::vector<std::filesystem::path>> needed_files = {};
    std::string_view files_advice = {};  // follows the names of missing files in the log
};

class Engine {
public:
    /// Recovers log and state. If this node votes alone, it leads when this returns.
    /// errors  corrupt: with file and position; exists: written by a newer program; io, disk_full,
    ///         busy.
    static Result<std::unique_ptr<Engine>> open(Options options, store::Files& files,
                                                const Clock& clock);
    ~Engine();  // stops

    /// Any thread. `done` is called once, by the thread that works on the group (base/turns.h).
    /// While no leader is known here the request is held (engine/serve/held_requests.h). It is
    /// refused as not_leader if it was held for too long, or once another node is known to lead;
    /// the refusal names that node. `tried`: the node that was asked last, in vain; it is named
    /// again only after a pause. `permit` is asked just before the request is served.
    Ticket submit(Request request, Continuation done, raft::NodeId tried = {},
                  const Permit* permit = nullptr);
    void cancel(Ticket ticket);  // a parked receive whose client went away
    void recheck();              // ends the parked receives that have lost their permit
    void give_back(GiveBack receives);
    /// Asks what became of messages. `done` is called once, on any thread.
    void look_back(broker::QueryTrack query, Continuation done);
    /// Passes at most `most` queues to `done`: those with the most messages, as this node knows
    /// them, and the namespaces. `done` is called once, on any thread.
    void look_at_queues(std::size_t most, std::function<void(broker::State::Overview)> done);
    /// Passes State::secrets of this node to `done`, on any thread; nothing while it installs a
    /// snapshot.
    void look_at_secrets(std::optional<std::string> root_key,
                         std::function<void(std::optional<broker::SecretsView>)> done);
    /// Passes the news of this node's shard to `done`, on any thread, after Options::on_shard has
    /// them; nothing while it installs a snapshot or stops. With `repaired`, the label of a shard
    /// after a repair: a node that has not forked from an earlier epoch of it by then never will by
    /// that epoch's order.
    void look_at_shard(std::function<void(std::optional<ShardNews>)> done,
                       ShardLabel repaired = {});
    /// Founds a shard without a parent. Does nothing unless this node's log is empty.
    void fork(ForkOrder order);
    /// Whether a queue or topic keeps a track of its messages. Commands then name their caller.
    bool keeps_track() const;

    /// Any thread: a message of another node, with its wall clock and the state of its log.
    void receive(raft::Message message, Stamp wall, const JournalNote& note);
    /// Any thread: another node sent something of this version; one that is too new is fatal.
    void met(broker::FormatVersion format);
    /// Any thread: questions reach that node from now on.
    void reached(raft::NodeId node);
    /// Any thread: another node asks. `answered` is called once, from any thread.
    void asked(raft::NodeId from, std::string_view request, BulkAnswered answered);
    /// This node stops soon: others should lead, and no answer waits for its disk any more. Returns
    /// when another node leads and can do without this one, or after `patience`.
    void leave(std::chrono::milliseconds patience);
    raft::NodeId leader() const;  // 0: unknown
    bool leads() const;           // this node does
    /// Sets this node's row in the directory, once it is known: how others find and know it.
    /// `known` is the directory that this node remembers.
    void set_self(broker::NodeEntry self, broker::DirectoryView known = {});
    /// Returns the format in force, but at least the oldest in which requests are served.
    broker::FormatVersion format() const;
    std::string secret() const;  // of the cluster; empty until the state has it
    /// Has those two return what the node's copy of the directory says: the state of a spare is
    /// empty. A format that is too new is fatal.
    void assume(broker::FormatVersion in_force, const std::string& cluster_secret);

    /// Answers parked receives, finishes what is under way, writes the state; then returns.
    void stop();

    /// Whether a durable send can be acknowledged now. errors  with the reason:
    /// unavailable: there is no leader, or the group hangs; busy: it stops; disk_full: also if
    /// files are missing.
    Status ready() const;

    struct Figures {
        GroupFigures group;
        log::Log::Cost log;
        std::uint64_t free_bytes = 0;
        std::uint64_t reserve_bytes = 0;  // with less free space sends are refused
        broker::FormatVersion assumed_format{};
        std::string missing_files{};  // of those that a restart needs, for people; empty: none is
        bool is_directory_deleted = false;
        Steady files_checked_at{};  // when that check began
    };
    Figures figures() const;

private:
    struct Parts;
    explicit Engine(std::unique_ptr<Parts> parts);
    Status await_lead();
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::engine
