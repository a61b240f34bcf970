// engine/core/positions.h: a Raft node's positions in its log, and the invariants that hold between
// events. `released` is the last entry that Raft has handed to the state machine.
//
//     checkpoint, acknowledged to clients   <=  applied  =  released  <=  committed  <=  last
//     checkpoint, acknowledged to the leader  <=  durable  <=  last
//
// `durable` may be below `applied`: an entry is committed once any majority has it on disk, and
// this node need not be part of that majority.
#pragma once

#include "base/result.h"
#include "raft/types.h"

namespace cmq::engine {

struct LogPositions {
    raft::Index checkpoint;        // the state on disk includes the entries up to here
    raft::Index applied;           // the state in memory includes the entries up to here
    raft::Index released;          // Raft has handed out the entries up to here to be applied
    raft::Index committed;         // the commit index, as far as this node knows
    raft::Index durable;           // the entries up to here are synced to this node's disk
    raft::Index last;              // the end of this node's log
    raft::Index acked_to_clients;  // the last index answered to clients; 0 on a non-leader
    raft::Index acked_to_leader;   // the last index confirmed to the leader; 0 unless a follower
};

/// Checks that the indexes in `at` are consistent. An `internal` error names the first violation.
Status check_invariants(const LogPositions& at);

}  // namespace cmq::engine
