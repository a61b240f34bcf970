#include "base/text.h"

#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstring>

#include "base/byte_search.h"
#include "base/userinfo.h"

namespace cmq {
namespace {

constexpr auto http_date_form = "%a, %d %b %E4Y %H:%M:%S GMT";

unsigned byte_at(std::string_view text, std::size_t at) {
    return static_cast<unsigned char>(text[at]);
}

/// Length of the UTF-8 sequence at the start of `text`; 0 when there is none.
std::size_t sequence_length(std::string_view text) {
    const auto lead = byte_at(text, 0);
    if (lead < 0x80) return 1;
    const std::size_t length = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (lead < 0xc2 || lead > 0xf4 || text.size() < length) return 0;
    for (std::size_t at = 1; at < length; ++at)
        if ((byte_at(text, at) & 0xc0) != 0x80) return 0;
    const auto second = byte_at(text, 1);
    const bool overlong = (lead == 0xe0 && second < 0xa0) || (lead == 0xf0 && second < 0x90);
    const bool surrogate = lead == 0xed && second >= 0xa0;
    const bool beyond = lead == 0xf4 && second >= 0x90;
    return overlong || surrogate || beyond ? 0 : length;
}

/// Abseil's own type for a view is not std::string_view in every build of it.
absl::string_view view_of(std::string_view text) { return {text.data(), text.size()}; }

std::string format_time(const char* form, Stamp stamp) {
    return absl::FormatTime(form, absl::FromUnixMillis(milliseconds_of(stamp)),
                            absl::UTCTimeZone());
}

/// Also accepts blanks, numbers of any width and "infinite-future", so callers check the shape.
std::optional<Stamp> parse_time(const char* form, std::string_view text) {
    absl::Time time;
    if (!absl::ParseTime(form, view_of(text), &time, nullptr)) return {};
    return stamp_of(absl::ToUnixMillis(time));
}

/// Length of the control character at the start of `text`; 0 when there is none.
std::size_t bytes_of_control(std::string_view text) {
    const auto byte = [text](std::size_t at) { return static_cast<unsigned char>(text[at]); };
    if (byte(0) < 0x20 || byte(0) == 0x7f) return 1;
    return byte(0) == 0xc2 && text.size() > 1 && byte(1) < 0xa0 ? 2 : 0;
}

/// The same for characters that change the direction of a text or end its line: a terminal would
/// not show what is there. U+061C, U+200E, U+200F, U+2028 to U+202E, U+2066 to U+2069.
std::size_t bytes_of_formatting(std::string_view text) {
    const auto is_within = [text](std::string_view first, std::string_view last) {
        const auto letter = text.substr(0, first.size());
        return letter >= first && letter <= last && letter.size() == first.size();
    };
    if (is_within("\xd8\x9c", "\xd8\x9c")) return 2;
    const bool is_one = is_within("\xe2\x80\x8e", "\xe2\x80\x8f") ||
                        is_within("\xe2\x80\xa8", "\xe2\x80\xae") ||
                        is_within("\xe2\x81\xa6", "\xe2\x81\xa9");
    return is_one ? 3 : 0;
}

/// Escapes a control or formatting character, byte by byte.
std::string escape_of(std::string_view letter) {
    if (letter == "\n") return "\\n";
    if (letter == "\t") return "\\t";
    if (letter.size() == 2 && letter[0] == '\xc2') letter.remove_prefix(1);
    std::string text;
    for (const char byte : letter) text += "\\x" + hex_encode({&byte, 1});
    return text;
}

bool is_host(std::string_view host) {
    constexpr std::size_t longest = 255;
    return host.size() <= longest && std::ranges::all_of(host, [](char c) {
               return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                      std::string_view(".-_:%").find(c) != std::string_view::npos;
           });
}

/// host, host:port, [v6], [v6]:port. Returns what is wrong, or "".
std::string_view read_authority(std::string_view text, Url& url) {
    const bool has_bracket = text.starts_with('[');
    const auto end = has_bracket ? text.find(']') : 0;
    if (end == text.npos) return "a bracket is not closed";
    const auto colon = text.find(':', end);
    const auto host = text.substr(0, colon);
    if (colon != text.npos) {
        const auto port = parse_digits(text.substr(colon + 1));
        if (!port || *port == 0 || *port > 65'535) return "the port must be 1 to 65535";
        url.port = static_cast<std::uint16_t>(*port);
    }
    if (has_bracket && end + 1 != host.size()) return "malformed address";
    url.host = has_bracket ? host.substr(1, end - 1) : host;
    if (url.host.empty()) return "a host is needed";
    return is_host(url.host) ? "" : "the host name is not one";
}

}  // namespace

bool is_utf8(std::string_view bytes) {
    while (!bytes.empty()) {
        const auto length = byte_at(bytes, 0) < 0x80
                                ? bytes_before(bytes, [](auto byte) { return byte > 0x7f; })
                                : sequence_length(bytes);
        if (length == 0) return false;
        bytes.remove_prefix(length);
    }
    return true;
}

std::string to_utf8_lossy(std::string_view bytes) {
    std::string text;
    while (!bytes.empty()) {
        const auto length = sequence_length(bytes);
        text += length == 0 ? std::string_view("\xef\xbf\xbd") : bytes.substr(0, length);
        bytes.remove_prefix(std::max<std::size_t>(length, 1));
    }
    return text;
}

std::string base64_encode(std::string_view bytes) { return absl::Base64Escape(view_of(bytes)); }

Result<std::string> base64_decode(std::string_view text) {
    std::string bytes;
    // Abseil skips blanks and needs no padding. Only the text that it would write is accepted.
    if (!absl::Base64Unescape(view_of(text), &bytes) || base64_encode(bytes) != text)
        return fail(Code::invalid, "not base64");
    return bytes;
}

std::string base64url_encode(std::string_view bytes) {
    return absl::WebSafeBase64Escape(view_of(bytes));
}

Result<std::string> base64url_decode(std::string_view text) {
    std::string bytes;
    if (!absl::WebSafeBase64Unescape(view_of(text), &bytes) || base64url_encode(bytes) != text)
        return fail(Code::invalid, "not base64url");
    return bytes;
}

char* write_hex(char* out, std::string_view bytes) {
    static constexpr auto pairs = [] {
        constexpr std::string_view digits = "0123456789abcdef";
        std::array<std::array<char, 2>, 256> all{};
        for (std::size_t byte = 0; byte < all.size(); ++byte)
            all[byte] = {digits[byte >> 4], digits[byte & 15]};
        return all;
    }();
    for (const unsigned char byte : bytes) out = std::copy_n(pairs[byte].data(), 2, out);
    return out;
}

std::string hex_encode(std::string_view bytes) {
    std::string text(bytes.size() * 2, '0');
    write_hex(text.data(), bytes);
    return text;
}

// Newer versions of Abseil prefer an overload that reports errors, which Debian 12 lacks.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

Result<std::string> hex_decode(std::string_view text) {
    auto bytes = absl::HexStringToBytes(view_of(text));
    if (hex_encode(bytes) != text) return fail(Code::invalid, "not hex");
    return bytes;
}

#pragma GCC diagnostic pop

std::optional<std::uint64_t> parse_digits(std::string_view text) {
    std::uint64_t value = 0;
    if (text.empty() || text[0] < '0' || text[0] > '9') return {};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size()) return {};
    return value;
}

std::optional<std::uint64_t> parse_hex(std::string_view text) {
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
    if (text.size() > 8 || error != std::errc{} || end != text.data() + text.size()) return {};
    return value;
}

std::optional<double> parse_decimal(std::string_view text) {
    if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
    double number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size() || !std::isfinite(number))
        return {};
    return number;
}

