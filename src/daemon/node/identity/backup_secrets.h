// node/identity/backup_secrets.h: takes the secrets out of a backup, and gives a restored copy
// secrets again.
//
// Such a backup keeps the files with client keys, sealed under the root key, so that a restore with
// the cluster secrets is like any other.
#pragma once

#include <filesystem>

#include "base/result.h"
#include "store/files.h"

namespace cmq::node {

/// `data` is the directory of a node that joined, and has stopped.
Status remove_secrets(store::Files& files, const std::filesystem::path& data);
Result<bool> lacks_secrets(store::Files& files, const std::filesystem::path& data);

/// Takes the secrets from `file`. If that has only the root key, the copy gets a new CA.
/// errors  invalid: they are not those of the backup; corrupt, not_found, io.
Status restore_secrets(store::Files& files, const std::filesystem::path& data,
                       const std::filesystem::path& file);
/// Makes a new CA, root key and first client key. What the old root key sealed stays unreadable.
Status replace_secrets(store::Files& files, const std::filesystem::path& data);
/// Gives `data` the secrets that one of the two has given to `first`: the shards of a cluster need
/// the same ones.
Status share_secrets(store::Files& files, const std::filesystem::path& first,
                     const std::filesystem::path& data);

}  // namespace cmq::node
