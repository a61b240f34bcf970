#include "base/hash.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <xxhash.h>
#if defined(__aarch64__)
#include <sys/auxv.h>
#endif

#include <array>
#include <bit>
#include <cstring>

#include "base/result.h"
#include "base/text.h"

namespace cmq {
namespace {

constexpr std::uint32_t polynomial = 0x82f63b78;  // the lowest power in the highest bit

constexpr auto crc_table = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t byte = 0; byte < 256; ++byte) {
        auto crc = byte;
        for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) ? polynomial : 0u);
        table[byte] = crc;
    }
    return table;
}();

std::uint32_t crc_by_table(const char* data, std::size_t size, std::uint32_t crc) {
    for (std::size_t at = 0; at < size; ++at)
        crc = (crc >> 8) ^ crc_table[(crc ^ static_cast<unsigned char>(data[at])) & 0xff];
    return crc;
}

#if defined(__x86_64__)
std::uint64_t add_word(std::uint64_t crc, const char* data) {
    std::uint64_t word;
    std::memcpy(&word, data, 8);
    asm("crc32q %1, %0" : "+r"(crc) : "r"(word));  // the intrinsic would make callers need SSE 4.2
    return crc;
}

bool has_crc_instruction() { return __builtin_cpu_supports("sse4.2"); }
#elif defined(__aarch64__)
std::uint64_t add_word(std::uint64_t crc, const char* data) {
    std::uint64_t word;
    std::memcpy(&word, data, 8);
    // g++ and clang do not agree on how to enable the intrinsic for one function.
    asm(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));
    return crc;
}

bool has_crc_instruction() { return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#endif

#if defined(__x86_64__) || defined(__aarch64__)
constexpr std::size_t lane_bytes = 4096;

/// For each bit of a CRC, from the highest: what `lane_bytes` zeros turn it into.
constexpr auto bits_after_lane = [] {
    std::uint32_t crc = 1U << 31;
    for (std::size_t at = 0; at < lane_bytes; ++at) crc = (crc >> 8) ^ crc_table[crc & 0xff];
    std::array<std::uint32_t, 32> bits{};
    for (auto& bit : bits) {
        bit = crc;
        crc = (crc >> 1) ^ ((crc & 1) != 0 ? polynomial : 0);
    }
    return bits;
}();

/// Returns what `crc` becomes after `lane_bytes` zeros.
std::uint64_t skip_lane(std::uint64_t crc) {
    std::uint64_t skipped = 0;
    for (std::size_t at = 0; at < bits_after_lane.size(); ++at)
        skipped ^= (crc >> (31 - at) & 1) * bits_after_lane[at];
    return skipped;
}

/// The instruction takes three cycles, but a new one can start in each. So three adjacent lanes are
/// summed side by side and then combined, which works because a CRC is linear.
std::uint32_t crc_by_instruction(const char* data, std::size_t size, std::uint64_t crc) {
    for (; size >= 3 * lane_bytes; data += 3 * lane_bytes, size -= 3 * lane_bytes) {
        std::uint64_t second = 0, third = 0;
        for (std::size_t at = 0; at < lane_bytes; at += 8) {
            crc = add_word(crc, data + at);
            second = add_word(second, data + lane_bytes + at);
            third = add_word(third, data + 2 * lane_bytes + at);
        }
        crc = skip_lane(skip_lane(crc) ^ second) ^ third;
    }
    for (; size >= 8; data += 8, size -= 8) crc = add_word(crc, data);
    return crc_by_table(data, size, static_cast<std::uint32_t>(crc));
}
#endif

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
#if defined(__x86_64__) || defined(__aarch64__)
    static const bool fast = has_crc_instruction();
    if (fast) return ~crc_by_instruction(bytes.data(), bytes.size(), ~crc);
#endif
    return ~crc_by_table(bytes.data(), bytes.size(), ~crc);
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
