// cluster/route/keyring.h: holds a node's current table of access keys, and replaces it atomically.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "auth/verify.h"

namespace cmq::cluster {

/// A node's table of access keys. Thread-safe. A request keeps only its key alive, not the table.
class Keyring {
public:
    std::shared_ptr<const auth::Credentials> table() const;
    /// Returns the last few keys that were removed while this node was running, all disabled and
    /// with `is_outdated` set. They only serve to distinguish a revoked key from an unknown one.
    std::shared_ptr<const auth::Credentials> former() const;
    broker::Quotas quotas_of(broker::Namespace space) const;
    /// Installs `table`. Sets `is_outdated` on changed or removed keys, which may still be in use.
    void replace(auth::Credentials table);

    /// Returns the current version of `key`; searches the table only if `key->is_outdated`. Returns
    /// null if the key is deleted, disabled or expired, or its id has another secret or namespace.
    auth::Key latest(const auth::Key& key) const;
    /// Returns the access key `id`, for a call that another node has authenticated. For an id not
    /// yet known here, returns a placeholder without rights; latest() later finds the real key.
    auth::Key named(std::string_view id) const;

private:
    void remember(const auth::Known& removed);

    mutable std::mutex mutex_;
    std::shared_ptr<const auth::Credentials> table_ = std::make_shared<const auth::Credentials>();
    std::shared_ptr<const auth::Credentials> former_ = table_;
    std::deque<std::string> former_ids_;  // the ids of the keys in `former_`, oldest first
};

}  // namespace cmq::cluster
