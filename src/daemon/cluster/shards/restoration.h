// cluster/shards/restoration.h: admits a node that brings the backup of a lost shard.
//
// The node that gets the request checks that no replica of the lost shard answers. The leader of
// the lowest-numbered working shard then lists the new node in the node registry, in place of the
// lost ones. The new node raises the shard's epoch, which fences off the old replicas.
//
// Only shard 1 can commit the registry. While it is lost or recovering, the same leader distributes
// an uncommitted registry instead. Its version is above every version that shard 1 can have
// written, and below those of shard 1's next epoch.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cluster/shards/agent.h"

namespace cmq::cluster {

/// Admits a node that restores a lost shard from a backup, and calls `done` with a node registry
/// that lists it. Idempotent. If `request.shard` is 0, the cluster is not changed: the node only
/// gets a private copy of the registry, in which it is the sole node.
/// Fails with not_found (no such shard), exists (a replica still runs) or unavailable (try again).
void admit_restored(Surroundings& surroundings, ShardAgent& agent, RestoreShard request,
                    std::function<void(Result<broker::DirectoryCopy>)> done);

/// Returns the id of the node in the registry `head` whose public key has the digest `key`, or 0.
NodeId node_with_key(const broker::DirectoryHead& head, std::string_view key);
std::vector<NodeId> nodes_posted_to(const broker::DirectoryHead& head, ShardId shard);

/// Returns the node registry `copy` at a new version, with the restoring node in place of the lost
/// shard's nodes.
broker::DirectoryCopy provisional_directory(broker::DirectoryCopy copy,
                                            const RestoreShard& request);

/// Returns an epoch for `shard` that is higher than both `own` and any recorded in `head`.
ShardEpoch next_epoch(const broker::DirectoryHead& head, ShardId shard, ShardEpoch own);

}  // namespace cmq::cluster
