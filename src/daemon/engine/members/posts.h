// engine/members/posts.h: derives a shard's intended members from node assignments, without I/O.
//
// The first shard's leader assigns nodes to shards (cluster/shards/steward.h). Each shard's leader
// adjusts its Raft membership to the assignments, by the rules of engine/members/membership.h.
#pragma once

#include <vector>

#include "broker/shards.h"
#include "engine/members/membership.h"

namespace cmq::engine {

broker::NodePost post_of(const broker::ShardLayout& layout, NodeId node);

/// Returns the newest entry in `nodes` that replaces `node` under a new id; null if there is none.
const broker::NodeEntry* successor_of(const std::vector<broker::NodeEntry>& nodes, NodeId node);

/// Returns the nodes that must join or leave `shard` so that its `members` match the layout.
Postings postings_of(const broker::ShardLayout& layout, const std::vector<broker::NodeEntry>& nodes,
                     ShardId shard, const std::vector<Member>& members);

/// Returns whether `layout` is current for the shard, whose `epoch` rises when it is repaired after
/// losing nodes. An outdated layout still lists the lost nodes.
bool knows_epoch(const broker::ShardLayout& layout, ShardId shard, ShardEpoch epoch);

/// Returns the request that registers `self` under a new node id, so that it can join another
/// shard. The node keeps its addresses and its public key. The request is safe to repeat.
AddNode renewal_request(const broker::NodeEntry& self, Stamp now);

/// Returns the new id under which `self` has asked to rejoin, once `nodes` lists it; otherwise 0.
NodeId renewed_id(const std::vector<broker::NodeEntry>& nodes, const broker::NodeEntry& self);

}  // namespace cmq::engine
