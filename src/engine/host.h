// engine/host.h: the groups of a node with what they share: one log, one view of free disk space,
// the workers that read and write files.
//
//     GroupEvent ──► groups ──► WriteJob, BackgroundWork, StateWork ──► workers ──► GroupEvent
//
// It has no threads; `Engine` adds them: one at a time works on the groups, and each worker has one
// of its own. The simulator runs all in one. A state that comes from a leader replaces one group;
// the others, the log and the workers go on.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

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
        std::vector<raft::Group> groups{first_group};
        /// In force until the log says otherwise: a node that founds a cluster votes alone, one
        /// that joins waits to be told.
        raft::Configuration first;
        log::Options log;    // its directory is chosen here
        GroupOptions group;  // of each
        broker::Planted planted{};
        SnapshotOptions snapshots{};
    };
    struct Ports {
        // Each hands over work; called by any of the threads.
        std::function<void(GroupEvent)> event;
        std::function<void(WriteJob)> write;
        std::function<void(BackgroundWork)> background;
        std::function<void(StateWork)> state;
        // To the rest of the node, while the groups work.
        std::function<void(raft::Group, const raft::Message&, const JournalNote&)> send;
        std::function<void(raft::Group, raft::NodeId, BulkRequest, std::uint64_t question)> ask;
        std::function<void(const Error&)> fatal;
        std::function<void(broker::DirectoryView)> directory = {};  // of the first group
        std::function<void(PushNews)> push = {};                    // the same
        std::function<void(const WriteTrack&)> track = {};          // even what is not written
        // From the workers.
        std::function<bool()> stops = [] { return false; };  // true: long work is given up
        std::function<void()> tidied = {};                   // disk space may have been freed
        /// To the rest of the node: the first group's namespaces and keys.
        std::function<void(broker::TenantsView)> tenants = {};
        std::function<void(ShardNews)> shard = {};  // the same, about its shard
    };

    /// errors  corrupt: damage, or a state that is ahead of its log; exists: of a newer version;
    ///         busy, io, disk_full.
    static Result<std::unique_ptr<Host>> open(Options options, store::Files& files,
                                              const Clock& clock, Ports ports);

    // The groups: one thread at a time.
    void handle(GroupEvent event);
    void advance();
    std::optional<Steady> wake_at() const;
    bool stopped() const;
    bool votes_alone() const;  // this node, in each group
    bool has_backlog() const;  // the next step of some group may take long
    GroupFigures figures(raft::Group group) const;
    /// Checks each group; the simulator calls it after every step.
    /// errors  as in engine/core/positions.h.
    Status check_invariants() const;
    const broker::State& state(raft::Group group) const { return *seats_.at(group).store.state; }
    unsigned replaced() const { return replaced_; }  // groups, by a state from a leader

    // The workers: one thread each.
    LogWriter& log_writer() { return *log_writer_; }
    BackgroundWorker& background() { return *background_; }
    Status run(StateWork work);
    void write_tracks();  // call after some of these

    log::Log::Cost log_cost() const { return log_->cost(); }  // the writer's thread

private:
    struct Seat {
        StateStore store;
        std::unique_ptr<StateWriter> writer;
        std::unique_ptr<Group> group;  // none while another state is being installed
        Group::Successor next;         // what the next group begins with
        broker::NodeEntry self;
        GroupFigures figures;  // of the last group
        bool stops = false;
    };

    Host(Options options, store::Files& files, const Clock& clock, Ports ports)
        : options_(std::move(options)), files_(files), clock_(clock), ports_(std::move(ports)) {}

    Status open_stores();
    void make_workers();
    void make_state_writer(raft::Group id, Seat& seat);
    Status start(raft::Group id, Seat& seat);
    void begin(raft::Group id, Seat& seat, raft::Start from);
    GroupPorts ports_of(raft::Group id, Seat& seat);
    void take_track(raft::Group id, Seat& seat, TrackJob job);
    void replace(raft::Group id, Seat& seat);
    static void turn_away(Seat& seat, Event event);
    void tell_all(const Event& event);

    Options options_;
    store::Files& files_;
    const Clock& clock_;
    const Ports ports_;
    std::unique_ptr<log::Archive> archive_;
    std::unique_ptr<log::Log> log_;
    std::unique_ptr<NodeContext> node_;
    std::map<raft::Group, Seat> seats_;
    std::unique_ptr<LogWriter> log_writer_;
    std::unique_ptr<BackgroundWorker> background_;
    unsigned replaced_ = 0;
};

}  // namespace cmq::engine
