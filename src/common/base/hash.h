// base/hash.h: checksums and digests, and the correction of single-bit errors.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cmq {

/// CRC32C (Castagnoli) of `bytes`, continuing from `crc` (0 to begin). Uses SSE 4.2 if available.
std::uint32_t crc32c(std::string_view bytes, std::uint32_t crc = 0);

/// XXH3-64 of `bytes` with `seed`. A chain is xxh3(payload, previous chain).
std::uint64_t xxh3(std::string_view bytes, std::uint64_t seed = 0);

/// Digests that other people's protocols ask for, in lower-case hex.
std::string hex_sha256(std::string_view bytes);
std::string hex_md5(std::string_view bytes);

/// Returns the original of `bytes` if at most one bit was flipped, in them or in their checksum.
/// `difference`  the CRC32C of `bytes` now, xor the one they were stored with.
/// Returns nothing if more than one bit was flipped, as far as a 32-bit CRC can tell.
std::optional<std::string> corrected(std::string_view bytes, std::uint32_t difference);

}  // namespace cmq
