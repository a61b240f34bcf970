// cluster/shards/restoration.h: admits a node that brings the backup of a lost shard.
//
//     the asked node                      takes a census: no replica of that shard may answer
//     the lowest shard that has a leader  lists the new node in place of the shard's old ones
//     the new node                        begins an epoch, as a survivor does (recovery.h)
//
// While the first shard is lost or recovers, no log can take that change. The leader then issues a
// provisional directory, which spreads like any other. Its version is above all that the first
// shard can have written, and below those of its next epoch.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cluster/shards/agent.h"

namespace cmq::cluster {

/// Calls `done` with a directory that lists the node. A request may be repeated.
/// With shard 0 it only reads the directory: the node is listed in the answer, and nowhere else.
/// errors  not_found: the shard is not live; exists: a node of it answers; unavailable: try again.
void admit_restored(Surroundings& surroundings, ShardAgent& agent, RestoreShard request,
                    std::function<void(Result<broker::DirectoryCopy>)> done);

/// Returns the id under which `head` lists the node with this key; 0: it does not.
NodeId node_with_key(const broker::DirectoryHead& head, std::string_view key);
std::vector<NodeId> nodes_posted_to(const broker::DirectoryHead& head, ShardId shard);

broker::DirectoryCopy provisional_directory(broker::DirectoryCopy copy,
                                            const RestoreShard& request);

/// Returns an epoch above `own` and all that `head` knows of the shard.
ShardEpoch next_epoch(const broker::DirectoryHead& head, ShardId shard, ShardEpoch own);

}  // namespace cmq::cluster
