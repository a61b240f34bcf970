// recovery/restore.h: `cmq restore` makes a broker, or one shard of a cluster, from a backup.
#pragma once

#include "cli/progress.h"
#include "node/offline.h"
#include "recovery/joining.h"

namespace cmq::cmd {

struct RestoreOptions {
    Joining joining;
    std::filesystem::path secrets;
    bool new_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    std::function<std::unique_ptr<Progress>()> new_progress;  // called for each data directory
    Notify notify;
};

struct Restored {
    engine::StateReport contents;
    std::vector<Configured> configured;  // one for each new node
    Joining first;                       // where the first new node lives and listens
    std::vector<ShardId> missing;        // the shards that a partial backup lacks
    ShardId saved{};                     // by restore_shard: the shard that was backed up
};

/// Makes a new cluster from `backup`, with one node for each shard.
Result<Restored> restore_cluster(store::Files& files, const RestoreOptions& options,
                                 const std::filesystem::path& backup);
/// Makes the node `there` from the data directory `source`, as the only node of its shard in a
/// running cluster.
Result<Restored> restore_shard(store::Files& files, const RestoreOptions& options,
                               const std::filesystem::path& source, const Joining& there);

}  // namespace cmq::cmd
