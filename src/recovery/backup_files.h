// recovery/backup_files.h: what backup and restore both do with the files of a backup.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/repair/offline.h"

namespace cmq::cmd {

inline constexpr auto unfinished = "unfinished";  // the subdirectory for an incomplete backup
/// A directory at the top of every ext4 volume, which only the superuser may read.
inline constexpr auto lost_and_found = "lost+found";
inline constexpr std::uint64_t MiB = 1u << 20;

/// Returns the total size of the files under `directory`. Files may come and go during the scan.
std::uint64_t bytes_in(const std::filesystem::path& directory);
Status discard(const std::filesystem::path& directory);
/// Returns the first problem in `report`; empty if there is none.
std::string problem_in(const node::VerifyReport& report);
/// Returns the newest timestamped backup in `directory` for each cluster other than the one that
/// `backup` was made of, newest first. Backups that cannot be read are skipped.
std::vector<std::filesystem::path> backups_of_other_clusters(store::Files& files,
                                                             const std::filesystem::path& directory,
                                                             const std::filesystem::path& backup);
/// Returns the id of the cluster that `backup` was made of; empty if it cannot be read.
std::string cluster_of_backup(store::Files& files, const std::filesystem::path& backup);

}  // namespace cmq::cmd
