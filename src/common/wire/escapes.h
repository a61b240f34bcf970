// wire/escapes.h: writes a text with an escape for each special byte.
#pragma once

#include <array>
#include <cstring>
#include <string_view>

namespace cmq::protocol {

/// After finding a byte to escape, the encoder handles this many bytes one by one, then resumes its
/// vectorised search. Such bytes tend to come in clusters, as in JSON or in non-ASCII text.
inline constexpr std::size_t cluster_bytes = 64;

/// The output for one input byte when text is escaped: an escape sequence, or the byte itself.
struct Spelling {
    std::array<char, 7> text;
    unsigned char size;
};
using Spellings = std::array<Spelling, 256>;

/// Escapes `text` by the table `spellings`, and passes the result to `append` in pieces.
/// `plain_bytes(text)` must return how many leading bytes need no escape.
void escape(std::string_view text, auto plain_bytes, const Spellings& spellings, auto append) {
    while (true) {
        const auto plain = plain_bytes(text);
        append(text.substr(0, plain));
        if (plain == text.size()) return;
        const auto cluster = text.substr(plain, cluster_bytes);
        std::array<char, cluster_bytes * sizeof(Spelling)> buffer;
        std::size_t size = 0;
#pragma GCC unroll 4
        for (const char byte : cluster) {
            const auto& spelling = spellings[static_cast<unsigned char>(byte)];
            std::memcpy(buffer.data() + size, &spelling, sizeof spelling);  // copies padding too
            size += spelling.size;
        }
        append(std::string_view(buffer.data(), size));
        text.remove_prefix(plain + cluster.size());
    }
}

/// Returns the table of JSON escapes, with `hex_digits` for numeric escapes.
constexpr Spellings json_spellings(std::string_view hex_digits) {
    constexpr std::string_view named = "\"\\\b\f\n\r\t", letters = "\"\\bfnrt";
    Spellings all{};
    for (std::size_t byte = 0; byte < all.size(); ++byte)
        all[byte] =
            byte < ' '
                ? Spelling{{'\\', 'u', '0', '0', hex_digits[byte / 16], hex_digits[byte % 16]}, 6}
                : Spelling{{static_cast<char>(byte)}, 1};
    for (std::size_t at = 0; at < named.size(); ++at)
        all[static_cast<unsigned char>(named[at])] = {{'\\', letters[at]}, 2};
    return all;
}

}  // namespace cmq::protocol
