// engine/catch_up/snapshots.h: whole states on their way to nodes that are too far behind (D2).
//
//     begin ──► the checkpoint is copied ──► a piece is read ──► sent ──► taken ──► the next piece
//                                                  ▲                                     │
//                                                  └─────────────────────────────────────┘
#pragma once

#include <map>
#include <optional>

#include "engine/core/consensus.h"

namespace cmq::engine {

class Snapshots {
public:
    Snapshots(GroupContext& group, Consensus& consensus) : group_(group), consensus_(consensus) {}

    void begin(raft::NodeId to);
    /// Sends the state to followers whose disks are full of messages that have since been deleted:
    /// they have no room for the log that would tell them so.
    void relieve_full_disks();
    void end_all();  // another leads

    void take(Copied event);
    void take(CopyRead event);

    bool is_under_way(raft::NodeId to) const { return all_.contains(to); }
    unsigned percent(raft::NodeId to) const;          // only if is_under_way(to)
    std::optional<raft::Index> needed_after() const;  // log entries after it; nothing: none

private:
    struct Sending {
        raft::Index from;  // the log after it is kept until that node has it
        std::optional<SnapshotCopy> copy;
        std::uint64_t next = 0;    // the offset that was asked for last
        unsigned standstills = 0;  // times that it was asked for again
        bool is_for_incoming = false;
    };
    bool may_send(raft::NodeId to, raft::Index base) const;
    void taken(raft::NodeId to, const Result<BulkAnswer>& answer);
    void end(raft::NodeId to, bool ok);

    GroupContext& group_;
    Consensus& consensus_;
    std::map<raft::NodeId, Sending> all_;
    std::optional<raft::Index> relief_at_;  // a checkpoint from here on frees space
    Steady next_relief_{};
};

}  // namespace cmq::engine
