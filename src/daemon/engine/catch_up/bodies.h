// engine/catch_up/bodies.h: message bodies that are not at hand: read from disk for answers
// (engine/catch_up/cold_bodies.h), asked of other nodes where they are damaged here, and fetched
// where a snapshot did not bring them (engine/catch_up/missing_bodies.h).
#pragma once

#include <optional>
#include <vector>

#include "engine/catch_up/cold_bodies.h"
#include "engine/catch_up/missing_bodies.h"
#include "engine/core/consensus.h"

namespace cmq::engine {

class Bodies {
public:
    /// Bodies of entries up to `lack` may be missing; 0: none is.
    Bodies(GroupContext& group, Consensus& consensus, raft::Index lack)
        : group_(group), consensus_(consensus), cold_(group.cache), missing_(lack) {}

    /// Calls `done` with `outcome` and its bodies, once these are in memory.
    void answer(broker::Outcome&& outcome, Continuation&& done);
    std::vector<Continuation> take_waiting() { return cold_.take_all(); }
    bool is_lost(raft::Index entry) const { return cold_.is_lost(entry); }

    /// The next step towards having all bodies, if one is due.
    void fetch();
    std::optional<Steady> next_fetch() const { return missing_.next_wake(group_.now()); }
    raft::Index lack() const { return missing_.lack(); }
    unsigned being_written() const { return missing_.being_written(); }

    void take(EntryRead event);
    void take(const Damaged& event);
    void take(MissingFound event);
    void written(const std::vector<raft::Entry>& bodies);
    /// Answers another node that lacks bodies.
    void give(raft::NodeId to, const BodiesWanted& wanted, BulkReply reply) const;

private:
    void read_for(const BodiesWanted& wanted, BulkReply reply) const;
    bool repair(raft::Index index);
    void take_repair(raft::Index index, const Result<BulkAnswer>& answer);
    raft::NodeId who_has_them();
    void take_fetched(const Result<BulkAnswer>& answer);
    void write(std::vector<raft::Entry> bodies);

    GroupContext& group_;
    Consensus& consensus_;
    ColdBodies cold_;
    MissingBodies missing_;
};

}  // namespace cmq::engine
