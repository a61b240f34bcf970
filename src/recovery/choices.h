// recovery/choices.h: the decisions of backup and restore that need no file and no connection.
#pragma once

#include "node/repair/offline.h"
#include "recovery/backup.h"

namespace cmq::cmd {

/// Returns the HTTPS URLs for joining `cluster`: those in `endpoints` and those of running nodes.
std::string endpoints_for_join(const std::string& endpoints, const client::ClusterDetails& cluster);
/// Returns the shards that should be serving, but have no leader or are recovering.
std::vector<ShardId> stopped_shards(const client::ClusterDetails& cluster);
/// Returns the shards that a backup omits: all but `only_shard` if given, else those that are down,
/// which requires `is_partial`. Fails with `unavailable` if shard 1 or a required shard is down.
Result<std::vector<ShardId>> shards_left_out(const client::ClusterDetails& cluster,
                                             std::optional<std::uint16_t> only_shard,
                                             bool is_partial);

/// Fails with `invalid` if the backup lacks a shard. If `is_partial` is set, only the first shard,
/// which holds the cluster's registry, is required.
Status check_is_whole(const std::filesystem::path& backup, const Manifest& manifest,
                      bool is_partial);
/// Returns a data directory and port for restoring each shard backup in `sources`. Fails with
/// `invalid` if `joining` sets an address that fits only one node, or its port is too high.
Result<std::vector<Joining>> nodes_for_shards(const Joining& joining,
                                              const std::vector<std::filesystem::path>& sources);
/// Returns whether the backup whose log ends at `end` has the queues of shard `lineage[0]`. The
/// rest of `lineage` lists the shards it was split from; their backups have them before the split.
bool has_queues_of(const engine::EndOfLog& end, const std::vector<ShardId>& lineage);

}  // namespace cmq::cmd
