// cmd/admin/remaining_access.h: lists the access that outlives the revocation of a key.
#pragma once

#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "api/tenants.h"
#include "client/options.h"

namespace cmq::cmd {

struct RemainingAccess {
    struct Item {
        std::string what, command;  // a description of the access, and the command that ends it
        bool expires_with_key = false;
    };
    std::vector<Item> items{};
    /// The ids of the revoked key and its rotated versions that were used to edit other keys. Such
    /// an edit may have added rights.
    std::set<std::string> key_editors{};
    Status search{};  // an error if looking for remaining access failed; `items` may lack some
};

/// Returns the access that will outlive the key `id`, or nothing if that is not the caller's key.
/// Call it before the revocation, since a disabled or deleted key can no longer ask the broker.
std::optional<RemainingAccess> access_after_own_revocation(const client::Options& connection,
                                                           const std::string& id);

/// Prints the access that outlives a key, if any is known. Call it after the key was disabled or
/// deleted, or got an expiry or other rights. A failed search is only a warning, since the
/// revocation is in force.
void report_remaining_access(const client::Options& connection, const broker::KeyChanged& changed,
                             std::ostream& err, std::optional<RemainingAccess> found = {});

/// Prints the continuous backups that use a rotated key and will outlast its grace period.
void report_backups_of_rotated_key(client::Options connection, const broker::KeyView& successor,
                                   std::ostream& err);

}  // namespace cmq::cmd
