// cluster/shards/agent.h: the shard agent, which does a node's sharding work outside the engine. It
// has no thread and does no I/O.
//
//     every node                  reports its status, and updates its copy of the directory
//     each shard's leader         commits that copy; relays outboxes (Courier); runs a Recovery
//     the first shard's leader    runs the Coordinator, which collects the reports
//
// The agent is idle until the node's state has a cluster directory, or the first shard's leader
// asks for a report.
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
    /// `known` is the copy of the cluster directory that is on disk, or null if there is none.
    ShardAgent(Surroundings& surroundings, SharedDirectory known);
    ~ShardAgent();

    /// Does the work that is due. Call it after each callback, after a change of
    /// Surroundings::local, and at `next_wake`.
    void advance();
    std::optional<Steady> next_wake() const;

    void on_call(NodeId from, const ShardCall& call,
                 const std::function<void(Result<ShardAnswer>)>& reply);

    /// Plans a new shard. Refused with not_leader unless this node leads the first shard.
    void plan(const broker::PlanShard& wish, const engine::Continuation& done);
    /// Removes a shard. Refused with not_leader unless this node leads the first shard.
    void remove(const broker::RemoveShard& wish, const engine::Continuation& done);

    const SharedDirectory& directory() const;  // the newest known; its version never decreases
    const Reports& reports() const;            // empty unless this node leads the first shard
    std::vector<NodeId> awaited() const;       // the nodes that a Recovery waits for

    /// This node's contact with shard leaders, judged by the answers to its status reports.
    struct Contact {
        bool reaches_leader = false;  // a leader of any shard has answered recently
        bool misses_first = false;    // the first shard's leader has not answered for seconds
        bool is_replicated = false;   // the first shard has had a majority in sync; stays true
    };
    Contact contact() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
