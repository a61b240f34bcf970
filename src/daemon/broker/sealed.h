// broker/sealed.h: the layout of an encrypted secret, which the state machine cannot decrypt.
//
//     marker  | id of the root key | nonce    | ciphertext | tag        (auth/root_keys.h)
//     8 bytes | 8 bytes            | 12 bytes |            | 16 bytes
//
// A subscription's secret ends with a plain byte of flags, to validate it without decrypting it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cmq::broker {

inline constexpr std::string_view sealed_marker{"\0sealed\1", 8};
inline constexpr std::size_t root_key_id_bytes = 8;
inline constexpr std::size_t sealed_nonce_bytes = 12, sealed_tag_bytes = 16;
/// The number of bytes that encryption adds to a secret.
inline constexpr std::size_t sealed_overhead =
    sealed_marker.size() + root_key_id_bytes + sealed_nonce_bytes + sealed_tag_bytes;

constexpr bool is_sealed(std::string_view value) {
    return value.size() >= sealed_overhead && value.starts_with(sealed_marker);
}

/// Returns the id of the root key that decrypts `value`; empty if `value` is not encrypted.
constexpr std::string_view root_key_of(std::string_view value) {
    return is_sealed(value) ? value.substr(sealed_marker.size(), root_key_id_bytes)
                            : std::string_view();
}

/// Unencrypted flags that let the state machine validate a subscription's secret. Stored as bits.
enum class SecretFact : std::uint8_t { bad_webhook_key = 1, has_authorization = 2 };

constexpr bool has_fact(std::string_view sealed, SecretFact fact) {
    return (static_cast<unsigned char>(sealed.back()) & static_cast<unsigned>(fact)) != 0;
}

}  // namespace cmq::broker
