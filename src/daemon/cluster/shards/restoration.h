// cluster/shards/restoration.h: admits a node that brings the backup of a lost shard.
//
// The node that gets the request checks that no replica of the lost shard answers. The leader of
// the lowest-numbered working shard then replaces those replicas with the new node in the cluster's
// registry. The new node raises the shard's epoch, which fences off the old replicas.
//
// Only the first shard can commit the registry. While that shard is lost or recovering, the leader
// that admits the node distributes an uncommitted registry. That registry's version is above any
// that the first shard can have written, and below any that it will write in its next epoch.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cluster/shards/agent.h"

namespace cmq::cluster {

/// Admits a node that restores a lost shard from a backup, and passes `done` the cluster's registry
/// with that node added. Idempotent. If `request.shard` is 0, no shard is restored and the cluster
/// is not changed: the node gets a private copy of the registry that lists only itself.
/// Fails with not_found (no such shard), exists (a replica still runs) or unavailable (try again).
void admit_restored(Surroundings& surroundings, ShardAgent& agent, RestoreShard request,
                    std::function<void(Result<broker::DirectoryCopy>)> done);

/// Returns the id of the node whose public key has the digest `key`; 0 if `head` lists none.
NodeId node_with_key(const broker::DirectoryHead& head, std::string_view key);
std::vector<NodeId> nodes_posted_to(const broker::DirectoryHead& head, ShardId shard);

/// Returns `copy`, the cluster's registry, with `request.node` replacing all nodes of the shard
/// `request.shard`, and with a higher version.
broker::DirectoryCopy provisional_directory(broker::DirectoryCopy copy,
                                            const RestoreShard& request);

/// Returns a new epoch (fencing number) for `shard`, above `own` and above its epochs in `head`.
ShardEpoch next_epoch(const broker::DirectoryHead& head, ShardId shard, ShardEpoch own);

}  // namespace cmq::cluster
