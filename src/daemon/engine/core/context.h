// engine/core/context.h: what a group is given, and what its parts share (engine/group.h).
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/shards/shard_view.h"
#include "broker/state.h"
#include "engine/core/ack_times.h"
#include "engine/core/callbacks.h"
#include "engine/core/copy_pace.h"
#include "engine/core/disk_space.h"
#include "engine/core/entry_cache.h"
#include "engine/core/formats.h"
#include "engine/core/jobs.h"
#include "engine/core/journal_watch.h"
#include "engine/core/push_watch.h"
#include "engine/core/timekeeper.h"
#include "engine/core/write_behind.h"

namespace cmq::engine {

using log::first_group;

/// How long an answer may take: before it answers the last chunk, a node checks a whole snapshot.
inline constexpr std::chrono::seconds bulk_patience{60};

/// Rules that can be broken on purpose, to prove that the tests would notice. Only tests set this.
enum class Planted : std::uint8_t {
    none,
    flush_ahead_of_log,   // the checkpoint may be ahead of this node's log (D5)
    own_clock_rules,      // stamps follow the leader's clock, not the median of a majority (D8)
    lost_lead_refuses,    // proposals are reported as refused when leadership is lost
    polls_begin_anew,     // a receive waits its whole time again at each leader
    newest_at_once,       // a leader writes the newest version it knows, without asking the others
    notes_ignored,        // a node whose log lost durable writes goes on (D3b)
    held_unchecked,       // a new leader serves held requests without checking their keys again
    fork_without_finish,  // founders are told to fork while the split is undecided
    fork_on_restart,      // a founder forks when it starts with a split at the end of its log
    snapshot_beyond_split,  // founders get snapshots and entries from after the split
    trim_early,             // the parent trims without waiting for the child
};

struct GroupOptions {
    std::uint64_t in_flight_bytes_max = 64u << 20;  // proposed and not answered; then "throttled"
    std::uint64_t entry_bytes_max = 256u << 10;     // of an entry; a larger command has its own
    std::uint64_t commit_bytes_max = 960u << 10;    // of one write to the log, and one message
    std::uint64_t flush_log_bytes = 128u << 20;     // the state is flushed after this much log
    std::chrono::seconds flush_interval{30};        // or after this long
    std::uint64_t keep_log_bytes = 512u << 20;      // for followers that were away; none if alone
    std::size_t cold_cache_bytes = 16u << 20;
    std::uint64_t disk_reserve_bytes = 1u << 30;  // sends are refused below it (disk_space.h)
    std::uint64_t disk_floor_bytes = 0;  // for a start and compaction; 0: no level is told to peers
    std::uint64_t track_bytes = UINT64_MAX;        // for the traces of messages
    std::uint64_t track_free_bytes = 0;            // Traces are deleted to keep so much free.
    std::string directory = "the data directory";  // for messages about its disk
    std::string secret;                            // 32 random bytes, for a new log only
    raft::Options raft;
    broker::NodeEntry self;    // this node's row in the directory
    std::uint64_t seed = 0;    // different on each node and at each start of a group
    bool development = false;  // its clock may be stopped (`cmq clock`)
    bool traces_all = false;
    broker::FormatVersion newest_format = broker::newest_format();  // that this program knows
    Planted planted = Planted::none;
    int timer_speedup = 1;  // see node::Options
    /// This node's budget for automatic history. The smallest budget of a shard's replicas applies.
    std::uint64_t history_bytes = UINT64_MAX;
};

/// Read by other threads while the group works.
struct GroupFigures {
    std::uint64_t commits = 0, commands = 0, parked = 0, cold_reads = 0, flushes = 0;
    std::uint64_t cache_bytes = 0, applied = 0, durable_applied = 0;
    std::uint64_t term = 0, commit = 0, secured = 0, copies_in_sync = 0;
    std::uint64_t snapshots_sent = 0, bodies_fetched = 0, bodies_repaired = 0;
    std::uint64_t messages_set_aside = 0;      // received, but damaged on every node
    std::uint64_t digest_comparisons = 0;      // made while we led (engine/members/digests.h)
    std::uint64_t replicas_differing = 0;      // while we lead
    std::chrono::milliseconds clock_error{0};  // of our clock against the median, while we lead
    std::chrono::milliseconds wall_ahead{0};   // the state's wall time minus our steady clock
    std::optional<Stamp> frozen_at{};          // that wall time, while the clock is stopped
    raft::Index bodies_lack;  // of entries up to here bodies may be missing; 0: none is
    raft::NodeId leader;      // 0: unknown
    bool leads = false, disk_low = false, log_waits = false;
    bool needed = false;           // one of two voters: without this node the other cannot lead
    std::string disk_low_why;      // for people
    broker::FormatVersion format;  // in force
    broker::State::Counts state;
    bool has_caught_up = false;  // it follows, and its group can count on it for a majority
    Stamp time{};                // In development: the state time at `time_at`.
    Steady time_at{};
    AckTimes::Published followers{};  // while we lead
};

struct GroupPorts {
    std::function<void(WriteJob)> write;  // to LogWriter::write, on the writer thread
    std::function<void(BackgroundJob)> background;
    std::function<void(FlushJob)> flush;
    std::function<void(SnapshotJob)> snapshot;
    std::function<void(const raft::Message&)> send;  // to Neighbours::send; may lose the message
    /// Asks another node. The event Answered follows once, with the same number, after
    /// bulk_patience at the latest.
    std::function<void(raft::NodeId, BulkRequest, std::uint64_t question)> ask;
    std::function<void(const Error&)> fatal;  // does not return in production
    /// Takes the directory of nodes, at the start and after each change. May be left out.
    std::function<void(broker::DirectoryView)> directory = {};
    /// Takes the subscriptions to push: all when leadership is gained or lost, then those that
    /// changed. May be left out.
    std::function<void(PushNews)> push = {};
    /// If left out, no track of messages is kept.
    std::function<void(TrackJob)> track = {};
    /// Takes the namespaces and keys, at the start and after each change. May be left out.
    std::function<void(broker::TenantsView)> tenants = {};
    /// Takes news of the shard, at the start and after each change. May be left out.
    std::function<void(ShardNews)> shard = {};
};

/// What outlives a group that a state from the leader replaces.
struct NodeContext {
    /// `journal`: the last durable one when the process began.
    NodeContext(const GroupOptions& options, log::Journal journal)
        : disk(options.directory, options.disk_reserve_bytes, options.disk_floor_bytes),
          journals(raft::Chance{options.seed}.draw(), journal) {}

