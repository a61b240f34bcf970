// cmd/server/backup.h: what backup, verify and repair share.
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
#include "node/node.h"
#include "store/files.h"

namespace cmq::cmd {

/// The latest backup in `directory` that is not later than `until`, or `directory` if it is one.
/// errors  not_found.
Result<std::filesystem::path> backup_in(store::Files& files, const std::filesystem::path& directory,
                                        Stamp until);

/// "7 to 9, 12". `messages` rise.
std::string ranges(const std::vector<broker::MessageId>& messages);

// A backup of several shards has a data directory for each, and this file, which lists them.
inline constexpr auto manifest_name = "shards.manifest";

std::string shard_folder(ShardId shard);
/// Returns the folders of shards that `place` has, by number.
Result<std::vector<std::filesystem::path>> shard_folders_in(store::Files& files,
                                                            const std::filesystem::path& place);
Status write_manifest(store::Files& files, const std::filesystem::path& backup);
/// Returns those of the manifest; `backup` itself if it has none. errors  corrupt, io.
Result<std::vector<std::filesystem::path>> data_directories_of(store::Files& files,
                                                               const std::filesystem::path& backup);

/// A node that has joined a cluster to copy it.
struct Copier {
    ShardId shard{};  // 0: the cluster has no shards
    node::Options options{};
    std::unique_ptr<node::Node> running{};
};

/// Pauses all shards, has each copier hold its log, and ends the pauses. `copiers` are sorted by
/// shard; `token` is new, and not 0. errors  unavailable: no log is held; try again.
Status hold_at_one_moment(const std::vector<Copier>& copiers, std::uint64_t token,
                          const StopSignal& stop);
/// Checks the copies once their nodes are gone. errors  unavailable: they do not fit together.
Status check_one_moment(store::Files& files, const std::vector<Copier>& copiers,
                        std::uint64_t token);

}  // namespace cmq::cmd
