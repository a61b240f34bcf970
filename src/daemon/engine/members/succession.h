// engine/members/succession.h: when a leader that is well itself, but has a bad disk, asks another
// to lead.
//
// A cluster that survives the loss of a node should survive that of its disk. A leader whose disk
// is full, or much slower than the others', gives up leadership; a node whose disk is full does not
// accept it, either. The old leader still gets what the new one sends: it writes what it can, falls
// behind, leaves the in-sync set, and returns when its disk is well. A node without room ignores an
// offer of leadership, as if it were lost, and the next node is asked. If all disks are full, one
// node keeps leading and refuses sends; if all are slow, nobody is outpaced. A disk that has lost
// files counts as full (D14d).
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "raft/types.h"

namespace cmq::engine {

class Succession {
public:
    /// Whether the leader's disk is much slower than those of a majority, as of now. One bad moment
    /// is not enough: it must be so again a second later.
    void outpaced(bool is_so, Steady now);
    bool is_disk_slow(Steady now) const;

    /// Returns the node to ask to take over: one of `nodes` (sorted) after the other, ever less
    /// often, so that nodes which are all unwell do not pass leadership around. Nothing: there is
    /// none, or it is too early.
    std::optional<raft::NodeId> next(const std::vector<raft::NodeId>& nodes, Steady now);

private:
    bool is_outpaced_ = false;
    std::optional<Steady> first_outpaced_;  // within what is remembered
    Steady last_outpaced_;
    raft::NodeId asked_;  // last
    Steady asked_at_, next_at_;
    std::chrono::seconds pause_{};
};

}  // namespace cmq::engine
