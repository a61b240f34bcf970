// cluster/shards/shard_map.h: where a node sends a request first, and what it learns from the
// answers. Pure; the router guards it with a mutex. It may be stale: that costs a hop, because the
// shard that is asked checks the owner itself.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "broker/shards.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

/// How many of a shard's nodes a node is connected to.
enum class ShardReach : std::uint8_t {
    majority,
    minority,  // but it reaches most other nodes, so the fault is the shard's
    cut_off,   // neither; another node may do better
};

class ShardMap {
public:
    void learn(SharedDirectory directory);
    void learn_owner(const broker::OwnedName& name, ShardId shard);
    void learn_leader(ShardId shard, NodeId leader);  // ignored unless it has a post there

    bool has_several_shards() const;  // planned ones count
    ShardId shard_of(const broker::OwnedName& name) const;
    std::vector<ShardId> shards_of(broker::Namespace space) const;
    std::vector<ShardId> live_shards() const;  // rising, like those of a namespace
    bool is_removed(ShardId shard) const;

    /// A node that the directory does not list counts as a spare.
    broker::NodePost post_of(NodeId node) const;
    bool has_node(ShardId shard, NodeId node) const;  // one that may lead it
    NodeId leader_of(ShardId shard) const;            // may be a guess; 0: there is none
    /// The leader as far as known; if that is `tried`, the shard's nodes in turn. 0: none is known.
    NodeId node_to_ask(ShardId shard, NodeId tried);
    ShardReach reach_of(ShardId shard, const std::set<NodeId>& connected) const;

private:
    SharedDirectory directory_{};
    broker::Owners owners_{};  // that answers named, and the directory does not have yet
    std::map<ShardId, std::vector<NodeId>> nodes_{};  // in the order in which they are asked
    std::map<ShardId, NodeId> leaders_{};
};

}  // namespace cmq::cluster
