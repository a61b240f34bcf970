// node/shards/directory_file.h: stores a node's copy of the cluster directory (the registry of
// nodes, namespaces and keys) on disk, so that the node can check keys and route requests while
// shard 1, which owns the registry, is down. The file has mode 0600; key secrets are encrypted.
//
//     u32 checksum | u8 format version | cluster id | full registry | appended changes ...
//
// Since format version 18, the full registry ends with the ids of the deleted namespaces.
//
// The checksum is the CRC32C of the version, id and full registry; since format version 16, each
// change's CRC32C is added to it. Rewriting the checksum commits a change. So an interrupted
// append is ignored, but the loss of a committed change, such as a key's revocation, is detected.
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

/// Saves `copy` to its file in the node's data directory `data`. Fails with `io` or `disk_full`.
Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy);

/// Saves the cluster's registry: appends changes to a file, and rewrites it when its size doubles.
class DirectoryWriter {
public:
    /// Saves `copy` to disk. After an `io` or `disk_full` error, the next call rewrites the file.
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

/// Returns the cluster id in this node's saved copy of the cluster's registry, or nothing if no
/// copy is saved. Fails if the file is corrupt or cannot be read.
Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data);

}  // namespace cmq::node
