// raft/peer.h: what a leader knows of another node.
//
//     probe --its log agrees somewhere--> replicate --a refusal--> probe
//       |                                                            ^
//       +--what it needs is gone--> snapshot --it was sent-----------+
#pragma once

#include <cstdint>
#include <vector>

#include "base/clock.h"
#include "raft/types.h"

namespace cmq::raft {

struct Peer {
    enum class Mode {
        probe,      // finds out where the logs agree, with one append at a time
        replicate,  // sends a window of appends without waiting for each reply
        snapshot,   // sends only heartbeats until the peer has a snapshot
    };
    /// Entries sent and not acknowledged.
    struct Flight {
        Index last;
        Term term;  // of the last
        std::size_t bytes = 0;
    };
    /// Whether the peer is a synchronous copy (D9). Answers already wait for one that is `joining`,
    /// but it may lack entries that were answered before. Learners can be copies, too.
    enum class Copy { out, joining, in };

    NodeId id;
    Mode mode = Mode::probe;
    Index match;  // up to here the peer's log is on its disk, and equal to ours
    Index next;   // to be sent
    std::vector<Flight> flights;
    std::size_t flight_bytes = 0;
    bool asked = false;           // probe: an append awaits its reply
    bool loading = false;         // the shell is reading entries from the log on disk
    bool snapshot_asked = false;  // the shell is sending a snapshot, until SnapshotSent
    Steady heard;
    std::uint64_t round = 0;  // the latest that it repeated
    bool complete = false;    // see AppendReply
    bool stands_back = false;
    bool is_incoming = false;  // see Configuration

    Copy copy = Copy::out;
    Steady keeps_up_since = Steady::max();  // max: it does not keep up
};

}  // namespace cmq::raft
