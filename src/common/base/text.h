// base/text.h: text in and out: UTF-8, base64, hex, numbers, times, URLs, terminal output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace cmq {

bool is_utf8(std::string_view bytes);               // RFC 3629: no surrogates, no overlong
std::string to_utf8_lossy(std::string_view bytes);  // U+FFFD in place of invalid bytes

std::string base64_encode(std::string_view bytes);         // RFC 4648 section 4, padded
Result<std::string> base64_decode(std::string_view text);  // padded; no other characters
/// RFC 4648 section 5, without padding: safe in a URL and on a command line.
std::string base64url_encode(std::string_view bytes);
Result<std::string> base64url_decode(std::string_view text);
std::string hex_encode(std::string_view bytes);         // lower case
Result<std::string> hex_decode(std::string_view text);  // lower case only
/// Encodes into `out`, which must have room for the text, and returns the end of the text.
char* write_hex(char* out, std::string_view bytes);

/// All of `text` as a decimal number: digits only, no sign, no blanks. Returns nothing on overflow.
std::optional<std::uint64_t> parse_digits(std::string_view text);
/// The same for up to 8 hexadecimal digits, any case.
std::optional<std::uint64_t> parse_hex(std::string_view text);

/// All of `text` as a finite decimal number, such as -1.5 or +2e3.
std::optional<double> parse_decimal(std::string_view text);

/// For people, who need no more than three digits: "1.5 GiB", "12 MiB", "0 bytes".
std::string rounded_size(std::uint64_t bytes);
std::string counted(std::uint64_t count, std::string_view thing);  // "1 message", "2 messages"

/// A W3C trace context: 00-<32 hex digits>-<16>-<2>.
bool is_trace_parent(std::string_view text);

std::string to_rfc3339(Stamp stamp);                 // 2026-11-23T10:00:00.123Z
Result<Stamp> parse_rfc3339(std::string_view text);  // with Z or an offset, fraction optional
std::string to_http_date(Stamp stamp);               // Mon, 23 Nov 2026 10:00:00 GMT
std::optional<Stamp> parse_http_date(std::string_view text);  // of that form only

std::string lower(std::string_view text);                                  // ASCII only
bool starts_ignoring_case(std::string_view text, std::string_view start);  // ASCII only
inline bool equal_ignoring_case(std::string_view a, std::string_view b) {
    return a.size() == b.size() && starts_ignoring_case(a, b);
}
/// Returns `text` without blanks and tabs at both ends.
inline std::string_view trimmed(std::string_view text) {
    while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
    while (text.ends_with(' ') || text.ends_with('\t')) text.remove_suffix(1);
    return text;
}

std::string shell_quoted(std::string_view text);  // in single quotes, as shells take them
std::string shell_word(std::string_view text);    // the same, but only if it needs them

std::ptrdiff_t characters_in(std::string_view text);  // of UTF-8
/// Whether it is not empty, and has only ASCII letters, digits and `others`.
bool has_only(std::string_view text, std::string_view others);
/// U+0000 to U+001F, U+007F to U+009F.
bool has_control_characters(std::string_view text);

enum class Layout { one_line, kept };  // line breaks and tabs are escaped, or kept
/// `text` from outside, made safe for a terminal: control characters are escaped, and invalid UTF-8
/// becomes U+FFFD.
std::string printable(std::string_view text, Layout layout = Layout::one_line);

/// Returns the parts between separators, also the empty ones.
std::vector<std::string_view> split(std::string_view text, char separator);

/// The address of an HTTP server, as people write it.
struct Url {
    bool secure = false;
    std::string host;  // a name or an address; IPv6 without brackets
    std::uint16_t port = 80;
    std::string target = "/";  // path and query, as written
};

/// "https://host:9443/path?query", "http://[::1]:8080". errors  invalid: anything else, including a
/// user, a fragment, blanks or control characters; the message says what is wrong.
Result<Url> parse_url(std::string_view text);

}  // namespace cmq
