// node/shards/directory_file.h: a node's copy of the directory, on disk. With it a node checks keys
// and routes requests while the first shard is down, also after a restart.
//
//     u32 checksum | u8 format | cluster | broker::DirectoryCopy | broker::DirectoryChange ...
//
// Since format 18, the numbers of the deleted namespaces follow the copy.
//
// The checksum is the CRC32C of the next three fields, plus that of each change (since version 16).
// Updating it commits a change. So an interrupted append is ignored, whereas the loss of a
// committed change, which may have revoked a key, shows as damage.
//
// Secrets of keys are sealed in it, as they are in the state. It has mode 0600.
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

/// errors  io, disk_full.
Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy);

/// Keeps the file current. It appends changes until they take as much room as the copy.
class DirectoryWriter {
public:
    /// errors  io, disk_full; the next call then writes the whole file.
    Status write(store::Files& files, const std::filesystem::path& data,
                 std::string_view cluster_id, const broker::DirectoryCopy& copy);

private:
    Status append(store::Files& files, const std::filesystem::path& data,
                  const broker::DirectoryChange& change);

    std::optional<broker::DirectoryCopy> written_;
    std::uint32_t checksum_ = 0;
    std::uint64_t size_ = 0, rewrite_at_ = 0;
};

/// Returns null if there is none, or it is that of another cluster: the node may have been restored
/// from a backup since. errors  corrupt, io.
Result<cluster::SharedDirectory> read_directory(store::Files& files,
                                                const std::filesystem::path& data,
                                                std::string_view cluster_id);

/// Returns the cluster that the file names; nothing if there is no file. errors  corrupt, io.
Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data);

}  // namespace cmq::node
