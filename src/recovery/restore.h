// recovery/restore.h: `cmq restore` makes a broker, or one shard of a cluster, from a backup.
#pragma once

#include "cli/progress.h"
#include "node/repair/offline.h"
#include "recovery/joining.h"

namespace cmq::cmd {

struct RestoreOptions {
    Joining joining;
    std::filesystem::path secrets;
    bool new_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    /// Creates a progress display; called for each data directory that is restored.
    std::function<std::unique_ptr<Progress>()> new_progress;
    Notify notify;
};

struct Restored {
    engine::StateReport contents;
    std::vector<Configured> configured;  // each new node's configuration file and credentials
    Joining first;                       // the data directory and addresses of the first new node
    std::vector<ShardId> missing;        // the shards that a partial backup lacks
    ShardId saved{};                     // the shard that was backed up; set only by restore_shard
};

/// Makes a new cluster from `backup`, with one node for each shard.
Result<Restored> restore_cluster(store::Files& files, const RestoreOptions& options,
                                 const std::filesystem::path& backup);
/// Restores one shard of a running cluster from the backed-up data directory `source`. `there`
/// describes the new node, which becomes the shard's only replica.
Result<Restored> restore_shard(store::Files& files, const RestoreOptions& options,
                               const std::filesystem::path& source, const Joining& there);

}  // namespace cmq::cmd
