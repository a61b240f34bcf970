// raft/state.h: the whole consensus state of a node in one group. Only `step` changes it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "raft/entries.h"
#include "raft/options.h"
#include "raft/peer.h"
#include "raft/types.h"

namespace cmq::raft {

enum class Role { follower, pre_candidate, candidate, leader };

/// What a node starts with: the contents of its log, and where its checkpoint of the state stands.
struct Start {
    NodeId self;
    HardState hard;
    Base base;                   // up to here the state's checkpoint has everything
    std::vector<Entry> entries;  // those above base.index, in order, durable
    Options options = {};
    std::uint64_t seed = 0;  // of the election timeouts; different on each node
    bool complete = true;    // this node has all bodies that its state refers to (D2)
};

/// Pseudo-random numbers (splitmix64): the same seed gives the same numbers.
struct Chance {
    std::uint64_t state = 0;
    std::uint64_t draw();
};

/// An output that the shell is writing; Persisted will report it.
struct Write {
    HardState hard;
    Index index;  // as in Persisted
    Term term;
    Index end;       // of the log on disk after this write; 0: unchanged
    Index cut_from;  // this write replaces the entries from here on; 0: none
};

/// State of a follower, toward the leader of this term.
struct Following {
    Index verified;           // our log equals the leader's up to here
    Index acknowledged;       // the last match that was sent
    bool owes_reply = false;  // a reply waits for the disk
    std::uint64_t round = 0;  // the latest in an append
    Index leader_commit{};    // the highest in an append; 0 before the first
};

/// State of a candidate or pre-candidate.
struct Standing {
    std::vector<NodeId> granted;
    bool asked = false;     // our own vote is on disk, and the other votes are requested
    bool transfer = false;  // the leader asked for this election
};

/// A read that waits until a majority has confirmed that this node leads [6.4].
struct WaitingRead {
    std::uint64_t id = 0;
    Index index;
    std::uint64_t round = 0;
};

struct Handover {
    NodeId to;
    Steady until;
};

/// How far the log and the commit index were at a heartbeat.
struct Milestone {
    Steady at;
    Index last;
    Index commit;
};

struct Leading {
    Index term_start;  // the no-op of this term
    Steady since;
    Steady heartbeat_at;
    std::vector<Peer> peers;
    std::uint64_t round = 1;            // of the last broadcast; Peer::round is 0 before any reply
    std::uint64_t round_confirmed = 1;  // by a majority
    std::vector<WaitingRead> reads;     // oldest first
    std::optional<Handover> handover;
    std::vector<Milestone> milestones;  // of the last sync_patience, oldest first
    Peer own;  // our own disk, judged as a copy like those of the peers; only that part is used
    bool outpaced = false;  // as of the last heartbeat
    Index secured;
    std::vector<Peer> incoming{};  // get entries like `peers`, and count for nothing
    Index feed_limit{};            // the last entry that they may get
};

struct State {
    explicit State(Start start);

    NodeId self;
    Options options;
    Chance chance;
    bool complete = true;
    bool stands_back = false;  // after StandBack
    bool leaves = false;       // after Leave
    bool started = false;      // the first step sets the election timer
    std::string damaged;       // why this node must stop; empty: no damage was found

    HardState hard;
    HardState durable_hard;
    Entries log;
    /// Where each configuration begins; the first is the base's, the last is in force [4.1].
    std::vector<std::pair<Index, Configuration>> configurations;
    Index commit;     // handed out to be applied
    Index committed;  // known to be committed; the next steps hand out the entries after `commit`

    std::vector<Write> writing;  // oldest first
    Index on_disk;               // the log's end after the last write that was reported
    Index durable;               // up to here `log` is on disk, and no write in flight replaces it

    std::size_t recent_bytes = 0;  // weight of the committed entries in memory

    Role role = Role::follower;
    NodeId leader;  // 0: unknown
    Steady leader_heard;
    Term led;  // the latest term that is known to have had a leader
    Steady election_at;
    NodeId owes_vote;  // a candidate whose vote waits for the disk
    Following following;
    Standing standing;
    Leading leading;

    const Configuration& configuration() const { return configurations.back().second; }
};

}  // namespace cmq::raft
