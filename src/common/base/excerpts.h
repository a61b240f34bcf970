// base/excerpts.h: builds output text that points to large buffers instead of copying them.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace cmq {

/// Bytes of a shared buffer that belong at offset `at` of an output string, but are not copied into
/// it. Lists of excerpts are sorted by `at`.
struct Excerpt {
    std::size_t at = 0;
    Blob owner;
    std::string_view bytes;  // points into `owner`
};
using Excerpts = std::vector<Excerpt>;

/// Buffers smaller than this are copied into a response, which is cheaper than pointing to them.
inline constexpr std::size_t excerpt_bytes_min = 12 << 10;

inline std::size_t whole_size(std::string_view text, const Excerpts& excerpts) {
    auto bytes = text.size();
    for (const auto& excerpt : excerpts) bytes += excerpt.bytes.size();
    return bytes;
}

/// Returns the pieces of `text` interleaved with `excerpts`. The views point into both arguments.
inline std::vector<std::string_view> parts_in_order(std::string_view text,
                                                    const Excerpts& excerpts) {
    std::vector<std::string_view> parts;
    parts.reserve(2 * excerpts.size() + 1);
    std::size_t done = 0;
    for (const auto& excerpt : excerpts) {
        parts.push_back(text.substr(done, excerpt.at - done));
        parts.push_back(excerpt.bytes);
        done = excerpt.at;
    }
    parts.push_back(text.substr(done));
    return parts;
}

/// Inserts each excerpt at its offset in `text`, and returns the result from byte `skipped` on.
inline std::string whole_text(std::string_view text, const Excerpts& excerpts,
                              std::size_t skipped = 0) {
    std::string whole;
    whole.reserve(whole_size(text, excerpts) - skipped);
    for (const auto part : parts_in_order(text, excerpts)) {
        const auto count = std::min(skipped, part.size());
        whole.append(part.substr(count));
        skipped -= count;
    }
    return whole;
}

}  // namespace cmq
