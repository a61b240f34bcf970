// raft/core.h: consensus as a pure state machine. Inputs and the time go in; what to persist, send
// and apply comes out.
//
// It has no threads, clock, I/O or randomness of its own. The shell (engine/core/consensus.h)
//   - persists `install`, `hard` and `append` of each output in one commit, in the order of the
//     outputs, and reports each output that had any of them with one Persisted, in the same order;
//   - sends `send` at once: messages that must wait for the disk appear there only after Persisted.
//     Messages may be lost, duplicated or reordered;
//   - applies `apply`. Committed means on disk at a majority, not necessarily here: a checkpoint of
//     the state must not be ahead of `durable` (D5).
//
//     follower --no leader--> pre-candidate --pre-votes--> candidate --votes--> leader
//        ^                                                                        |
//        +------- a higher term, another leader, or no reply from a majority -----+
//
// Files: election.cpp (terms and votes), follower.cpp (appends received), leader.cpp (appends
// sent), replies.cpp (replies to appends), commit.cpp, reads.cpp, handover.cpp, membership.cpp,
// snapshot.cpp, copies.cpp (D9), fork.cpp (logs that divide).
// Source: Ongaro, "Consensus: Bridging Theory and Practice" (2014); chapters are cited as [n.n].
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "raft/messages.h"
#include "raft/state.h"

