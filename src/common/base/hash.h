// base/hash.h: checksums and digests, and the correction of single-bit errors.
#pragma once

#include <openssl/md5.h>
#include <openssl/sha.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace cmq {

/// CRC32C (Castagnoli) of `bytes`, continuing from `crc` (0 to begin).
std::uint32_t crc32c(std::string_view bytes, std::uint32_t crc = 0);

/// XXH3-64 of `bytes` with `seed`. A chain is xxh3(payload, previous chain).
std::uint64_t xxh3(std::string_view bytes, std::uint64_t seed = 0);

/// The bytes of a digest, or their encoding as text. Holds them without an allocation.
class HashValue {
public:
    HashValue() = default;
    HashValue(const unsigned char* digest, std::size_t size);

    operator std::string_view() const { return {bytes_.data(), size_}; }
    /// Both require a value that is not encoded yet.
    HashValue hex() const;  // lower case
    HashValue base64() const;

private:
    friend class Hasher;
    HashValue encoded(char* (*write)(char*, std::string_view)) const;

    std::array<char, 64> bytes_{};
    std::size_t size_ = 0;
};

/// Computes a digest piece by piece: `Hasher(Hasher::Kind::md5).add(body).finish().hex()`.
/// Allocates nothing. A copy continues from the same state. Always runs OpenSSL's built-in code.
class Hasher {
public:
    enum class Kind : std::uint8_t { md5, sha1, sha256 };
    explicit Hasher(Kind kind);

    Hasher& add(std::string_view bytes);
    HashValue finish();  // must be the last call

private:
    std::variant<MD5_CTX, SHA_CTX, SHA256_CTX> state_;
};

/// Whether OpenSSL is configured with a provider other than its usual ones, such as that for FIPS.
/// If so, signatures and SHA-256 are computed through EVP, and not by a Hasher.
bool has_custom_provider();

HashValue sha256_of(std::string_view bytes);

/// Digests that other people's protocols ask for, in lower-case hex.
std::string hex_sha256(std::string_view bytes);
std::string hex_md5(std::string_view bytes);

/// Returns the original of `bytes` if at most one bit was flipped, in them or in their checksum.
/// `difference`  the CRC32C of `bytes` now, xor the one they were stored with.
/// Returns nothing if more than one bit was flipped, as far as a 32-bit CRC can tell.
std::optional<std::string> corrected(std::string_view bytes, std::uint32_t difference);

}  // namespace cmq
