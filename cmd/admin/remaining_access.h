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
        std::string what, command;  // the command ends the access
        bool expires_with_key = false;
    };
    std::vector<Item> items{};
    /// The ids under which the holder changed other keys, and so may have widened or enabled them.
    std::set<std::string> key_editors{};
    Status search{};  // an error: the list may be incomplete
};

/// A key that disables or deletes itself cannot ask afterwards, so this asks beforehand. Returns
/// nothing if `id` is not the caller's key.
std::optional<RemainingAccess> access_after_own_revocation(const client::Options& connection,
                                                           const std::string& id);

/// Call after a key was disabled or deleted, or got an expiry or other rights. Prints nothing if
/// no access is known to outlive the key. A failed search is a warning, since the revocation is in
/// force.
void report_remaining_access(const client::Options& connection, const broker::KeyChanged& changed,
                             std::ostream& err, std::optional<RemainingAccess> found = {});

/// Lists the continuous backups that outlast the grace period of a rotation.
void report_backups_of_rotated_key(client::Options connection, const broker::KeyView& successor,
                                   std::ostream& err);

}  // namespace cmq::cmd
