#include "base/text_input.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"

namespace cmq {
namespace {

struct TextEncoding {
    std::string_view bom;
    std::string_view shape;  // of ASCII text without a mark: 0 is a NUL byte, x any other
    std::size_t unit_bytes;
    bool is_big_endian;
};

/// The mark of UTF-32LE begins with that of UTF-16LE, so it comes first.
constexpr std::array text_encodings{
    TextEncoding{{"\xff\xfe\0\0", 4}, "x000", 4, false},
    TextEncoding{{"\0\0\xfe\xff", 4}, "000x", 4, true}, TextEncoding{"\xff\xfe", "x0x0", 2, false},
    TextEncoding{"\xfe\xff", "0x0x", 2, true}, TextEncoding{utf8_bom, "xxxx", 1, false}};

constexpr std::size_t detection_bytes = 4;
constexpr char malformed_character = '\xff';  // never occurs in UTF-8

}  // namespace

std::string TextDecoder::add(std::string_view bytes) {
    pending_ += bytes;
    // A short first line must not wait for more input: a person may be typing.
    const bool is_line = pending_.ends_with('\n');
    if (unit_bytes_ == 0 && (pending_.size() >= detection_bytes || is_line)) detect();
    return unit_bytes_ == 0 ? std::string() : take();
}

std::string TextDecoder::finish() {
    if (unit_bytes_ == 0) detect();
    auto text = take();
    if (!std::exchange(pending_, {}).empty()) text += malformed_character;
    return text;
}

void TextDecoder::detect() {
    std::string shape;
    for (const char byte : pending_.substr(0, detection_bytes)) shape += byte == '\0' ? '0' : 'x';
    const auto* found = std::ranges::find_if(
        text_encodings, [this](const auto& one) { return pending_.starts_with(one.bom); });
    if (found != text_encodings.end()) {
        pending_.erase(0, found->bom.size());
    } else if (detection_ == Detection::bom_or_nuls) {
        found = std::ranges::find(text_encodings, shape, &TextEncoding::shape);
    }
    if (found == text_encodings.end()) found = &text_encodings.back();
    unit_bytes_ = found->unit_bytes;
    is_big_endian_ = found->is_big_endian;
}

char32_t TextDecoder::unit_at(std::size_t offset) const {
    char32_t unit = 0;
    for (std::size_t at = 0; at < unit_bytes_; ++at) {
        const auto byte = pending_[offset + (is_big_endian_ ? at : unit_bytes_ - 1 - at)];
        unit = unit << 8 | static_cast<unsigned char>(byte);
    }
    return unit;
}

/// Leaves an incomplete character in `pending_`.
std::string TextDecoder::take() {
    if (unit_bytes_ == 1) return std::exchange(pending_, {});
    std::string text;
    std::size_t at = 0;
    for (; at + unit_bytes_ <= pending_.size(); at += unit_bytes_) {
        auto code_point = unit_at(at);
        if (unit_bytes_ == 2 && code_point >= 0xd800 && code_point < 0xdc00) {
            if (at + 4 > pending_.size()) break;
            if (const auto pair = from_surrogates(code_point, unit_at(at + 2))) {
                code_point = *pair;
                at += 2;
            }
        }
        if (code_point > 0x10ffff || (code_point >= 0xd800 && code_point < 0xe000)) {
            text += malformed_character;
        } else {
            append_utf8(text, code_point);
        }
    }
    pending_.erase(0, at);
    return text;
}

std::string decode_text(std::string_view bytes, TextDecoder::Detection detection) {
    TextDecoder decoder(detection);
    auto text = decoder.add(bytes);
    text += decoder.finish();
    return text;
}

std::string with_lf_line_ends(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text.substr(at).starts_with("\r\n")) continue;
        out += text[at] == '\r' ? '\n' : text[at];
    }
    return out;
}

std::string_view bare_value(std::string_view text) {
    if (text.starts_with(utf8_bom)) text.remove_prefix(utf8_bom.size());
    const auto first = text.find_first_not_of("\r\n");
    if (first == text.npos) return {};
    return text.substr(first, text.find_last_not_of("\r\n") - first + 1);
}

std::optional<std::size_t> find_invalid_utf8(std::string_view text) {
    if (is_utf8(text)) return {};
    std::size_t at = 0;
    while (is_utf8(text.substr(at, utf8_length(text[at])))) at += utf8_length(text[at]);
    return at;
}

std::string_view not_utf8_message() {
    return "the text is not UTF-8; if it is Latin-1 (ANSI), save it as UTF-8, or convert it with "
           "iconv -f CP1252 -t UTF-8";
}

std::size_t utf8_length(char first) {
    const auto byte = static_cast<unsigned char>(first);
    return byte < 0xc2 || byte > 0xf4 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
}

void append_utf8(std::string& text, char32_t code_point) {
    constexpr std::array<char32_t, 4> first_bits{0x00, 0xc0, 0xe0, 0xf0};
    unsigned more = code_point < 0x80 ? 0 : code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
    text += static_cast<char>(first_bits[more] | code_point >> (6 * more));
    while (more-- > 0) text += static_cast<char>(0x80 | (code_point >> (6 * more) & 0x3f));
}

std::optional<char32_t> from_surrogates(char32_t high, char32_t low) {
    if (high < 0xd800 || high >= 0xdc00 || low < 0xdc00 || low >= 0xe000) return {};
    return 0x10000 + ((high - 0xd800) << 10 | (low - 0xdc00));
}

}  // namespace cmq
