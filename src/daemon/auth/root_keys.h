// auth/root_keys.h: encrypts the secrets that enter the log, with AES-256-GCM under a root key.
//
// broker/sealed.h has the layout of an encrypted ("sealed") value. The nonce is an HMAC of the
// secret and a label for its use. So encryption is deterministic, and no two secrets share a nonce.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::auth {

inline constexpr std::size_t root_key_bytes = 32;

/// Derives from `key` a 32-byte key for `purpose` alone. The result reveals nothing about `key`.
std::string derive_key(std::string_view key, std::string_view purpose);

/// Checks that OpenSSL can encrypt secrets, by encrypting a test value. Call it before encrypting a
/// real secret. One test is enough, because all keys and nonces have the same sizes.
Status check_can_seal();

/// Returns the 8-byte id by which encrypted values refer to `root_key`. The id is not secret.
std::string root_key_id(std::string_view root_key);

/// The keys that encrypt stored secrets: one, or two during a rotation. Immutable; thread-safe.
class RootKeys {
public:
    RootKeys() = default;  // has no keys, so it can neither encrypt nor decrypt
    /// Takes 32-byte keys, of which the first encrypts. `fingerprint_key` is the key for hashing
    /// secrets so that they can be compared; by default it is derived from the first key.
    explicit RootKeys(const std::vector<std::string>& keys, std::string fingerprint_key = {});

    bool empty() const { return keys_.empty(); }
    /// Encrypts `secret`; the result includes the id of the root key. `open` needs the same
    /// `purpose`, so that a ciphertext cannot be reused elsewhere. For the secret and the token of
    /// an access key, the purpose is the key's id.
    std::string seal(std::string_view secret, std::string_view purpose) const;
    /// Decrypts a result of `seal`.
    /// errors  not_found: the root key is missing; corrupt: altered, or sealed for another purpose.
    Result<std::string> open(std::string_view sealed, std::string_view purpose) const;

    /// Returns a 16-byte keyed digest by which replicas compare secrets. It is equal on all nodes
    /// and across rotations; without the cluster secrets it does not help to guess `secret`.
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
