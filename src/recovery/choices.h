// recovery/choices.h: the decisions of backup and restore that need no file and no connection.
#pragma once

#include "client/admin.h"
#include "node/offline.h"
#include "recovery/backup.h"

namespace cmq::cmd {

/// Returns those of `endpoints` and of the running nodes through which a node can join: HTTPS only.
std::string endpoints_for_join(const std::string& endpoints, const client::ClusterDetails& cluster);
/// Returns the live shards that have no leader, or are recovering.
std::vector<ShardId> stopped_shards(const client::ClusterDetails& cluster);
/// errors  unavailable: a shard that the backup needs is down.
Result<std::vector<ShardId>> shards_left_out(const client::ClusterDetails& cluster,
                                             std::optional<std::uint16_t> only_shard,
                                             bool is_partial);

/// errors  invalid: the backup lacks too much to become a cluster.
Status check_is_whole(const std::filesystem::path& backup, const Manifest& manifest,
                      bool is_partial);
/// Returns where the node for each of several shards will live and listen. errors  invalid.
Result<std::vector<Joining>> nodes_for_shards(const Joining& joining,
                                              const std::vector<std::filesystem::path>& sources);
/// Whether the copy is of a shard in `lineage`, and has not trimmed what it passed down that line.
bool has_queues_of(const engine::EndOfLog& end, const std::vector<ShardId>& lineage);

}  // namespace cmq::cmd
