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

/// Updates the shared settings and certificate names in the backup in `data` from `cluster`. No
/// name is dropped while some node has not reported its names. errors  io, disk_full.
Status save_names_and_settings(store::Files& files, const std::filesystem::path& data,
                               const broker::ClusterView& cluster);

/// Returns the certificate names of the backup or node in `data`. The list is empty if the broker's
/// release did not report the names.
Result<std::vector<std::string>> saved_names(store::Files& files,
                                             const std::filesystem::path& data);

/// Returns the secret of the owner key if the first key of the node in `data` has been revoked,
/// changed or narrowed since the node joined; otherwise nothing.
Result<std::optional<std::string>> owner_secret_if_needed(store::Files& files,
                                                          const std::filesystem::path& data,
                                                          const broker::TenantsView& tenants,
                                                          Stamp now);

}  // namespace cmq::node