namespace cmq::raft {

struct Tick {};  // some time has passed, see next_wake
/// Allowed only while `leads`.
struct Propose {
    std::vector<Blob> commands;
};
/// An output, and all outputs before it, are on disk here.
struct Persisted {
    HardState hard;  // State::hard right after that step
    Index index;     // of its last entry; if it has none, of `install`; else 0
    Term term;       // of that entry or base
};
struct Received {
    Message message;
};
/// The answer to a Load. No entries, but not `gone`: they cannot be read at the moment.
struct Loaded {
    NodeId peer;
    Index previous;
    Term previous_term;          // of the entry at `previous`; 0 at 0
    std::vector<Entry> entries;  // those after it, in order
    bool gone = false;           // the log no longer has `previous` or what follows it
};
/// A read that must see everything that clients were told before it. Answered with ReadReady.
struct Read {
    std::uint64_t id = 0;
};
/// Allowed only if `may_change` agrees.
struct Change {
    Configuration configuration;
};
/// Hands leadership over to `to`, or to the best successor if `to` is 0. Ignored if this node does
/// not lead, or if `to` cannot take over.
struct Transfer {
    NodeId to;
};
/// This node is about to be stopped: it hands over leadership and, until it is restarted, campaigns
/// only if no other node becomes leader.
struct StandBack {};
/// Like StandBack; also, this node stops being a synchronous copy, so no answer waits for its disk
/// (D9). Its acknowledgements still count toward commit.
struct Leave {};
/// A complete snapshot came from `from`, the leader of `term`. Accepted if Output::install is set.
struct Installed {
    NodeId from;
    Term term;
    Base base;
};
/// The transfer of a snapshot to `peer` has ended, successfully or not.
struct SnapshotSent {
    NodeId peer;
    Index index;      // of its base
    bool ok = false;  // the peer has it, or no longer needs it
};
/// Whether this node has all bodies that its state refers to (D2).
struct Complete {
    bool complete = true;
};
/// Incoming nodes may get the entries up to here. A node begins to lead with 0.
struct Feed {
    Index up_to;
};
/// This node's log is committed up to its end, and goes on as that of another group: with these
/// entries, of which the last is the configuration. Allowed only for a node that is no member, and
/// has all of its log on disk.
struct Fork {
    std::vector<Entry> entries;
};
/// This node takes nothing more from any leader until it forks, not even after a restart. Allowed
/// only for a node that is no member.
struct Fence {};
using Input = std::variant<Tick, Propose, Persisted, Received, Loaded, Read, Change, Transfer,
                           StandBack, Leave, Installed, SnapshotSent, Complete, Feed, Fork, Fence>;

/// Asks for the entries after `previous` from the log on disk, for a follower.
struct Load {
    NodeId peer;
    Index previous;
    std::size_t entries_bytes_max = 0;
};
/// ok: answer the read once `index` is applied. Not ok: this node does not lead, or does not know
/// yet what is committed.
struct ReadReady {
    std::uint64_t id = 0;
    Index index;
    bool ok = false;
};

struct Output {
    std::optional<HardState> hard;
    std::vector<Entry> append;  // the first one replaces any entry at its index, and all above it
    /// Journal this base first, then load the snapshot. If the log has an entry of the base's term
    /// at the base's index, the entries above it stay; otherwise the whole log is void.
    std::optional<Base> install;
    std::vector<Entry> apply;  // newly committed, in order
    std::vector<Message> send;
    std::vector<Load> load;
    std::vector<NodeId> snapshot;  // send these a snapshot; not repeated until SnapshotSent
    std::vector<ReadReady> reads;
    std::string damaged;  // if not empty, stop the process: the log of this node or a peer is wrong
};

/// Advances `state` by one input. An input that breaks the contract of the shell aborts the
/// process; a message from a peer does not. After `damaged` all outputs are empty.
Output step(State& state, const Input& input, Steady now);

/// Whether this node may propose: it leads, the no-op of its term is committed [6.4], and it is not
/// handing over leadership [3.10].
bool leads(const State& state);
NodeId leader(const State& state);   // 0: unknown
bool is_fenced(const State& state);  // see Fence
/// Whether this node follows, and has all entries and bodies that it knows to be committed.
bool has_caught_up(const State& state);

/// Entries up to here are committed, and on as many disks as Options::copies demands: their
/// proposers may be answered (D9). Never falls while this node leads; 0 while it does not.
Index secured(const State& state);
/// Synchronous copies, learners and this node included (D9); 0 unless this node leads.
std::size_t copies_in_sync(const State& state, Steady now);
/// With Copies::all: a voter does not keep up, so proposals of clients must be refused.
bool lacks_copies(const State& state);
/// As `lacks_copies`, but this leader is so new that the voter may only be slower than the majority
/// that committed the no-op. Requests of clients should wait instead of being refused.
bool awaits_copies(const State& state, Steady now);
/// Whether this node leads and its own disk is a synchronous copy, or about to become one. If not,
/// answers do not wait for that disk.
bool own_disk_keeps_up(const State& state);
/// Whether this node leads, but its disk is much slower than those of a majority: another node
/// should lead.
bool is_outpaced(const State& state);
/// Voters that can take over leadership and keep up; empty unless this node leads.
std::vector<NodeId> successors(const State& state, Steady now);

/// When the next Tick is due; nothing if none is.
std::optional<Steady> next_wake(const State& state);

/// Whether the configuration may change to `to`. It may add, remove, promote or demote one node; a
/// new voter must be a learner that keeps up [4.2.1]. Or it changes only the incoming nodes. The
/// last change and the no-op of this term must be committed.
/// errors  unavailable: not now; invalid: never.
Status may_change(const State& state, const Configuration& to);
/// The configuration in force at `index`, which must not be below the base.
const Configuration& configuration_at(const State& state, Index index);

/// A summary for other modules and for people.
struct PeerStatus {
    NodeId id;
    Index match;
    bool voter = false;
    bool in_sync = false;
    bool complete = false;
    bool heard = false;  // within an election timeout
};
struct GroupStatus {
    Role role = Role::follower;
    NodeId leader;
    Term term;
    Index commit, last, durable, secured;
    std::vector<PeerStatus> peers;       // this node first; the others only if it leads
    std::vector<PeerStatus> incoming{};  // only if it leads
};
GroupStatus status(const State& state, Steady now);

}  // namespace cmq::raft
