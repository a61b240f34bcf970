// cluster/shards/shard_map.h: a node's routing cache, which learns from the answers to requests.
// The router guards it with a mutex. A stale entry only costs an extra hop, because each shard
// checks that it owns the requested queue or topic.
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
    minority,  // this node reaches most nodes outside the shard, but no majority within it
    cut_off,   // this node may be isolated: it reaches too few nodes in the shard or elsewhere
};

/// A routing cache: the shard that owns each queue or topic, and each shard's nodes and leader.
class ShardMap {
public:
    void learn(SharedDirectory directory);
    void learn_owner(const broker::OwnedName& name, ShardId shard);
    void learn_leader(ShardId shard, NodeId leader);  // ignores a node not assigned to `shard`

    bool has_several_shards() const;  // shards that are only planned count, too
    ShardId shard_of(const broker::OwnedName& name) const;
    std::vector<ShardId> shards_of(broker::Namespace space) const;
    std::vector<ShardId> live_shards() const;  // the shards in service, in ascending order
    bool is_removed(ShardId shard) const;

    /// Returns the shard and role of `node`. An unknown node counts as a spare, which has no shard.
    broker::NodePost post_of(NodeId node) const;
    bool has_node(ShardId shard, NodeId node) const;  // true if `node` could lead `shard`
    NodeId leader_of(ShardId shard) const;            // may be a guess; 0: no leader is known
    /// Returns the presumed leader of `shard`. If that is unknown or equals `tried`, picks the
    /// shard's nodes round-robin. Returns 0 if the shard has no known nodes.
    NodeId node_to_ask(ShardId shard, NodeId tried);
    ShardReach reach_of(ShardId shard, const std::set<NodeId>& connected) const;

private:
    SharedDirectory directory_{};
    broker::Owners owners_{};  // the shard of each queue or topic, if learned from a redirect
    std::map<ShardId, std::vector<NodeId>> nodes_{};  // each shard's nodes, in the order to try
    std::map<ShardId, NodeId> leaders_{};
};

}  // namespace cmq::cluster
