// node/shards/directory_file.h: stores a node's copy of the cluster directory (the registry of
// nodes, namespaces and keys) on disk. The copy lets the node check keys and route requests while
// the first shard, which owns the registry, is down, even after a restart.
//
//     u32 checksum | u8 format | cluster | broker::DirectoryCopy | broker::DirectoryChange ...
//
// Since format version 18, the numbers of the deleted namespaces follow the copy.
//
// The checksum is the CRC32C of the next three fields, plus that of each change (since version 16).
// Updating it commits a change. So an interrupted append is ignored, whereas the loss of a
// committed change, which may have revoked a key, shows as damage.
//
// The secrets of keys are encrypted in the file, as they are in the state. The file has mode 0600.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "cluster/shards/surroundings.h"
#include "store/files.h"

namespace cmq::node {

std::filesystem::path directory_file(const std::filesystem::path& data);

/// Writes `copy` of the cluster's registry to its file in directory `data`. errors  io, disk_full.
Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy);

/// Saves the cluster's registry: appends changes to a file, and rewrites it when its size doubles.
class DirectoryWriter {
public:
    /// Saves the cluster's registry. errors  io, disk_full; the next call then rewrites the file.
    Status write(store::Files& files, const std::filesystem::path& data,
                 std::string_view cluster_id, const broker::DirectoryCopy& copy);

private:
    Status append(store::Files& files, const std::filesystem::path& data,
                  const broker::DirectoryChange& change);

    std::optional<broker::DirectoryCopy> written_;
    std::uint32_t checksum_ = 0;
    std::uint64_t size_ = 0, rewrite_at_ = 0;
};

/// Reads this node's copy of the cluster's registry. Returns null if the file is missing or belongs
/// to another cluster, as it may after a restore from a backup. errors  corrupt, io.
Result<cluster::SharedDirectory> read_directory(store::Files& files,
                                                const std::filesystem::path& data,
                                                std::string_view cluster_id);

/// Returns the cluster id in the node's registry file; nothing without a file. errors  corrupt, io.
Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data);

}  // namespace cmq::node
