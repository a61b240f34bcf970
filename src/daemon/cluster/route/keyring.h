// cluster/route/keyring.h: holds a node's current table of access keys, and replaces it atomically.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "auth/verify.h"

namespace cmq::cluster {

/// Holds a node's table of access keys. Thread-safe. A request pins only its key, not the table.
class Keyring {
public:
    std::shared_ptr<const auth::Credentials> table() const;
    /// Returns the keys most recently removed since this node started, all flagged as disabled and
    /// outdated. They only serve to tell a client with a revoked key from an unknown client.
    std::shared_ptr<const auth::Credentials> former() const;
    broker::Quotas quotas_of(broker::Namespace space) const;
    /// Installs `table`, and flags changed or removed keys as outdated for requests that hold them.
    void replace(auth::Credentials table);

    /// Returns the current version of `key`, with a look-up only if it has changed. Returns null if
    /// the key is deleted, disabled or expired, or its id now has another secret or namespace.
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
