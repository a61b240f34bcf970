// base/text_input.h: decodes text in the encodings that editors, shells and other programs write.
//
// Everything that reads text from a user decodes it here: lines, NDJSON, YAML, keys and tokens.
// A byte order mark is dropped, and UTF-16 and UTF-32 become UTF-8. Other bytes pass unchanged, so
// the caller decides what to do with text that is not UTF-8.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace cmq {

inline constexpr std::string_view utf8_bom = "\xef\xbb\xbf";

/// Converts UTF-8, UTF-16 or UTF-32 text to UTF-8 as it arrives, in pieces of any size.
class TextDecoder {
public:
    /// How UTF-16 and UTF-32 are recognised: only by a byte order mark, or also by the NUL bytes
    /// that they put beside ASCII characters (YAML 1.2, section 5.2).
    enum class Detection { bom, bom_or_nuls };
    explicit TextDecoder(Detection detection = Detection::bom_or_nuls) : detection_(detection) {}

    /// Decodes the next `bytes`, and returns the complete characters as UTF-8. A malformed UTF-16
    /// or UTF-32 character becomes a byte that is not valid UTF-8.
    std::string add(std::string_view bytes);
    /// Returns the remaining text at the end of the input.
    std::string finish();

private:
    void detect();
    std::string take();
    char32_t unit_at(std::size_t offset) const;

    Detection detection_;
    std::size_t unit_bytes_ = 0;  // code unit size: 1, 2 or 4; 0: the encoding is not known yet
    bool is_big_endian_ = false;
    std::string pending_;
};

/// Converts a whole file from UTF-8, UTF-16 or UTF-32 to UTF-8 without a byte order mark.
std::string decode_text(std::string_view bytes,
                        TextDecoder::Detection detection = TextDecoder::Detection::bom_or_nuls);

/// Replaces CRLF and CR with LF.
std::string with_lf_line_ends(std::string_view text);

/// Returns a key, secret or token without a byte order mark and the line ends around it.
std::string_view bare_value(std::string_view text);

/// Returns the offset of the first byte that is not part of a UTF-8 character.
std::optional<std::size_t> find_invalid_utf8(std::string_view text);
std::string_view not_utf8_message();

/// Returns the length that the first byte of a UTF-8 character announces; 1 for any other byte.
std::size_t utf8_length(char first);
void append_utf8(std::string& text, char32_t code_point);

/// Returns the code point of a UTF-16 surrogate pair, or nothing if the units are not one.
std::optional<char32_t> from_surrogates(char32_t high, char32_t low);

}  // namespace cmq