std::string rounded_size(std::uint64_t bytes) {
    constexpr std::array units{" bytes", " KiB", " MiB", " GiB", " TiB"};
    std::size_t unit = 0;
    auto value = static_cast<double>(bytes);
    for (; value >= 1024 && unit + 1 < units.size(); ++unit) value /= 1024;
    std::array<char, 16> digits{};
    const bool needs_fraction = value < 10 && unit > 0;
    std::snprintf(digits.data(), digits.size(), needs_fraction ? "%.1f" : "%.0f", value);
    return digits.data() + std::string(units[unit]);
}

std::string counted(std::uint64_t count, std::string_view thing) {
    return std::to_string(count) + ' ' + std::string(thing) + (count == 1 ? "" : "s");
}

bool is_trace_parent(std::string_view text) {
    constexpr std::string_view shape = "vv-tttttttttttttttttttttttttttttttt-pppppppppppppppp-ff";
    if (text.size() != shape.size() || text.starts_with("ff")) return false;
    bool has_trace = false, has_parent = false;  // an id of zeros only is invalid
    for (std::size_t at = 0; at < shape.size(); ++at) {
        const char c = text[at];
        const bool is_digit = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
        if (shape[at] == '-' ? c != '-' : !is_digit) return false;
        has_trace |= shape[at] == 't' && c != '0';
        has_parent |= shape[at] == 'p' && c != '0';
    }
    return has_trace && has_parent;
}

std::string to_rfc3339(Stamp stamp) { return format_time("%E4Y-%m-%dT%H:%M:%E3SZ", stamp); }

std::string to_http_date(Stamp stamp) { return format_time(http_date_form, stamp); }

std::optional<Stamp> parse_http_date(std::string_view text) {
    const auto stamp = parse_time(http_date_form, text);
    if (!stamp || text.size() != 29 || to_http_date(*stamp) != text) return {};
    return stamp;
}

