// engine/members/posts.h: which nodes belong to a shard by the layout that it has adopted. Pure.
//
// The first shard's leader decides the posts (cluster/shards/steward.h). Each shard's leader brings
// its members in line with them, by the rules of engine/members/membership.h.
#pragma once

#include <vector>

#include "broker/shards.h"
#include "engine/members/membership.h"

namespace cmq::engine {

broker::NodePost post_of(const broker::ShardLayout& layout, NodeId node);

/// Returns the latest incarnation of `node` if that is another one; else null.
const broker::NodeEntry* successor_of(const std::vector<broker::NodeEntry>& nodes, NodeId node);

/// `members` are those of `shard` now.
Postings postings_of(const broker::ShardLayout& layout, const std::vector<broker::NodeEntry>& nodes,
                     ShardId shard, const std::vector<Member>& members);

/// Whether the layout knows of the shard's last repair. Until then it lists members that are lost.
bool knows_epoch(const broker::ShardLayout& layout, ShardId shard, ShardEpoch epoch);

/// Returns the request with which a released node asks for its next incarnation. It is the same
/// each time, so it may be repeated. The node keeps its key and its addresses.
AddNode renewal_request(const broker::NodeEntry& self, Stamp now);

/// Returns the incarnation that `self` has asked for, once `nodes` list it; else 0.
NodeId renewed_id(const std::vector<broker::NodeEntry>& nodes, const broker::NodeEntry& self);

}  // namespace cmq::engine
