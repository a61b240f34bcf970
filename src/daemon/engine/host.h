// engine/host.h: the group of a node with its log, its state, and the workers that read and write
// their files.
//
//     Event ──► group ──► WriteJob, BackgroundJob, StateJob ──► workers ──► Event
//
// It has no threads; `Engine` adds them: one at a time works on the group, and each worker has one
// of its own. The simulator runs all in one. A state that comes from a leader replaces the group;
// the log and the workers go on.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>

#include "engine/group.h"
#include "engine/storage/background_worker.h"
#include "engine/storage/log_writer.h"
#include "engine/storage/state_writer.h"
#include "engine/storage/stores.h"
#include "log/archive.h"
#include "log/log.h"

namespace cmq::engine {

class Host {
public:
    struct Options {
        std::filesystem::path directory;  // holds log/ and state/
        raft::NodeId self{1};
        /// In force until the log says otherwise: a node that founds a cluster votes alone, one
        /// that joins waits to be told.
        raft::Configuration first;
        log::Options log;  // its directory is chosen here
        GroupOptions group;
        broker::Planted planted{};
        SnapshotOptions snapshots{};
    };
    struct Ports {
        // Each hands over work; called by any of the threads.
        std::function<void(Event)> event;
        std::function<void(WriteJob)> write;
        std::function<void(BackgroundJob)> background;
        std::function<void(StateJob)> state;
        // To the rest of the node, while the group works.
        std::function<void(const raft::Message&, const JournalNote&)> send;
        std::function<void(raft::NodeId, BulkRequest, std::uint64_t question)> ask;
        std::function<void(const Error&)> fatal;
        std::function<void(broker::DirectoryView)> directory = {};
        std::function<void(PushNews)> push = {};
        std::function<void(const WriteTrack&)> track = {};  // even what is not written
        // From the workers.
        std::function<bool()> stops = [] { return false; };  // true: long work is given up
        std::function<void()> tidied = {};                   // disk space may have been freed
        /// To the rest of the node: the namespaces and keys.
        std::function<void(broker::TenantsView)> tenants = {};
        std::function<void(ShardNews)> shard = {};  // the same, about its shard
    };

    /// errors  corrupt: damage, or a state that is ahead of its log; exists: of a newer version;
    ///         busy, io, disk_full.
    static Result<std::unique_ptr<Host>> open(Options options, store::Files& files,
                                              const Clock& clock, Ports ports);

    // The group: one thread at a time.
    void handle(Event&& event);
    void advance();
    std::optional<Steady> wake_at() const;
    bool stopped() const;
    bool votes_alone() const { return group_ && group_->votes_alone(); }
    /// Whether the group's next step may take long.
    bool has_backlog() const { return group_ && group_->has_backlog(); }
    GroupFigures figures() const { return group_ ? group_->figures() : figures_; }
    /// Checks the group; the simulator calls it after every step.
    /// errors  as in engine/core/positions.h.
    Status check_invariants() const;
    const broker::State& state() const { return *store_.state; }
    unsigned replaced() const { return replaced_; }  // groups, by a state from a leader

    // The workers: one thread each.
    LogWriter& log_writer() { return *log_writer_; }
    BackgroundWorker& background() { return *background_; }
    StateWriter& state_writer() { return *state_writer_; }

    log::Log::Cost log_cost() const { return log_->cost(); }  // the writer's thread
    log::Log& raft_log() { return *log_; }
    log::Archive& archive() { return *archive_; }  // the background worker's thread
    std::filesystem::path checkpoint_file() const { return store_.file(); }

private:
    Host(Options options, store::Files& files, const Clock& clock, Ports ports)
        : options_(std::move(options)), files_(files), clock_(clock), ports_(std::move(ports)) {}

    Status open_stores();
    void make_workers();
    Status start();
    void begin(raft::Start from);
    GroupPorts group_ports();
    void take_track(TrackJob job);
    void replace();
    void turn_away(Event event);

    Options options_;
    store::Files& files_;
    const Clock& clock_;
    const Ports ports_;
    std::unique_ptr<log::Archive> archive_;
    std::unique_ptr<log::Log> log_;
    std::unique_ptr<NodeContext> node_;
    StateStore store_;
    std::unique_ptr<StateWriter> state_writer_;
    std::unique_ptr<Group> group_;  // none while another state is being installed
    Group::Successor next_;         // what the next group begins with
    GroupFigures figures_;          // of the last group
    bool stops_ = false;
    std::unique_ptr<LogWriter> log_writer_;
    std::unique_ptr<BackgroundWorker> background_;
    unsigned replaced_ = 0;
};

}  // namespace cmq::engine
