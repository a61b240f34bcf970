// base/byte_search.h: finds the first byte that matches a predicate, sixteen bytes at a time.
//
// The vector extensions of g++ and clang compile to SSE2 on x86-64 and to NEON on arm64. All such
// processors have those instructions, so nothing is chosen at run time.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace cmq {

/// Returns how many bytes precede the first for which `matches` holds, or the size of `text` if
/// there is none. Reads nothing outside `text`.
///
/// matches  is called with an unsigned char and with vectors of them, so it may only compare its
///          argument with constants, and combine the results with `|`, `&` and `== 0`:
///          `[](auto byte) { return (byte == '%') | (byte < ' '); }`.
template <class Matches>
std::size_t bytes_before(std::string_view text, Matches matches) {
    using Vector = unsigned char __attribute__((vector_size(16)));
    using Halves = std::array<std::uint64_t, 2>;
    constexpr std::size_t width = sizeof(Vector), stride = 4 * width;
    static_assert(std::endian::native == std::endian::little);
    const auto matches_at = [&](std::size_t from) {
        Vector bytes;
        std::memcpy(&bytes, text.data() + from, width);
        return matches(bytes);
    };
    std::size_t at = 0;
    while (text.size() - at >= width) {
        const auto near = std::bit_cast<Halves>(matches_at(at));
        if (near[0] != 0) return at + static_cast<std::size_t>(std::countr_zero(near[0])) / 8;
        if (near[1] != 0) return at + 8 + static_cast<std::size_t>(std::countr_zero(near[1])) / 8;
        // One vector is tested before the 64-byte strides, since some texts have dense matches.
        for (at += width; text.size() - at >= stride; at += stride) {
            const auto far =
                std::bit_cast<Halves>(matches_at(at) | matches_at(at + width) |
                                      matches_at(at + 2 * width) | matches_at(at + 3 * width));
            if ((far[0] | far[1]) != 0) break;
        }
    }
    // The last 0 to 15 bytes rarely match, so test them at once with two overlapping 8-byte loads.
    if (constexpr auto half = width / 2; text.size() >= half) {
        Halves words;
        std::memcpy(words.data(), text.data() + std::min(at, text.size() - half), half);
        std::memcpy(words.data() + 1, text.data() + text.size() - half, half);
        const auto last = std::bit_cast<Halves>(matches(std::bit_cast<Vector>(words)));
        if ((last[0] | last[1]) == 0) return text.size();
    }
    while (at < text.size() && matches(static_cast<unsigned char>(text[at])) == 0) ++at;
    return at;
}

/// Returns how many bytes at the beginning of `text` a JSON string can hold without an escape.
inline std::size_t plain_json_bytes(std::string_view text) {
    return bytes_before(text,
                        [](auto byte) { return (byte < ' ') | (byte == '"') | (byte == '\\'); });
}

}  // namespace cmq
