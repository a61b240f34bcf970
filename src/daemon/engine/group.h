// engine/group.h: one Raft group of a node, as a state machine: events come in, jobs for threads
// and messages for other nodes go out through GroupPorts. It has no thread and does no I/O; the
// simulator drives it the same way as engine/engine.cpp does.
//
//     ShardWatch       tells the node and the directory about this shard
//     Splits, Founder  the two sides of a split
//     Administration   members, leadership, formats, the directory of nodes
//     Receives         receives, long polls among them
//     Watches          clients that read every message of a queue without receiving it
//     Commands         from a submitted command to its answer
//     Snapshots        whole states for nodes that are too far behind
//     Bodies           of messages, from disk or from other nodes
//     Consensus        runs raft/core; writes, sends and applies what that says
//     GroupContext     what they share: options, state, time, disk space
//
// Each calls only those below it. What consensus brings about comes back up here (`outcomes`):
// `apply`, `notice_role`, and `Commands::release_secured`, which answers clients.
#pragma once

#include <optional>

#include "engine/members/administration.h"
#include "engine/serve/backpressure.h"
#include "engine/serve/receives.h"
#include "engine/serve/traffic_recorder.h"
#include "engine/serve/watches.h"
#include "engine/split/shard_watch.h"
#include "engine/split/splits.h"

namespace cmq::engine {

class Group {
public:
    /// `node` and `state` outlive it. `state` is loaded up to `start.base`; `bodies_lack` is as in
    /// CheckpointHead.
    Group(GroupOptions options, const Clock& clock, NodeContext& node, broker::State& state,
          raft::Start start, GroupPorts ports, raft::Index bodies_lack = {});
    Group(const Group&) = delete;

    void handle(Event event);
    /// Call after a batch of events: does what is due by now, and begins another commit if it may.
    void advance();
    /// When to call `advance` even if no event comes.
    std::optional<Steady> wake_at() const;
    bool stopped() const;
    /// True when a state from the leader replaces the one here, and everybody has been answered:
    /// this group ends, and another one goes on from `successor` and that state.
    bool replaced() const { return installing_ && consensus_.writing() == 0; }
    struct Successor {
        raft::Start start;
        std::optional<EntryCache> cache;  // none: the log's entries before the base are void
        bool leaves = false;              // the node stops soon, and is not to lead any more
    };
    Successor successor();
    void take(EntryCache cache) { context_.cache = std::move(cache); }
    bool stops() const { return context_.stops; }
    /// Many entries are not applied yet. One step may apply them all, which takes long.
    bool has_backlog() const;

    const broker::NodeEntry& self() const { return administration_.self(); }
    JournalNote note_for(raft::NodeId to) const { return consensus_.note_for(to); }
    bool votes_alone() const;

    /// Takes recovered entries of the active segment, to cache those that the checkpoint has
    /// already. Call before the first event.
    void remember(const raft::Entry& entry);
    void remember_body(const raft::Entry& body) { context_.cache.add_body(body); }

    GroupFigures figures() const;
    /// Call between steps. errors  as in engine/core/positions.h.
    Status check_invariants() const;

private:
    /// A state from the leader takes the place of ours, once the log's new base is on disk.
    struct Installing {
        raft::Base base;
        BulkReply reply;
    };

    Consensus::Outcomes outcomes();
    void apply(const raft::Entry& entry);
    void settle(raft::Index index, const broker::Command& command, Origin&& origin,
                broker::Outcome&& outcome);
    void notice_role();
    void lose_lead();
    bool measures_traffic() const;

    void submit(Submit&& event);
    void serve(Submit&& event);
    void receive(FromPeer event);
    void answer(Asked event);
    void written(Written event);
    void stop();

    void flush();
    std::uint64_t cleared_bytes() const;
    Tidy tidy_after_flush(const WriteBehind::Mark& mark) const;
    void check_checkpoint(raft::Index index) const;
    void flushed(const Flushed& event);

    void take_chunk(raft::NodeId from, SnapshotChunk chunk, BulkReply reply) const;
    void install(SnapshotCame event);
    void begin_install(const raft::Output& output);
    void drop(Event event);

    void give_track(raft::Index index);
    void find_track(broker::QueryTrack query, BulkReply reply) const;
    void look_back(LookBack event);

    GroupContext context_;
    Consensus consensus_;
    Bodies bodies_;
    Commands commands_;
    Receives receives_;
    Backpressure backpressure_;
    Watches watches_;
    TrafficRecorder traffic_;
    Snapshots snapshots_;
    Administration administration_;
    Splits splits_;
    Founder founder_;
    ShardWatch shard_watch_;
    std::optional<Installing> installing_;
    bool leaves_ = false;   // Leave came during the installation
    bool leading_ = false;  // as of the last step
    Steady stop_until_;     // what is not committed by then is left to others
};

/// Answers an event that comes while a group is being replaced: clients are told to ask the leader,
/// if it is known; other nodes repeat what they sent.
void turn_away(const Event& event, raft::NodeId leader);

}  // namespace cmq::engine
