// cluster/shards/agent.h: all that a node does about shards outside its engine. It has no thread
// and does no I/O.
//
//     every node                  reports, and keeps its copy of the directory
//     each shard's leader         adopts that copy; runs the Courier, and a Recovery
//     the first shard's leader    runs the Coordinator, which collects the reports
//
// It does nothing until its own state has a copy, or the first shard's leader asks for a report.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/shards/steward.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class ShardAgent {
public:
    /// `known`: the copy on disk; null: there is none.
    ShardAgent(Surroundings& surroundings, SharedDirectory known);
    ~ShardAgent();

    /// Call after each callback, when Surroundings::local has changed, and at `next_wake`.
    void advance();
    std::optional<Steady> next_wake() const;

    void on_call(NodeId from, const ShardCall& call,
                 const std::function<void(Result<ShardAnswer>)>& reply);

    /// Refused with not_leader unless this node leads the first shard.
    void plan(const broker::PlanShard& wish, const engine::Continuation& done);
    void remove(const broker::RemoveShard& wish, const engine::Continuation& done);  // the same

    const SharedDirectory& directory() const;  // the newest; it never goes back
    const Reports& reports() const;            // empty unless this node leads the first shard
    std::vector<NodeId> awaited() const;       // see Recovery

    /// What this node has heard in answer to its reports.
    struct Contact {
        bool reaches_leader = false;  // of any shard, lately
        bool misses_first = false;    // the first shard's leader has not answered for seconds
        bool is_replicated = false;   // see ReportAnswer; it stays true
    };
    Contact contact() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
