// cluster/route/shard_route.h: decides which shard and node a request goes to, and whether to
// retry it. It does no I/O: the router or the simulator sends the requests.
//
// A call for this node's own shard is tried locally, and then at that shard's leader. A call for
// another shard goes to its last known leader, or else to its nodes in turn. Routing starts over if
// the queue has moved or is moving to another shard, or if the chosen node is not the leader.
//
// A node looks up which shard it is a replica of in its local copy of the cluster's registry.
// A node without such a copy belongs to the first shard, and sends all calls there.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "cluster/route/call.h"
#include "cluster/route/routing.h"
#include "cluster/shards/shard_map.h"

namespace cmq::cluster {

/// Routes calls to shards and their leaders. Thread-safe. In a cluster with a single shard, routing
/// on a replica takes no lock.
class ShardRoutes {
public:
    explicit ShardRoutes(NodeId self) : self_(self) {}

    void know(SharedDirectory directory);  // stores the list of nodes and shards, unless outdated
    /// Records the leader of `shard`, as reported by the first shard's leader. Returns the previous
    /// leader if the leader has changed and `shard` is not this node's own; otherwise 0.
    NodeId hint_leader(ShardId shard, NodeId leader);

    bool is_scaled() const { return is_scaled_; }  // sharding is on: `cluster.replicas` is set
    bool has_several_shards() const { return has_several_; }
    ShardId shard_of(const Call& call) const;
    std::vector<ShardId> shards_of(broker::Namespace space) const;
    std::vector<ShardId> live_shards() const;
    ShardReach reach_of(ShardId shard, const std::set<NodeId>& connected) const;
    bool is_removed(ShardId shard) const;
    /// Hashes the call's queue or topic. A connection's calls with equal hashes stay in order.
    std::uint32_t lane_of(const Call& call) const;
    /// Returns the last known leader of the call's shard, or 0 if none is known. `own_leader` is
    /// the leader of this node's own shard.
    NodeId leader_for(const Call& call, NodeId own_leader) const;

    /// Chooses the node to send `call` to, for the first attempt or for a retry.
    Routing::Next begin(const Call& call, Routing& routing, NodeId tried, Steady now);
    /// Begins an attempt to send `call` to `node`, the presumed leader that `leader_for` returned.
    void begin_at(const Call& call, Routing& routing, NodeId node, Steady now) const;

    enum class Source : std::uint8_t { here, there };  // who answered: this node, or another node
    /// Returns where or when to retry after `answer`, or nothing if the answer is final. A redirect
    /// to another shard (`moved`) is final for a call addressed to a specific shard.
    std::optional<Routing::Next> after(const Call& call, Routing& routing,
                                       const broker::Answer& answer, Source source, Steady now);

private:
    Routing::Next after_moved(const Call& call, Routing& routing, ShardId owner, Steady now);
    Routing::Next after_not_led(const Call& call, Routing& routing, NodeId leader, Source source,
                                Steady now);

    const NodeId self_;
    std::atomic<ShardId> own_{broker::first_shard};  // this node's shard; 0: it is not a replica
    std::atomic<bool> is_scaled_ = false;
    std::atomic<bool> has_several_ = false;  // the cluster has several shards; never reset

    mutable std::mutex mutex_;
    ShardMap map_;
    std::map<ShardId, NodeId> hinted_;  // the last reported leader of each shard
};

}  // namespace cmq::cluster
