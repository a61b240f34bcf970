#include "base/text.h"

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

constexpr std::array weekday_names{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
constexpr std::array<const char*, 12> month_names{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};

constexpr std::string_view alphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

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

int value_of(char c) {
    const auto at = alphabet.find(c);
    return at == std::string_view::npos ? -1 : static_cast<int>(at);
}

std::optional<int> number(std::string_view text, std::size_t at, std::size_t count) {
    if (text.size() < at + count) return {};
    const auto digits = parse_digits(text.substr(at, count));
    if (!digits) return {};
    return static_cast<int>(*digits);
}

/// Minutes east of UTC of `zone` ("Z", "+08:00").
std::optional<int> zone_minutes(std::string_view zone) {
    if (zone == "Z" || zone == "z") return 0;
    if (zone.starts_with(' ')) zone.remove_prefix(1);
    // ISO 8601 also has +01 and +0100, as PostgreSQL and `date +%z` print them.
    const bool has_minutes = zone.size() == 5 || (zone.size() == 6 && zone[3] == ':');
    if ((zone.size() != 3 && !has_minutes) || (zone[0] != '+' && zone[0] != '-')) return {};
    const auto hours = number(zone, 1, 2);
    const auto minutes = has_minutes ? number(zone, zone.size() - 2, 2) : 0;
    if (!hours || !minutes || *hours > 23 || *minutes > 59) return {};
    return (*hours * 60 + *minutes) * (zone[0] == '-' ? -1 : 1);
}

/// Removes a fraction such as ".123456" from the front of `rest`. Returns its whole milliseconds.
std::optional<int> take_fraction(std::string_view& rest) {
    if (!rest.starts_with('.') && !rest.starts_with(',')) return 0;
    std::size_t digits = 1;
    while (digits < rest.size() && rest[digits] >= '0' && rest[digits] <= '9') ++digits;
    if (digits == 1) return {};
    std::string three(rest.substr(1, std::min<std::size_t>(digits - 1, 3)));
    three.resize(3, '0');
    rest.remove_prefix(digits);
    return number(three, 0, 3);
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

char* write_base64(char* out, std::string_view bytes) {
    const auto write = [&out](unsigned group) {
        *out++ = alphabet[group >> 18];
        *out++ = alphabet[group >> 12 & 63];
        *out++ = alphabet[group >> 6 & 63];
        *out++ = alphabet[group & 63];
    };
    for (; bytes.size() >= 3; bytes.remove_prefix(3))
        write(byte_at(bytes, 0) << 16 | byte_at(bytes, 1) << 8 | byte_at(bytes, 2));
    if (bytes.empty()) return out;
    write(byte_at(bytes, 0) << 16 | (bytes.size() > 1 ? byte_at(bytes, 1) << 8 : 0));
    std::fill(out - (3 - bytes.size()), out, '=');
    return out;
}

std::string base64_encode(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4, '=');
    write_base64(text.data(), bytes);
    return text;
}

Result<std::string> base64_decode(std::string_view text) {
    const auto wrong = [] { return fail(Code::invalid, "not base64"); };
    if (text.size() % 4 != 0) return wrong();
    const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with("=") ? 1 : 0;
    std::string bytes;
    unsigned group = 0;
    for (std::size_t at = 0; at < text.size() - padding; ++at) {
        const int value = value_of(text[at]);
        if (value < 0) return wrong();
        group = group << 6 | static_cast<unsigned>(value);
        if (at % 4 == 1) bytes += static_cast<char>(group >> 4);
        if (at % 4 == 2) bytes += static_cast<char>(group >> 2);
        if (at % 4 == 3) bytes += static_cast<char>(group);
    }
    const unsigned unused = padding == 2 ? 15u : padding == 1 ? 3u : 0u;
    if ((group & unused) != 0) return wrong();
    return bytes;
}

std::string base64url_encode(std::string_view bytes) {
    auto text = base64_encode(bytes);
    while (text.ends_with('=')) text.pop_back();
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return text;
}

Result<std::string> base64url_decode(std::string_view text) {
    if (text.find_first_of("+/=") != text.npos) return fail(Code::invalid, "not base64url");
    std::string padded(text);
    padded.resize((text.size() + 3) / 4 * 4, '=');
    std::ranges::replace(padded, '-', '+');
    std::ranges::replace(padded, '_', '/');
    return base64_decode(padded);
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

Result<std::string> hex_decode(std::string_view text) {
    constexpr std::string_view digits = "0123456789abcdef";
    std::string bytes;
    if (text.size() % 2 != 0) return fail(Code::invalid, "not hex");
    for (std::size_t at = 0; at < text.size(); at += 2) {
        const auto high = digits.find(text[at]);
        const auto low = digits.find(text[at + 1]);
        if (high == digits.npos || low == digits.npos) return fail(Code::invalid, "not hex");
        bytes += static_cast<char>(high << 4 | low);
    }
    return bytes;
}

std::optional<std::uint64_t> parse_digits(std::string_view text) {
    std::uint64_t value = 0;
    if (text.empty() || text[0] < '0' || text[0] > '9') return {};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size()) return {};
    return value;
}

std::optional<std::uint64_t> parse_hex(std::string_view text) {
    if (text.empty() || text.size() > 8) return {};
    std::uint64_t value = 0;
    for (const char c : text) {
        const auto digit = std::string_view("0123456789abcdef").find(lower({&c, 1}));
        if (digit == std::string_view::npos) return {};
        value = value * 16 + digit;
    }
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

std::string to_rfc3339(Stamp stamp) {
    const auto days = std::chrono::floor<std::chrono::days>(stamp);
    const std::chrono::year_month_day date{days};
    const std::chrono::hh_mm_ss time{stamp - days};
    std::array<char, 64> text;
    const int size = std::snprintf(
        text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ",
        static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()), static_cast<int>(time.hours().count()),
        static_cast<int>(time.minutes().count()), static_cast<int>(time.seconds().count()),
        static_cast<int>(time.subseconds().count()));
    return {text.data(), static_cast<std::size_t>(size)};
}

std::string to_http_date(Stamp stamp) {
    const auto days = std::chrono::floor<std::chrono::days>(stamp);
    const std::chrono::year_month_day date{days};
    const std::chrono::hh_mm_ss time{std::chrono::floor<std::chrono::seconds>(stamp) - days};
    std::array<char, 64> text;
    const int size = std::snprintf(
        text.data(), text.size(), "%s, %02u %s %04d %02d:%02d:%02d GMT",
        weekday_names[std::chrono::weekday(days).c_encoding()], static_cast<unsigned>(date.day()),
        month_names[static_cast<unsigned>(date.month()) - 1], static_cast<int>(date.year()),
        static_cast<int>(time.hours().count()), static_cast<int>(time.minutes().count()),
        static_cast<int>(time.seconds().count()));
    return {text.data(), static_cast<std::size_t>(size)};
}

std::optional<Stamp> parse_http_date(std::string_view text) {
    if (text.size() != 29) return {};
    const auto day = number(text, 5, 2), year = number(text, 12, 4), hour = number(text, 17, 2),
               minute = number(text, 20, 2), second = number(text, 23, 2);
    const auto* const month = std::ranges::find(month_names, text.substr(8, 3));
    if (!day || !year || !hour || !minute || !second || month == month_names.end()) return {};
    const auto months = static_cast<unsigned>(month - month_names.begin()) + 1;
    const std::chrono::year_month_day date{std::chrono::year{*year}, std::chrono::month{months},
                                           std::chrono::day{static_cast<unsigned>(*day)}};
    if (!date.ok()) return {};
    const auto stamp = Stamp{std::chrono::sys_days{date}} + std::chrono::hours{*hour} +
                       std::chrono::minutes{*minute} + std::chrono::seconds{*second};
    if (to_http_date(stamp) != text) return {};
    return stamp;
}

Result<Stamp> parse_rfc3339(std::string_view text) {
    const auto wrong = [&] {
        return fail(Code::invalid,
                    "\"" + std::string(text) + "\" is not a time like 2026-11-23T10:00:00Z");
    };
    if (text.size() < 17 || text[4] != '-' || text[7] != '-' || text[13] != ':') return wrong();
    const bool has_seconds = text.size() >= 20 && text[16] == ':';
    if (text[10] != 'T' && text[10] != 't' && text[10] != ' ') return wrong();
    const auto year = number(text, 0, 4), month = number(text, 5, 2), day = number(text, 8, 2);
    const auto hour = number(text, 11, 2), minute = number(text, 14, 2),
               second = has_seconds ? number(text, 17, 2) : 0;
    if (!year || !month || !day || !hour || !minute || !second) return wrong();
    auto rest = text.substr(has_seconds ? 19 : 16);
    const auto fraction = has_seconds ? take_fraction(rest) : 0;
    const auto zone = zone_minutes(rest);
    if (!fraction || !zone || *hour > 23 || *minute > 59 || *second > 60) return wrong();
    const std::chrono::year_month_day date{std::chrono::year{*year},
                                           std::chrono::month{static_cast<unsigned>(*month)},
                                           std::chrono::day{static_cast<unsigned>(*day)}};
    if (!date.ok()) return wrong();
    return Stamp{std::chrono::sys_days{date}} + std::chrono::hours{*hour} +
           std::chrono::minutes{*minute - *zone} + std::chrono::seconds{*second} +
           std::chrono::milliseconds{*fraction};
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
    for (; !text.empty(); text.remove_prefix(1))
        if (bytes_of_control(text) > 0) return true;
    return false;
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
