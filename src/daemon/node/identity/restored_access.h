// node/identity/restored_access.h: what a backup keeps so that clients can use the restored broker.
//
//     identity/settings            the shared settings (node/identity/joined.h)
//     identity/certificate_names   the names in the certificates of all nodes, one on each line
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "api/cluster.h"
#include "api/tenants.h"
#include "base/result.h"
#include "store/files.h"

namespace cmq::node {

/// Brings both files of the backup in `data` up to date with a survey of the nodes. No name is
/// dropped while a node has not reported its own. errors  io, disk_full.
Status save_names_and_settings(store::Files& files, const std::filesystem::path& data,
                               const broker::ClusterView& cluster);

/// Returns none if the broker's release did not report them. `data` may also be a node's own.
Result<std::vector<std::string>> saved_names(store::Files& files,
                                             const std::filesystem::path& data);

/// Returns the secret of the owner key if the first key of the node in `data` has been revoked,
/// changed or narrowed since the node joined; otherwise nothing.
Result<std::optional<std::string>> owner_secret_if_needed(store::Files& files,
                                                          const std::filesystem::path& data,
                                                          const broker::TenantsView& tenants,
                                                          Stamp now);

}  // namespace cmq::node
