// cluster/route/shard_route.h: decides which shard a call goes to, and what follows from its
// answer. It does no I/O: the router and the simulator carry out the steps.
//
//     begin ──own shard──► this node's engine, then the leader that it names
//       ▲  └─other shard─► the leader as far as known, else the shard's nodes in turn
//       └── Again: the name has moved, or is frozen, or that node does not lead
//
// A node's own shard is the one in which its copy of the directory lists it as a replica. Without a
// copy it is the first, and all calls go there.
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

/// Any thread. While there is one shard, its replicas take no lock.
class ShardRoutes {
public:
    explicit ShardRoutes(NodeId self) : self_(self) {}

    void know(SharedDirectory directory);  // ignores an older one
    /// Takes what the first shard's leader says. Returns the leader of another shard that is
    /// thereby known to be replaced; 0: none.
    NodeId hint_leader(ShardId shard, NodeId leader);

    bool is_scaled() const { return is_scaled_; }  // `cluster.replicas` is set
    bool has_several_shards() const { return has_several_; }
    ShardId shard_of(const Call& call) const;
    std::vector<ShardId> shards_of(broker::Namespace space) const;
    std::vector<ShardId> live_shards() const;
    ShardReach reach_of(ShardId shard, const std::set<NodeId>& connected) const;
    bool is_removed(ShardId shard) const;
    /// Returns Lanes::Key::name for a command.
    std::uint32_t lane_of(const Call& call) const;
    /// Returns the leader of the call's shard as far as known; 0: none. `own_leader` leads this
    /// node's shard.
    NodeId leader_for(const Call& call, NodeId own_leader) const;

    /// Chooses the node for the first attempt, or for one after Routing::Again.
    Routing::Next begin(const Call& call, Routing& routing, NodeId tried, Steady now);
    /// Instead of `begin`: the attempt goes to `node`, which `leader_for` named.
    void begin_at(const Call& call, Routing& routing, NodeId node, Steady now) const;

    enum class Source : std::uint8_t { here, there };  // this node's engine, or another node
    /// Returns how to go on; nothing: the answer is final. That includes `moved` if the call names
    /// its shard.
    std::optional<Routing::Next> after(const Call& call, Routing& routing,
                                       const broker::Answer& answer, Source source, Steady now);

private:
    Routing::Next after_moved(const Call& call, Routing& routing, ShardId owner, Steady now);
    Routing::Next after_not_led(const Call& call, Routing& routing, NodeId leader, Source source,
                                Steady now);

    const NodeId self_;
    std::atomic<ShardId> own_{broker::first_shard};  // 0: this node is not a replica
    std::atomic<bool> is_scaled_ = false;
    std::atomic<bool> has_several_ = false;  // it stays so

    mutable std::mutex mutex_;
    ShardMap map_;
    std::map<ShardId, NodeId> hinted_;  // by the last `hint_leader`
};

}  // namespace cmq::cluster
