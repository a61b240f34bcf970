// node/shards/directory_file.h: a node's copy of the directory, on disk. With it a node checks keys
// and routes requests while the first shard is down, also after a restart.
//
//     u32 CRC32C of the rest | u8 format | cluster | broker::DirectoryCopy
//
// Secrets of keys are sealed in it, as they are in the state. It has mode 0600.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "cluster/shards/surroundings.h"
#include "store/files.h"

namespace cmq::node {

std::filesystem::path directory_file(const std::filesystem::path& data);

/// errors  io, disk_full.
Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy);

/// Returns null if there is none, or it is that of another cluster: the node may have been restored
/// from a backup since. errors  corrupt, io.
Result<cluster::SharedDirectory> read_directory(store::Files& files,
                                                const std::filesystem::path& data,
                                                std::string_view cluster_id);

/// Returns the cluster that the file names; nothing if there is no file. errors  corrupt, io.
Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data);

}  // namespace cmq::node
