// cluster/shards/agent.h: the shard agent, which does a node's sharding work outside the engine. It
// has no thread and does no I/O.
//
//     every node                  reports its status, and updates its copy of the cluster registry
//     each shard's leader         commits that copy; relays messages to other shards; runs Recovery
//     the first shard's leader    runs the Coordinator, which collects the reports
//
// The agent is idle until the node's state has the registry (nodes, shards, keys), or the first
// shard's leader asks for a report.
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
    /// `known` is the cluster's registry of nodes and shards as stored on disk, or null if none is.
    ShardAgent(Surroundings& surroundings, SharedDirectory known);
    ~ShardAgent();

    /// Does the sharding work that is due. Call it after each callback into the agent, after a
    /// change of this node's own status (Surroundings::local), and at `next_wake`.
    void advance();
    std::optional<Steady> next_wake() const;

    void on_call(NodeId from, const ShardCall& call,
                 const std::function<void(Result<ShardAnswer>)>& reply);

    /// Plans a new shard. Refused with not_leader unless this node leads the first shard.
    void plan(const broker::PlanShard& wish, const engine::Continuation& done);
    /// Removes a shard. Refused with not_leader unless this node leads the first shard.
    void remove(const broker::RemoveShard& wish, const engine::Continuation& done);

    /// Returns the newest known copy of the cluster's registry. Its version never decreases.
    const SharedDirectory& directory() const;
    const Reports& reports() const;       // nodes' status reports; only on the first shard's leader
    std::vector<NodeId> awaited() const;  // the nodes that a repaired shard must hear from

    /// This node's contact with shard leaders, judged by the answers to its status reports.
    struct Contact {
        bool reaches_leader = false;  // a leader of any shard has answered recently
        bool misses_first = false;    // the first shard's leader has not answered for seconds
        bool is_replicated = false;   // a majority of the first shard was in sync at some time
    };
    Contact contact() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
