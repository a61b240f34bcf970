// recovery/backup_follow.h: `cmq backup --follow` keeps the nodes of a backup running (D13h).
//
//     DIR/shards.manifest      lists the whole copies, so DIR is a backup like any other
//     DIR/shard-N              a whole copy, whose node takes only entries of the log
//     DIR/unfinished/shard-N   a new copy, until it takes the place of that one
//     DIR/following            the time up to which all copies are current
#pragma once

#include <functional>
#include <optional>

#include "cli/cli.h"
#include "cli/print.h"
#include "recovery/backup.h"

namespace cmq::cmd {

inline constexpr auto following_name = "following";

struct FollowOptions {
    std::filesystem::path directory{}, metrics_file{};
    BackupAddress address{};
    /// Has a new node for the shard join, in that directory. It must not be running afterwards.
    std::function<Status(client::Client&, const client::ClusterDetails&,
                         const std::filesystem::path&, ShardId)>
        join{};
    /// Removes the node of that directory from the cluster, if it is a member.
    std::function<Status(client::Client&, const std::filesystem::path&)> leave{};
};

/// Runs until `stop`, or an error that waiting would not cure. The caller has locked the directory.
Status follow_cluster(Context& context, const FollowOptions& options, const StopSignal& stop);

/// Returns the time up to which `directory` is current; nothing if it is no follower's.
/// errors  busy: the follower is running; not_found: it has no whole copy yet.
Result<std::optional<Stamp>> followed_until(store::Files& files,
                                            const std::filesystem::path& directory);

/// Writes the metric of a dated backup in `directory`, unless `file` is empty.
Status write_backup_metrics(const std::filesystem::path& file,
                            const std::filesystem::path& directory, Stamp moment);
Status check_metrics_file(const std::filesystem::path& file);

}  // namespace cmq::cmd