    DiskSpace disk;
    JournalWatch journals;
    std::map<ShardId, ShardEpoch> repairs{};  // that this node was told of since it started
};

struct GroupContext {
    /// `its_state` is loaded up to `start.base`.
    GroupContext(GroupOptions its_options, const Clock& its_clock, NodeContext& node,
                 broker::State& its_state, GroupPorts its_ports, const raft::Start& start,
                 raft::Index bodies_lack)
        : options(std::move(its_options)),
          clock(its_clock),
          state(its_state),
          ports(std::move(its_ports)),
          time(clock, start.self, state, options.development),
          disk(node.disk),
          journals(node.journals),
          repairs(node.repairs),
          formats(options.newest_format, state.format()),
          cache(options.cold_cache_bytes, options.newest_format),
          applied{start.base.index, start.base.term, start.base.chain},
          flushes({options.flush_log_bytes, options.flush_interval}, applied,
                  {bodies_lack, state.format()}, clock.steady()),
          // A random start: a late answer to an earlier group of this node matches no question.
          questions(raft::Chance{~options.seed}.draw()) {}

    Steady now() const { return clock.steady(); }
    /// Puts a question to another node; `heard` is called once.
    void ask(raft::NodeId to, BulkRequest request, std::function<void(Result<BulkAnswer>)> heard) {
        ports.ask(to, std::move(request), questions.add(std::move(heard)));
    }

    /// Whether the format in force lets a leader work. A shard that recovers from a repair serves
    /// no queue, and its format cannot rise before it has recovered.
    bool has_working_format() const {
        return formats.in_force() >= broker::oldest_served_format || state.shard().is_recovering();
    }

    /// The last entry that incoming nodes may get.
    raft::Index feed_limit() const {
        if (options.planted == Planted::snapshot_beyond_split) return applied.index;
        return engine::feed_limit(applied.index, state.shard().split());
    }

    const GroupOptions options;
    const Clock& clock;
    broker::State& state;
    const GroupPorts ports;
    Timekeeper time;
    DiskSpace& disk;
    JournalWatch& journals;
    std::map<ShardId, ShardEpoch>& repairs;
    Formats formats;
    EntryCache cache;
    Position applied;  // the last entry applied
    WriteBehind flushes;
    Callbacks<Result<BulkAnswer>> questions;  // to other nodes
    GroupFigures figures;                     // counters; Group::figures adds the rest
    bool stops = false;
    CopyPace pace{};  // of what incoming nodes are sent
};

}  // namespace cmq::engine
