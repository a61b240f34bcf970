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

/// Writes the cluster's settings and its TLS host names to the backup directory `data`. If a node
/// has not reported its host names, all names saved earlier are kept. Fails if a write fails.
Status save_names_and_settings(store::Files& files, const std::filesystem::path& data,
                               const broker::ClusterView& cluster);

/// Returns the TLS certificate host names saved in `data`, a backup or a node's data directory.
/// The list is empty if the backup was taken from a release too old to supply the names.
Result<std::vector<std::string>> saved_names(store::Files& files,
                                             const std::filesystem::path& data);

/// Returns the secret of the built-in admin access key as a fallback, if a different key, the one
/// that setup saved in the directory `data`, has been revoked, changed or restricted; else nothing.
Result<std::optional<std::string>> owner_secret_if_needed(store::Files& files,
                                                          const std::filesystem::path& data,
                                                          const broker::TenantsView& tenants,
                                                          Stamp now);

}  // namespace cmq::node
