// cluster/shards/restoration.h: admits a node that brings the backup of a lost shard.
//
//     the contacted node                  polls all nodes: no replica of the lost shard may answer
//     the lowest shard that has a leader  lists the new node in place of the shard's old ones
//     the new node                        raises the shard's epoch (repair count), see recovery.h
//
// While the first shard is lost or recovering, no log can commit the new node list. The leader then
// issues a provisional node registry, which spreads like any other. Its version is above every
// version that the first shard can have written, and below those of the first shard's next epoch.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cluster/shards/agent.h"

namespace cmq::cluster {

/// Admits a node that restores a lost shard from a backup, and calls `done` with a node registry
/// that lists it. Idempotent. If `request.shard` is 0, only that answer lists the node.
/// errors  not_found: the shard is not live; exists: a node of it answers; unavailable: try again.
void admit_restored(Surroundings& surroundings, ShardAgent& agent, RestoreShard request,
                    std::function<void(Result<broker::DirectoryCopy>)> done);

/// Returns the id of the node whose key is `key` in the node registry `head`; 0 if there is none.
NodeId node_with_key(const broker::DirectoryHead& head, std::string_view key);
std::vector<NodeId> nodes_posted_to(const broker::DirectoryHead& head, ShardId shard);

/// Returns the node registry `copy` at a new version, with the restoring node in place of the lost
/// shard's nodes.
broker::DirectoryCopy provisional_directory(broker::DirectoryCopy copy,
                                            const RestoreShard& request);

/// Returns a new epoch (repair count) for `shard`: above `own` and all that `head` has for it.
ShardEpoch next_epoch(const broker::DirectoryHead& head, ShardId shard, ShardEpoch own);

}  // namespace cmq::cluster
