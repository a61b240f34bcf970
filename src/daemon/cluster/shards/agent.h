// cluster/shards/agent.h: runs a node's background work for sharding, without threads or I/O.
//
// The first shard maintains the cluster's registry (nodes, shards, keys). Every node reports its
// status to that shard's leader (coordinator.h), and gets registry updates in return. Each shard's
// leader also commits those updates to its own Raft log, and relays messages to other shards. After
// disaster recovery, it finds out which queues its shard owns (recovery.h).
//
// The agent is idle until the node has the registry, or the first shard's leader asks for a report.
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

    /// Sends any status reports and messages to other shards that are due. Call it at `next_wake`,
    /// after any request or reply reaches the agent, and when the local replica's status changes.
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
    std::vector<NodeId> awaited() const;  // the nodes whose answers a shard's recovery waits for

    /// This node's contact with shard leaders, judged by the answers to its status reports.
    struct Contact {
        bool reaches_leader = false;  // a leader of any shard has answered recently
        bool misses_first = false;    // the first shard's leader has not answered for seconds
        /// True once a majority of shard 1, which stores the cluster registry, has caught up with
        /// its leader. Until then, a node without a shard does not report itself ready.
        bool is_replicated = false;
    };
    Contact contact() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
