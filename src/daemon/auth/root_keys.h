// auth/root_keys.h: encrypts the secrets that enter the log, with AES-256-GCM under a root key.
//
// The layout of a sealed value is in broker/sealed.h. Its nonce is an HMAC of purpose and secret,
// so the same secret for the same purpose is always sealed alike, and different ones share no
// nonce.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::auth {

inline constexpr std::size_t root_key_bytes = 32;

/// Returns a key of 32 bytes that is used only for `purpose`, and tells nothing about `key`.
std::string derive_key(std::string_view key, std::string_view purpose);

/// Fails if OpenSSL refuses an algorithm that sealing needs. Call it before RootKeys::seal: keys
/// and nonces have fixed sizes, so one trial answers for all secrets.
Status check_can_seal();

/// Returns the 8 bytes by which sealed values name `root_key`. They are no secret.
std::string root_key_id(std::string_view root_key);

/// The root keys of a cluster: one, or two during a rotation. Immutable; any thread.
class RootKeys {
public:
    RootKeys() = default;  // none: it can neither seal nor open
    /// Each key has 32 bytes. The first one seals. An empty `fingerprint_key` is derived from it.
    explicit RootKeys(const std::vector<std::string>& keys, std::string fingerprint_key = {});

    bool empty() const { return keys_.empty(); }
    /// Returns `secret` encrypted; the result names its root key. `purpose` must be given again to
    /// open it, so that a sealed value cannot be moved: for a key's secret and its token it is the
    /// key's id.
    std::string seal(std::string_view secret, std::string_view purpose) const;
    /// errors  not_found: its root key is not here; corrupt: altered, or for another purpose.
    Result<std::string> open(std::string_view sealed, std::string_view purpose) const;

    /// Returns 16 bytes by which replicas can compare secrets. They are the same on every node, and
    /// after a rotation; without the cluster secrets they do not help to guess `secret`.
    std::string fingerprint(std::string_view secret, std::string_view purpose) const;
    const std::string& fingerprint_key() const { return fingerprint_key_; }

private:
    struct Derived {
        std::string id{}, cipher_key{}, nonce_key{};
    };
    std::vector<Derived> keys_;
    std::string fingerprint_key_;
};

}  // namespace cmq::auth
