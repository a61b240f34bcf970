// recovery/backup_follow.h: `cmq backup --follow` runs a node per shard to keep a backup current.
//
//     DIR/shards.manifest      lists the complete copies, so DIR is a backup like any other
//     DIR/shard-N              a complete copy, kept current by replicating the shard's log
//     DIR/unfinished/shard-N   a new copy, until it replaces DIR/shard-N
//     DIR/following            the time up to which all copies are current
#pragma once

#include <functional>
#include <optional>

#include "recovery/backup.h"

namespace cmq::cmd {

inline constexpr auto following_name = "following";

struct FollowOptions {
    std::filesystem::path directory{}, metrics_file{};
    BackupAddress address{};
    std::function<Result<client::Options>()> client_options{};  // called for each new connection
    Notify notify{};
    /// Called about once a second with the time up to which the backup is current, and its lag.
    std::function<void(Stamp, std::chrono::milliseconds)> report{};
    /// Creates a node at the given path and adds it to the given shard. The caller starts it.
    std::function<Status(client::Client&, const client::ClusterDetails&,
                         const std::filesystem::path&, ShardId)>
        join{};
    /// Removes the node with the given data directory from the cluster, if it is a member.
    std::function<Status(client::Client&, const std::filesystem::path&)> leave{};
};

/// Updates a backup from a cluster until `stop` or a permanent error. The caller locks the backup.
Status follow_cluster(const FollowOptions& options, const StopSignal& stop);
/// Runs `cmq backup --follow`: keeps a backup current by running an extra replica of each shard.
Status follow_backup(const BackupOptions& options, const BackupContext& with,
                     FollowOptions following);
/// Returns seconds with one decimal, such as "1.5".
std::string in_tenths(std::chrono::milliseconds time);

/// Returns the time up to which the backup in `directory` is current; nothing if the backup is not
/// from `cmq backup --follow`. Fails with `busy` if that command is still running, and with
/// `not_found` if it never completed a backup.
Result<std::optional<Stamp>> followed_until(store::Files& files,
                                            const std::filesystem::path& directory);

/// Writes `moment`, the time of the last complete backup, to `file` (if set) as a Prometheus gauge.
Status write_backup_metrics(const std::filesystem::path& file,
                            const std::filesystem::path& directory, Stamp moment);
Status check_metrics_file(const std::filesystem::path& file);

}  // namespace cmq::cmd
