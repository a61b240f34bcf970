// recovery/backup.h: makes backups, and finds and reads them for restore, verify and repair.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "broker/rows/record.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "client/client.h"
#include "cluster/join/identity.h"
#include "node/node.h"
#include "recovery/joining.h"
#include "store/files.h"

namespace cmq::cmd {

struct BackupOptions {
    std::filesystem::path directory;
    BackupAddress address;
    bool without_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    bool follows = false;
    std::filesystem::path metrics_file;
};

/// What the command provides to a backup while it runs.
struct BackupContext {
    store::Files& files;
    client::Client& client;
    const std::string& endpoints;
    std::optional<Steady> deadline;
    const Interrupt& interrupt;
    Progress& progress;
    Notify notify;
};

struct BackupReport {
    std::filesystem::path path;  // empty: the command was interrupted
    Stamp moment;
    std::uint64_t messages = 0;
    Words lacking;  // shards and messages, for people
};

/// Checks the options, and locks their directory. errors  invalid, exists, busy, io.
Result<cluster::DirectoryLock> lock_for_backup(store::Files& files, const BackupOptions& options);
/// Makes a dated backup in the locked directory.
Result<BackupReport> back_up(const BackupOptions& options, const BackupContext& with);

/// The latest backup in `directory` that is not later than `until`, or `directory` if it is one.
/// errors  not_found.
Result<std::filesystem::path> backup_in(store::Files& files, const std::filesystem::path& directory,
                                        Stamp until);

/// "7 to 9, 12". `messages` rise.
std::string ranges(const std::vector<broker::MessageId>& messages);

// A backup of several shards has a data directory for each, and this file, which lists them
// and those that a partial backup lacks.
inline constexpr auto manifest_name = "shards.manifest";

std::string shard_folder(ShardId shard);
/// Returns the folders of shards that `place` has, by number.
Result<std::vector<std::filesystem::path>> shard_folders_in(store::Files& files,
                                                            const std::filesystem::path& place);
Status write_manifest(store::Files& files, const std::filesystem::path& backup,
                      const std::vector<ShardId>& missing);

struct Manifest {
    std::vector<std::filesystem::path> folders{};  // the backup itself, if it has no such file
    std::vector<ShardId> missing{};
};
/// errors  corrupt, io.
Result<Manifest> read_manifest(store::Files& files, const std::filesystem::path& backup);
/// "shard 2, shard 5".
std::string shard_names(const std::vector<ShardId>& shards);

/// Returns the data directory of shard `joining.copies` in the latest backup that has one, as
/// `backup_in` does. If none has, it asks the cluster which shard had those queues before a split.
/// `secrets` is a file of cluster secrets; empty: those of the backup.
Result<std::filesystem::path> shard_backup_in(store::Files& files,
                                              const std::filesystem::path& directory, Stamp until,
                                              const Joining& joining,
                                              const std::filesystem::path& secrets);
/// Makes the verified copy in `joining.data` the only node of shard `joining.copies` in its running
/// cluster. Returns the shard that it was a copy of. Changes `joining` as ask_from_here does.
Result<ShardId> restore_into_cluster(store::Files& files, Joining& joining,
                                     const std::filesystem::path& secrets, const Notify& notify);

/// A node that has joined a cluster to copy it.
struct Copier {
    ShardId shard{};  // 0: the cluster has no shards
    node::Options options{};
    std::unique_ptr<node::Node> running{};
};

/// The shards of a backup that is being made.
struct Copies {
    std::vector<Copier> copiers{};  // sorted by shard
    std::vector<ShardId> missing{};
};

/// Pauses all shards, has each copier hold its log, and ends the pauses. `token` is new, and not 0.
/// errors  unavailable: no log is held; try again.
Status hold_at_one_moment(const Copies& copies, std::uint64_t token, const StopSignal& stop);
/// Checks the copies once their nodes are gone. errors  unavailable: they do not fit together.
Status check_one_moment(store::Files& files, const Copies& copies, std::uint64_t token);

}  // namespace cmq::cmd
