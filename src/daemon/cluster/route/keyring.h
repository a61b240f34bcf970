// cluster/route/keyring.h: the table of keys that is in force at a node, and its replacement.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "auth/verify.h"

namespace cmq::cluster {

/// Any thread. A request keeps the key that admitted it, not the table.
class Keyring {
public:
    std::shared_ptr<const auth::Credentials> table() const;
    /// Returns the latest keys that left the table since this node started, all disabled and
    /// outdated. They only serve to tell a client that is locked out from a stranger.
    std::shared_ptr<const auth::Credentials> former() const;
    broker::Quotas quotas_of(broker::Namespace space) const;
    /// Puts `table` in force. Keys that it does not share with the previous one become outdated.
    void replace(auth::Credentials table);

    /// Returns `key` as it is now, which takes no look-up unless it has changed. Null: it is
    /// deleted, disabled or expired, or its id has another secret or namespace by now.
    auth::Key latest(const auth::Key& key) const;
    /// Returns the key of a call that another node has authenticated. If this node does not know
    /// the id yet, that is a placeholder without rights, which `latest` looks up each time.
    auth::Key named(std::string_view id) const;

private:
    void remember(const auth::Known& removed);

    mutable std::mutex mutex_;
    std::shared_ptr<const auth::Credentials> table_ = std::make_shared<const auth::Credentials>();
    std::shared_ptr<const auth::Credentials> former_ = table_;
    std::deque<std::string> former_ids_;  // the oldest first
};

}  // namespace cmq::cluster
