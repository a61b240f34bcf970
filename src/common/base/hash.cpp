#include "base/hash.h"

#include <isa-l/crc.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "base/result.h"
#include "base/text.h"

namespace cmq {
namespace {

constexpr std::uint32_t polynomial = 0x82f63b78;  // the lowest power in the highest bit

/// Unlike base64_encode, allocates nothing. Writes a NUL after the text, and returns its address.
char* write_base64(char* out, std::string_view bytes) {
    return out + EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out),
                                 reinterpret_cast<const unsigned char*>(bytes.data()),
                                 static_cast<int>(bytes.size()));
}

}  // namespace

HashValue::HashValue(const unsigned char* digest, std::size_t size) : size_(size) {
    CMQ_CHECK(size <= bytes_.size());
    std::memcpy(bytes_.data(), digest, size);
}

HashValue HashValue::encoded(char* (*write)(char*, std::string_view)) const {
    CMQ_CHECK(2 * size_ <= bytes_.size());
    HashValue text;
    text.size_ = static_cast<std::size_t>(write(text.bytes_.data(), *this) - text.bytes_.data());
    return text;
}

HashValue HashValue::hex() const { return encoded(write_hex); }
HashValue HashValue::base64() const { return encoded(write_base64); }

// OpenSSL 3 deprecates these functions in favour of EVP, which runs the same code, but allocates
// for each digest and each copy of a state. They cannot fail on an initialized state.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

Hasher::Hasher(Kind kind) {
    if (kind == Kind::md5) MD5_Init(&state_.emplace<MD5_CTX>());
    if (kind == Kind::sha1) SHA1_Init(&state_.emplace<SHA_CTX>());
    if (kind == Kind::sha256) SHA256_Init(&state_.emplace<SHA256_CTX>());
}

Hasher& Hasher::add(std::string_view bytes) {
    if (auto* state = std::get_if<MD5_CTX>(&state_)) MD5_Update(state, bytes.data(), bytes.size());
    if (auto* state = std::get_if<SHA_CTX>(&state_)) SHA1_Update(state, bytes.data(), bytes.size());
    if (auto* state = std::get_if<SHA256_CTX>(&state_))
        SHA256_Update(state, bytes.data(), bytes.size());
    return *this;
}

HashValue Hasher::finish() {
    constexpr std::array<std::size_t, 3> sizes{MD5_DIGEST_LENGTH, SHA_DIGEST_LENGTH,
                                               SHA256_DIGEST_LENGTH};
    HashValue value;
    value.size_ = sizes[state_.index()];
    auto* const out = reinterpret_cast<unsigned char*>(value.bytes_.data());
    if (auto* state = std::get_if<MD5_CTX>(&state_)) MD5_Final(out, state);
    if (auto* state = std::get_if<SHA_CTX>(&state_)) SHA1_Final(out, state);
    if (auto* state = std::get_if<SHA256_CTX>(&state_)) SHA256_Final(out, state);
    return value;
}

#pragma GCC diagnostic pop

bool has_custom_provider() {
    constexpr auto is_usual = [](OSSL_PROVIDER* provider, void*) {
        const std::string_view name = OSSL_PROVIDER_get0_name(provider);
        return name == "default" || name == "legacy" || name == "base" ? 1 : 0;
    };
    static const bool found = OSSL_PROVIDER_do_all(nullptr, is_usual, nullptr) != 1;
    return found;
}

HashValue sha256_of(std::string_view bytes) {
    if (!has_custom_provider()) return Hasher(Hasher::Kind::sha256).add(bytes).finish();
    static const EVP_MD* const kind = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    if (kind && EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, kind, nullptr) == 1)
        return {digest.data(), digest.size()};
    // Without SHA-256 the provider refuses every signing key, and that is reported. What remains
    // are digests that serve as names.
    ERR_clear_error();
    return Hasher(Hasher::Kind::sha256).add(bytes).finish();
}

std::string hex_sha256(std::string_view bytes) { return hex_encode(sha256_of(bytes)); }

std::string hex_md5(std::string_view bytes) {
    return hex_encode(Hasher(Hasher::Kind::md5).add(bytes).finish());
}

std::uint32_t crc32c(std::string_view bytes, std::uint32_t crc) {
    constexpr std::size_t part_max = 1U << 30U;  // ISA-L takes the size as an int
    while (!bytes.empty()) {
        const auto size = std::min(bytes.size(), part_max);
        auto* const data = reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data()));
        crc = ~crc32_iscsi(data, static_cast<int>(size), ~crc);
        bytes.remove_prefix(size);
    }
    return crc;
}

std::uint64_t xxh3(std::string_view bytes, std::uint64_t seed) {
    return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

/// A CRC is linear: the change that one flipped bit makes depends only on its distance from the
/// end.
std::optional<std::string> corrected(std::string_view bytes, std::uint32_t difference) {
    std::string original(bytes);
    if (std::popcount(difference) <= 1) return original;
    auto change = polynomial;  // what flipping the very last bit changes
    for (auto at = bytes.size(); at-- > 0;)
        for (int bit = 7; bit >= 0; --bit) {
            if (change == difference) {
                original[at] = static_cast<char>(original[at] ^ (1 << bit));
                return original;
            }
            change = (change >> 1) ^ ((change & 1) != 0 ? polynomial : 0);
        }
    return std::nullopt;
}

}  // namespace cmq
