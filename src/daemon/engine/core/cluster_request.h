// engine/core/cluster_request.h: requests to a group about its own members. Only its leader
// answers.
#pragma once

#include <string>
#include <variant>

#include "api/cluster.h"
#include "base/ids.h"
#include "broker/shards.h"

namespace cmq::engine {

/// A new node whose token was checked. Answered with broker::NodeAdded once the directory has it
/// and, unless nodes have posts (broker/shards.h), it is a learner of the group.
struct AddNode {
    std::string token;  // its id, 16 bytes
    Stamp token_expires;
    std::string peer_address, endpoint, zone;
    broker::NodeId replaces;  // 0: nobody; else the node that leaves once the new one is in sync
    broker::FormatVersion knows = broker::oldest_format;  // the newest that its program knows
    std::string key = {};  // the digest of its public key; with the same one it may ask again
    ShardId copies{};      // it makes a backup of that shard; 0: an ordinary node
};

/// DescribeCluster is answered with broker::ClusterView, DescribeShard with broker::ShardState,
/// PlanShard with broker::ShardPlan, RemoveShard with broker::ShardContents, the others with Done
/// when the change is committed (TransferLead: when another leads).
using ClusterRequest =
    std::variant<broker::DescribeCluster, AddNode, broker::RemoveNode, broker::TransferLead,
                 broker::DrainNode, broker::DescribeShard, broker::PlanShard, broker::RemoveShard>;

}  // namespace cmq::engine
