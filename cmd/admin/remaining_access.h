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
    /// When an access key is revoked: those of its ids (each rotation gives it a new one) under
    /// which other keys were edited. Such an edit may have added rights.
    std::set<std::string> key_editors{};
    Status search{};  // an error if the search for `items` failed; the list may be incomplete
};

/// Lists what will still give access after the key `id` is revoked, such as keys created with it.
/// Returns nothing unless `connection` uses that key. Call it first: a revoked key cannot ask.
std::optional<RemainingAccess> access_after_own_revocation(const client::Options& connection,
                                                           const std::string& id);

/// Warns of what still gives access after a key is revoked, such as keys created with it. Call it
/// after disabling or deleting the key, or changing its expiry or rights. If the broker cannot be
/// asked, that is only a warning, since the revocation is in force.
void report_remaining_access(const client::Options& connection, const broker::KeyChanged& changed,
                             std::ostream& err, std::optional<RemainingAccess> found = {});

/// Prints the continuous backups that use a rotated key and will outlast its grace period.
void report_backups_of_rotated_key(client::Options connection, const broker::KeyView& successor,
                                   std::ostream& err);

}  // namespace cmq::cmd
