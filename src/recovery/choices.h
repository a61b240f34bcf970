// recovery/choices.h: the decisions of backup and restore that need no file and no connection.
#pragma once

#include "client/admin.h"
#include "node/offline.h"
#include "recovery/backup.h"

namespace cmq::cmd {

/// Returns where a node can join: the HTTPS URLs among `endpoints` and those of the running nodes.
std::string endpoints_for_join(const std::string& endpoints, const client::ClusterDetails& cluster);
/// Returns the live shards that have no leader, or are recovering.
std::vector<ShardId> stopped_shards(const client::ClusterDetails& cluster);
/// Returns the shards that a backup omits because they are down.
/// errors  unavailable: a shard that the backup needs is down.
Result<std::vector<ShardId>> shards_left_out(const client::ClusterDetails& cluster,
                                             std::optional<std::uint16_t> only_shard,
                                             bool is_partial);

/// Checks that the backup has all shards, or with `is_partial` at least the first shard.
/// errors  invalid: the backup lacks too much to become a cluster.
Status check_is_whole(const std::filesystem::path& backup, const Manifest& manifest,
                      bool is_partial);
/// Returns where the node for each of several shards will live and listen. errors  invalid.
Result<std::vector<Joining>> nodes_for_shards(const Joining& joining,
                                              const std::vector<std::filesystem::path>& sources);
/// Returns whether the backup whose log ends at `end` is of a shard in `lineage` (a shard and its
/// ancestors), and still has the queues that splits passed down that line.
bool has_queues_of(const engine::EndOfLog& end, const std::vector<ShardId>& lineage);

}  // namespace cmq::cmd
