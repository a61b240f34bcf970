// engine/core/positions.h: how far the parts of a group are in its log, and how that must relate
// between two steps. Pure.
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
    raft::Index applied;           // the state in memory does
    raft::Index released;          // consensus has handed them out to be applied
    raft::Index committed;         // as far as this node knows
    raft::Index durable;           // on this node's disk
    raft::Index last;              // the end of this node's log
    raft::Index acked_to_clients;  // the high watermark (D9); 0 unless this node leads
    raft::Index acked_to_leader;   // 0 unless this node follows
};

/// errors  internal: names the first relation that does not hold, with both positions.
Status check_invariants(const LogPositions& at);

}  // namespace cmq::engine
