// engine/core/jobs.h: what the threads of an engine say to each other (D10).
//
//     APIs, peers --Event--> group --WriteJob-------> writer --Written, LogWaits--> group
//                              |-----BackgroundJob--> background --EntryRead, Loaded--> group
//                              +-----StateJob-------> state writer --Flushed, Copied--> group
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <variant>
#include <vector>

#include "base/large_variant.h"
#include "broker/state.h"
#include "engine/core/bulk.h"
#include "engine/core/journal_watch.h"
#include "engine/core/request.h"
#include "log/archive.h"
#include "raft/core.h"

namespace cmq::engine {

/// Called once, from any thread.
using BulkReply = std::function<void(Result<BulkAnswer>)>;

/// The checkpoint's copy for a node that is too far behind.
struct SnapshotCopy {
    raft::Base base;  // the position in the log that it covers
    std::uint64_t size = 0;
};

// To the writer, which answers each with Written, in order.
struct WriteJob {
    log::Commit commit;
    std::optional<raft::Persisted> persisted;  // to report once written; none: only bodies
};

// To the background worker.
struct Adopt {
    log::SealedSegment sealed;
};
/// The log went on after a snapshot: entries from here on in older files are void.
struct VoidFrom {
    raft::Index from;
};
struct ReadEntry {
    raft::Index index;
};
/// Reads entries for a follower that needs older ones than are in memory.
struct ReadRange {
    raft::Load what;
    std::optional<raft::Term> previous_term;  // when it is known
};
/// How much of the log lives, as of a flush.
struct LiveStripes {
    /// How many stripes of `live_stripe` indexes the flush covers. Later ones count as live.
    std::uint64_t known = 0;
    /// The messages that somebody can still receive, for runs of stripes, under the number of the
    /// first. Stripes that are in no run have none.
    std::map<std::uint64_t, std::vector<std::uint32_t>> counts{};
    bool any(raft::Index from, raft::Index to) const;
    std::uint64_t count(raft::Index at) const;  // of its stripe
};
inline constexpr std::uint64_t live_stripe = 64;
/// After a flush: what the log may drop.
struct Tidy {
    raft::Index durable_applied;
    LiveStripes live;
    std::uint64_t keep_log_bytes = 0;         // of sealed segments, for followers that were away
    std::optional<raft::Index> needed_after;  // a follower will need the entries after it
    log::Archive::Thinned thinned{};          // by the last search (engine/storage/stragglers.h)
};
/// The live messages of some entries. One that lies in several queues counts once.
struct LiveSize {
    std::uint64_t bytes = 0;               // as in api/quotas.h
    std::uint64_t sized = 0, unsized = 0;  // messages; those of old formats have no size
};
/// The answer to FindLiving.
struct FoundLiving {
    log::Archive::Thinned thinned;
    std::function<LiveSize(raft::Index first, raft::Index last)> measure{};
    bool has_failed = false;  // nothing is known, and no file is to be thinned
};
/// Which of the entries of these stripes, up to `last`, are in no sealed file?
struct FindMissing {
    std::vector<raft::Index> stripes;  // the first index of each
    raft::Index last;
};
/// Reads bodies that another node lacks, and replies to that node directly.
struct ReadBodies {
    std::vector<raft::Index> indexes;
    std::vector<raft::Entry> at_hand;  // those of them that are in memory
    std::vector<raft::Index> lost;     // those that no node has
    bool has_all = true;               // what is not found was dropped, because nothing in it lives
    raft::Index applied;
    BulkReply reply;
};
/// The state that came from the leader replaces the one here. The background worker passes the job
/// on to the state writer, which answers with StateTaken: by then both have told the group all that
/// they had to say before.
struct TakeState {
    raft::Base base;           // as the log has it now
    bool lacked_room = false;  // on the disk; tried again later
};
using BackgroundJob = std::variant<Adopt, VoidFrom, ReadEntry, ReadRange, Tidy, FoundLiving,
                                   FindMissing, ReadBodies, TakeState>;

/// Where a checkpoint of the state stands in the log.
struct Position {
    raft::Index index;
    raft::Term term;
    std::uint64_t chain = 0;
};

// To the state writer.
struct FlushJob {
    Position position;
    raft::Configuration configuration;  // in force there
    std::vector<broker::Row> rows;
    raft::Index bodies_lack;  // up to here they may be missing; 0: none is
};
/// A copy of the checkpoint for a node that is too far behind.
struct CopyState {
    raft::NodeId to;
};
struct ReadCopy {
    raft::NodeId to;
    std::uint64_t offset = 0;
};
struct DropCopy {
    raft::NodeId to;
};
/// A piece of another node's checkpoint has come.
struct TakeChunk {
    raft::NodeId from;
    SnapshotChunk chunk;
    BulkReply reply;
};
/// The pieces that have come are not wanted any more.
struct DropIncoming {};
using SnapshotJob = std::variant<CopyState, ReadCopy, DropCopy, TakeChunk, DropIncoming>;

// To the state writer, too: the track of messages.
struct WriteTrack {
    std::vector<broker::TrackLine> lines;
};
struct FindTrack {
    broker::QueryTrack query;
    BulkReply reply;
};
using TrackJob = std::variant<WriteTrack, FindTrack>;

/// To the state writer, from the background worker: which messages live in these files?
struct FindLiving {
    std::set<std::uint64_t> files;
    std::vector<raft::Index> stripes;  // in these files: the first index of each; rising
};
using StateJob = std::variant<FlushJob, SnapshotJob, TrackJob, FindLiving, TakeState>;

// To the group.
struct Submit {
    Ticket ticket;
    Request request;
    Continuation done;
    raft::NodeId tried{};  // was asked last, and does not lead or gives no answer; 0: nobody
    const Permit* permit = nullptr;  // asked just before the request is served; null: none needed
};
/// Keys have changed: parked receives that have lost their permit end.
struct Recheck {};
struct Cancel {
    Ticket ticket;
};
/// What became of messages, from all replicas; `done` is called on any thread.
struct LookBack {
    broker::QueryTrack query;
    Continuation done;
};
/// For the metrics of this node: the queues with most messages, as it has them. `done` is called
/// while the group works.
struct LookAtQueues {
    std::size_t most = 0;
    std::function<void(broker::State::Overview)> done;
};
/// See Engine::look_at_secrets.
struct LookAtSecrets {
    std::optional<std::string> root_key{};
    std::function<void(std::optional<broker::SecretsView>)> done{};
};
/// See Engine::look_at_shard.
struct LookAtShard {
    std::function<void(std::optional<ShardNews>)> done{};
    ShardLabel repaired{};
};
/// See Engine::fork.
struct FoundShard {
    ForkOrder order{};
};
struct Written {
    std::optional<raft::Persisted> persisted;  // nothing: bodies alone
    std::vector<raft::Entry> bodies;           // those that are on disk now
    log::Journal journal;                      // of this commit
};
struct EntryRead {
    raft::Index index;
    Result<raft::Entry> entry;
};
/// All that was written so far lies in sealed files.
struct SegmentSealed {};
/// An entry in a sealed file is not what was written.
struct Damaged {
    raft::Index index;
    Error error;
    bool stops_lone_node = false;  // fatal if there is no other node to ask for it
};
using log::Room;
/// The disk has no room for the next write to the log, which is repeated until it succeeds.
struct LogWaits {
    std::string why;
};
/// The result of a check for the files that a restart needs.
struct FilesChecked {
    std::string missing;  // for people; empty: none is
};
struct FromPeer {
    raft::Message message;
    Stamp wall;  // of its node's clock when it was sent
    std::optional<JournalNote> note;
};
/// The cluster has this version in force, which this program may not know.
struct MetFormat {
    broker::FormatVersion format;
};
/// Questions reach that node from now on.
struct Reached {
    raft::NodeId node;
};
struct SetSelf {
    broker::NodeEntry self;
    broker::DirectoryView known{};  // what this node remembers; the state may be older at a start
};
/// Another node should lead: `to`, or the best successor if 0.
struct HandOver {
    raft::NodeId to;
};
/// This node stops soon: others should lead, and do without its copy.
struct Leave {};
struct Flushed {
    Position position;
    raft::Index bodies_lack;
};
/// The disk was full. Nothing of the job counts; it may be tried again.
struct NotFlushed {
    FlushJob job;
    Error error;
};
struct MissingFound {
    std::vector<raft::Index> indexes;
};
struct Copied {
    raft::NodeId to;
    Result<SnapshotCopy> copy;
};
struct CopyRead {
    raft::NodeId to;
    std::uint64_t offset = 0;
    std::string bytes;
};
/// All of a snapshot is here and durable.
struct SnapshotCame {
    raft::NodeId from;
    raft::Term term;
    raft::Base base;
    BulkReply reply;
};
/// Another node asks.
struct Asked {
    raft::NodeId from;
    BulkRequest request;
    BulkReply reply;
};
/// Another node answered a question of ours.
struct Answered {
    std::uint64_t question = 0;
    Result<BulkAnswer> answer;
};
/// The new state is in place: the group that was replaced can go on.
struct StateTaken {};
struct Stop {};
using AnyEvent =
    std::variant<Submit, Cancel, LookBack, LookAtQueues, GiveBack, FromPeer, MetFormat, HandOver,
                 Leave, SetSelf, Reached, Written, SegmentSealed, EntryRead, raft::Loaded, Damaged,
                 Room, LogWaits, Flushed, NotFlushed, MissingFound, Copied, CopyRead, SnapshotCame,
                 Asked, Answered, StateTaken, Stop, Recheck, LookAtSecrets, LookAtShard, FoundShard,
                 FilesChecked>;
struct Event : LargeVariant<AnyEvent> {
    using LargeVariant::LargeVariant;
};

}  // namespace cmq::engine