/// Also reads what PostgreSQL, `date` and people write: a blank before the time or the offset, no
/// seconds, a decimal comma, and the offsets +01 and +0100.
Result<Stamp> parse_rfc3339(std::string_view text) {
    static const RE2 shape(R"((\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)?)"
                           R"((?:[Zz]| ?([-+]\d\d(?::?\d\d)?)))");
    std::string day, minute, second, fraction, offset;
    std::optional<Stamp> stamp;
    if (RE2::FullMatch(std::string(text), shape, &day, &minute, &second, &fraction, &offset))
        stamp = parse_time(absl::RFC3339_full,
                           day + 'T' + minute + ':' + (second.empty() ? "00" : second) + '.' +
                               fraction + '0' + (offset.empty() ? "Z" : offset));
    if (stamp) return *stamp;
    return fail(Code::invalid,
                "\"" + std::string(text) + "\" is not a time like 2026-11-23T10:00:00Z");
}

std::string lower(std::string_view text) {
    std::string small(text);
    for (auto& c : small)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return small;
}

bool starts_ignoring_case(std::string_view text, std::string_view start) {
    const auto small = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
    const auto same = [&](char a, char b) { return a == b || small(a) == small(b); };
    return text.starts_with(start) || std::ranges::equal(text.substr(0, start.size()), start, same);
}

std::string shell_quoted(std::string_view text) {
    std::string quoted = "'";
    for (const char c : text) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return quoted + '\'';
}

std::string shell_word(std::string_view text) {
    constexpr std::string_view plain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    const bool is_plain = !text.empty() && text.find_first_not_of(plain) == text.npos;
    return is_plain ? std::string(text) : shell_quoted(text);
}

bool has_control_characters(std::string_view text) {
    const auto may_begin = [](auto byte) { return (byte < ' ') | (byte == 0x7f) | (byte == 0xc2); };
    for (;; text.remove_prefix(1)) {
        text.remove_prefix(bytes_before(text, may_begin));
        if (text.empty()) return false;
        if (bytes_of_control(text) > 0) return true;
    }
}

std::string printable(std::string_view text, Layout layout) {
    const auto whole = is_utf8(text) ? std::string(text) : to_utf8_lossy(text);
    std::string out;
    for (std::string_view rest = whole; !rest.empty();) {
        const bool is_layout = rest[0] == '\n' || rest[0] == '\t';
        const auto control = layout == Layout::kept && is_layout
                                 ? 0
                                 : std::max(bytes_of_control(rest), bytes_of_formatting(rest));
        if (control > 0) {
            out += escape_of(rest.substr(0, control));
        } else {
            out += rest[0];
        }
        rest.remove_prefix(std::max<std::size_t>(control, 1));
    }
    return out;
}

std::ptrdiff_t characters_in(std::string_view text) {
    return std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; });
}

bool has_only(std::string_view text, std::string_view others) {
    return !text.empty() && std::ranges::all_of(text, [others](char c) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        return is_letter || (c >= '0' && c <= '9') || others.find(c) != others.npos;
    });
}

std::vector<std::string_view> split(std::string_view text, char separator) {
    std::vector<std::string_view> parts;
    parts.reserve(8);
    for (std::size_t begin = 0; begin <= text.size();) {
        const auto end = std::min(text.find(separator, begin), text.size());
        parts.push_back(text.substr(begin, end - begin));
        begin = end + 1;
    }
    return parts;
}

Result<Url> parse_url(std::string_view text) {
    const auto wrong = [&](std::string_view what) {
        if (has_userinfo(text)) what = no_userinfo;
        return fail(Code::invalid, '"' + without_userinfo(text) + "\": " + std::string(what));
    };
    Url url;
    auto rest = text;
    if (rest.starts_with("https://")) {
        url.secure = true;
        url.port = 443;
        rest.remove_prefix(8);
    } else if (rest.starts_with("http://")) {
        rest.remove_prefix(7);
    } else {
        return wrong("must begin with http:// or https://");
    }
    if (std::ranges::any_of(rest, [](unsigned char c) { return c > 0x7f; }))
        return wrong(
            "only ASCII is allowed; percent-encode other characters, as in %C3%BC, and write a "
            "host name in Punycode (xn--)");
    const auto is_odd = [](char c) { return c <= ' ' || c == 0x7f || c == '#'; };
    if (std::ranges::any_of(rest, is_odd)) return wrong("no blanks, control characters or #");
    const auto path = std::min(rest.find_first_of("/?"), rest.size());
    if (const auto problem = read_authority(rest.substr(0, path), url); !problem.empty())
        return wrong(problem);
    if (path < rest.size()) url.target = rest.substr(path);
    if (url.target.front() == '?') url.target.insert(0, "/");
    return url;
}

}  // namespace cmq
