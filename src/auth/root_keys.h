// auth/root_keys.h: encrypts the secrets that enter the log, with AES-256-GCM under a root key.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::auth {

/// The root keys of a cluster: one, or two during a rotation. Immutable; any thread.
class RootKeys {
public:
    RootKeys() = default;  // none: it can neither seal nor open
    /// Each key has 32 bytes. The first one seals.
    explicit RootKeys(std::vector<std::string> keys);

    bool empty() const { return keys_.empty(); }
    /// Returns `secret` encrypted; the result names its root key. `purpose` must be given again to
    /// open it, so that a sealed value cannot be moved: for a key's secret it is the key's id.
    std::string seal(std::string_view secret, std::string_view purpose) const;
    /// errors  not_found: its root key is not here; corrupt: altered, or for another purpose.
    Result<std::string> open(std::string_view sealed, std::string_view purpose) const;

private:
    std::vector<std::string> keys_;
};

}  // namespace cmq::auth
