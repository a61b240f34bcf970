// engine/catch_up/missing_bodies.h: fetches the bodies that the state refers to and this node
// lacks, because a snapshot brings none (D2). Pure.
//
//     look: which entries are in no file? ──► ask another node ──► write them ──► look further
//     all that lives was looked at, and is written ──► complete
//
// A stripe that is live may hold entries that are not, which another node may have dropped. So this
// node is complete only once it has applied all that the nodes it asked had applied: an entry that
// is still live then cannot have been dropped there.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "broker/state.h"
#include "engine/core/bulk.h"
#include "engine/core/jobs.h"

namespace cmq::engine {

class MissingBodies {
public:
    /// Bodies of entries up to `lack` may be missing; 0: none is.
    explicit MissingBodies(raft::Index lack) : lack_(lack) {}

    raft::Index lack() const { return lack_; }
    unsigned being_written() const { return being_written_; }
    /// Whether all is fetched and written, and only applying what the others had applied remains.
    bool waits_for_apply() const {
        return lack_ != raft::Index{} && looked_at_ > lack_ && missing_.empty() && !is_busy_ &&
               being_written_ == 0;
    }

    struct Complete {
        raft::Index up_to;
    };
    using Step = std::variant<FindMissing, BodiesWanted, Complete>;
    /// Returns what to do next; nothing: wait. Report the result of FindMissing to `found` and that
    /// of BodiesWanted to `take`, or call `put_off`.
    std::optional<Step> next(const broker::State& state, raft::Index applied, Steady now);
    /// When `next` may have something.
    std::optional<Steady> next_wake(Steady now) const;

    void found(const std::vector<raft::Index>& indexes);  // rising; none of them is at hand
    /// Returns the entries to write. errors  those of the answer; corrupt.
    Result<std::vector<raft::Entry>> take(const Result<BulkAnswer>& answer, Steady now);
    void put_off(Steady now);
    /// Returns each of `nodes` in turn; 0: there is none.
    raft::NodeId next_of(const std::vector<raft::NodeId>& nodes) {
        return nodes.empty() ? raft::NodeId{} : nodes[turn_++ % nodes.size()];
    }
    // Writes of these bodies, and of damaged ones that are repaired.
    void write_begins() { ++being_written_; }
    void written() { --being_written_; }

private:
    std::optional<Step> look(const broker::State& state);

    raft::Index lack_;
    raft::Index looked_at_;             // all stripes below it
    std::vector<raft::Index> missing_;  // to be asked for
    bool is_busy_ = false;              // waits for the background worker or another node
    unsigned being_written_ = 0;
    Steady again_;
    std::size_t turn_ = 0;
    raft::Index seen_;  // the last entry that any node which gave bodies had applied
};

}  // namespace cmq::engine
