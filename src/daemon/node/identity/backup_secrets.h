// node/identity/backup_secrets.h: removes the cluster secrets from a backup, and adds secrets again
// at a restore.
//
// Such a backup still contains the clients' access keys, but encrypted under the root key, one of
// the cluster secrets. A restore that is given those secrets decrypts the access keys again.
#pragma once

#include <filesystem>

#include "base/result.h"
#include "store/files.h"

namespace cmq::node {

/// Deletes the cluster secrets from the backup in `data`, a stopped backup node's data directory.
Status remove_secrets(store::Files& files, const std::filesystem::path& data);
Result<bool> lacks_secrets(store::Files& files, const std::filesystem::path& data);

/// Copies the cluster secrets from `file` into the backup directory `data`. If `file` has only the
/// root encryption key, the backup gets a new CA. Fails with `invalid` if the secrets do not belong
/// to this backup, and with `corrupt`, `not_found` or `io` if a file is damaged or inaccessible.
Status restore_secrets(store::Files& files, const std::filesystem::path& data,
                       const std::filesystem::path& file);
/// Writes a new CA, root encryption key and initial access key into the backup directory `data`.
/// Whatever the old root key encrypted cannot be decrypted with the new one.
Status replace_secrets(store::Files& files, const std::filesystem::path& data);
/// Copies the cluster secrets from the restored data directory `first` to the data directory
/// `data`, because all shards of a cluster need the same secrets.
Status share_secrets(store::Files& files, const std::filesystem::path& first,
                     const std::filesystem::path& data);

}  // namespace cmq::node
