// cluster/route/shard_route.h: decides which shard a call goes to, and what follows from its
// answer. It does no I/O: the router and the simulator carry out the steps.
//
//     begin ──own shard──► this node's engine, then the leader that it names
//       ▲  └─other shard─► the leader as far as known, else the shard's nodes in turn
//       └── Again: the name has moved, or is frozen, or that node does not lead
//
// A node's own shard is the one in which its copy of the cluster directory lists it as a replica. A
// node without such a copy belongs to the first shard, and sends all calls there.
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

/// Routes calls to shards and their leaders. Thread-safe; lock-free on a sole shard's replicas.
class ShardRoutes {
public:
    explicit ShardRoutes(NodeId self) : self_(self) {}

    void know(SharedDirectory directory);  // ignores an outdated directory
    /// Records the leader of `shard`, as reported by the first shard's leader. Returns the previous
    /// leader if this shows that another shard's leader was replaced; otherwise 0.
    NodeId hint_leader(ShardId shard, NodeId leader);

    bool is_scaled() const { return is_scaled_; }  // `cluster.replicas` is set
    bool has_several_shards() const { return has_several_; }
    ShardId shard_of(const Call& call) const;
    std::vector<ShardId> shards_of(broker::Namespace space) const;
    std::vector<ShardId> live_shards() const;
    ShardReach reach_of(ShardId shard, const std::set<NodeId>& connected) const;
    bool is_removed(ShardId shard) const;
    /// Returns the hash of a command's queue or topic that selects its ordered stream (Lanes::Key).
    std::uint32_t lane_of(const Call& call) const;
    /// Returns the last known leader of the call's shard, or 0 if none is known. `own_leader` is
    /// the leader of this node's own shard.
    NodeId leader_for(const Call& call, NodeId own_leader) const;

    /// Chooses the node for the first attempt, or for one after Routing::Again.
    Routing::Next begin(const Call& call, Routing& routing, NodeId tried, Steady now);
    /// Begins an attempt like `begin`, but at the given `node`, a result of `leader_for`.
    void begin_at(const Call& call, Routing& routing, NodeId node, Steady now) const;

    enum class Source : std::uint8_t { here, there };  // who answered: this node, or another node
    /// Returns the next routing step after `answer`, or nothing if the answer is final. A `moved`
    /// refusal is final for a call that names its shard.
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
    std::map<ShardId, NodeId> hinted_;  // each shard's leader, as last passed to `hint_leader`
};

}  // namespace cmq::cluster
