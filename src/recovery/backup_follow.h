// recovery/backup_follow.h: `cmq backup --follow` keeps the nodes of a backup running (D13h).
//
//     DIR/shards.manifest      lists the whole copies, so DIR is a backup like any other
//     DIR/shard-N              a whole copy, whose node takes only entries of the log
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
    std::function<Result<client::Options>()> client_options{};  // read again for each connection
    Notify notify{};
    /// Gets the time up to which the copy is current, and its lag, about once a second.
    std::function<void(Stamp, std::chrono::milliseconds)> report{};
    /// Joins a new node to the shard, with its data at the given path, and leaves the node stopped.
    std::function<Status(client::Client&, const client::ClusterDetails&,
                         const std::filesystem::path&, ShardId)>
        join{};
    /// Removes the node with the given data directory from the cluster, if it is a member.
    std::function<Status(client::Client&, const std::filesystem::path&)> leave{};
};

/// Keeps the backup current until `stop` or a permanent error. The caller has locked the directory.
Status follow_cluster(const FollowOptions& options, const StopSignal& stop);
/// Calls follow_cluster, with a `join` and a `leave` that work as those of a dated backup do.
Status follow_backup(const BackupOptions& options, const BackupContext& with,
                     FollowOptions following);
/// Returns seconds with one decimal, such as "1.5".
std::string in_tenths(std::chrono::milliseconds time);

/// Returns the time up to which `directory` is current; nothing if --follow did not write it.
/// errors  busy: the follower is running; not_found: it has no whole copy yet.
Result<std::optional<Stamp>> followed_until(store::Files& files,
                                            const std::filesystem::path& directory);

/// Writes the metric of a dated backup in `directory`, unless `file` is empty.
Status write_backup_metrics(const std::filesystem::path& file,
                            const std::filesystem::path& directory, Stamp moment);
Status check_metrics_file(const std::filesystem::path& file);

}  // namespace cmq::cmd
