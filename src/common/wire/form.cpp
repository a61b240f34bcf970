#include "wire/form.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "base/byte_search.h"
#include "base/result.h"
#include "base/text.h"
#include "wire/escapes.h"

namespace cmq::protocol {
namespace {

/// How many parameters to make room for. A short form is counted, because a receive keeps them
/// while it waits. Counting those of a long one would read every body once more: there is room for
/// a batch of 16 and its signature.
std::size_t room_for(std::string_view form) {
    constexpr std::size_t short_form = 2'048, batch = 32;
    if (form.size() > short_form) return batch;
    std::size_t count = 1;
    for (auto at = form.find('&'); at != form.npos && count < batch; at = form.find('&', at + 1))
        ++count;
    return count;
}

constexpr std::string_view upper_hex_digits = "0123456789ABCDEF";
constexpr unsigned char no_hex_digit = 16;

constexpr auto hex_values = [] {
    std::array<unsigned char, 256> values{};
    values.fill(no_hex_digit);
    for (const auto digits : {upper_hex_digits, std::string_view("0123456789abcdef")})
        for (unsigned char value = 0; value < 16; ++value)
            values[static_cast<unsigned char>(digits[value])] = value;
    return values;
}();

constexpr auto is_reserved = [](auto byte) {
    return (((byte >= 'a') & (byte <= 'z')) | ((byte >= 'A') & (byte <= 'Z')) |
            ((byte >= '0') & (byte <= '9')) | (byte == '-') | (byte == '.') | (byte == '_') |
            (byte == '~')) == 0;
};

/// parse_form could read an unescaped '=' in a value. But brokers take a request that has
/// "Version=2012-11-05" anywhere near its beginning for one of SQS.
constexpr auto is_form_syntax = [](auto byte) {
    return (byte == '%') | (byte == '&') | (byte == '+') | (byte == '=');
};

constexpr Spellings percent_spellings(auto is_escaped) {
    Spellings all{};
    for (std::size_t byte = 0; byte < all.size(); ++byte)
        all[byte] =
            is_escaped(static_cast<unsigned char>(byte))
                ? Spelling{{'%', upper_hex_digits[byte / 16], upper_hex_digits[byte % 16]}, 3}
                : Spelling{{static_cast<char>(byte)}, 1};
    return all;
}

void append_to_form(std::string& form, std::string_view text) {
    static constexpr auto spellings = percent_spellings(is_form_syntax);
    escape(text, plain_form_bytes, spellings, [&](std::string_view piece) { form += piece; });
}

/// Returns false if an escape is malformed. Nothing moves before the first escape.
bool decode_in_place(std::string& text) {
    char* out = text.data();
    const char* in = out;
    const char* const end = in + text.size();
    while (in < end) {
        const auto plain =
            bytes_before({in, end}, [](auto byte) { return (byte == '%') | (byte == '+'); });
        if (out != in) std::memmove(out, in, plain);
        out += plain;
        in += plain;
        const char* const cluster_end =
            in + std::min(cluster_bytes, static_cast<std::size_t>(end - in));
        while (in < cluster_end) {
            const char c = *in++;
            if (c != '%') {
                *out++ = c == '+' ? ' ' : c;
                continue;
            }
            if (end - in < 2) return false;
            const auto high = hex_values[static_cast<unsigned char>(*in++)];
            const auto low = hex_values[static_cast<unsigned char>(*in++)];
            if (high == no_hex_digit || low == no_hex_digit) return false;
            *out++ = static_cast<char>(high * 16 + low);
        }
    }
    text.resize(static_cast<std::size_t>(out - text.data()));
    return true;
}

/// At most `bytes_max` bytes, without a part of an escape at the end.
std::string_view beginning_of(std::string_view encoded, std::size_t bytes_max) {
    if (encoded.size() <= bytes_max) return encoded;
    encoded = encoded.substr(0, bytes_max);
    const auto escape = encoded.rfind('%');
    const bool is_whole = escape == encoded.npos || escape + 3 <= encoded.size();
    return is_whole ? encoded : encoded.substr(0, escape);
}

/// The N of "name.N" when `given` is an element of the array `name`.
std::optional<std::string_view> element_of(std::string_view given, std::string_view name) {
    if (given.size() <= name.size() + 1 || given[name.size()] != '.' || !given.starts_with(name))
        return {};
    return given.substr(name.size() + 1);
}

}  // namespace

std::string form_encode(std::string_view text) {
    static constexpr auto spellings = percent_spellings(is_reserved);
    const auto plain_bytes = [](std::string_view rest) { return bytes_before(rest, is_reserved); };
    std::string encoded;
    encoded.reserve(text.size() + text.size() / 8);
    escape(text, plain_bytes, spellings, [&](std::string_view piece) { encoded += piece; });
    return encoded;
}

Decoded<std::string> form_decode(std::string_view text) {
    std::string decoded(text);
    if (!decode_in_place(decoded)) return refuse(Row::cannot_parse, "request");
    return decoded;
}

Decoded<auth::Parameters> parse_form(std::string_view text, std::size_t value_bytes_max) {
    auth::Parameters parameters;
    parameters.reserve(room_for(text));
    auto percent = text.find('%'), plus = text.find('+');  // the next of each; most pairs have none
    for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
        end = std::min(text.find('&', begin), text.size());
        const auto pair = text.substr(begin, end - begin);
        if (pair.empty()) continue;
        if (parameters.size() == parameters_max) return refuse(Row::cannot_parse, "request");
        const auto equals = std::min(pair.find('='), pair.size());
        if (equals > parameter_name_bytes_max)
            return refuse(Row::parameter_format, pair.substr(0, equals));
        const auto encoded = pair.substr(std::min(equals + 1, pair.size()));
        auto& [name, value] =
            parameters.emplace_back(pair.substr(0, equals), beginning_of(encoded, value_bytes_max));
        const auto escape = std::min(percent, plus);
        if (escape > end) continue;
        if (percent < end) percent = text.find('%', end);
        if (plus < end) plus = text.find('+', end);
        if (escape < begin + equals && !decode_in_place(name))
            return refuse(Row::cannot_parse, "request");
        if (!decode_in_place(value)) return refuse(Row::cannot_parse, trimmed(name));
    }
    return parameters;
}

std::string to_form(const auth::Parameters& parameters) {
    std::size_t bytes = 0;
    for (const auto& [name, value] : parameters) bytes += name.size() + value.size() + 2;
    std::string text;
    text.reserve(bytes + bytes / 8);
    for (const auto& [name, value] : parameters) {
        if (!text.empty()) text += '&';
        append_to_form(text, name);
        text += '=';
        append_to_form(text, value);
    }
    return text;
}

std::size_t plain_form_bytes(std::string_view text) { return bytes_before(text, is_form_syntax); }

Fields::Fields(const auth::Parameters& parameters) : parameters_(&parameters) {
    for (const auto& parameter : parameters) {
        const auto name = trimmed(parameter.first);
        has_blanks_ |= name.size() != parameter.first.size();
        const auto bit = bit_of(name);
        shared_bits_ |= name_bits_ & bit;
        name_bits_ |= bit;
    }
}

std::string_view Fields::name_of(std::string_view given) const {
    return has_blanks_ ? trimmed(given) : given;
}

Decoded<void> Fields::check_repeats() const {
    if (shared_bits_ == 0) return {};
    SmallVector<std::string_view, 32> names;
    for (const auto& parameter : *parameters_)
        if (const auto name = name_of(parameter.first); (shared_bits_ & bit_of(name)) != 0)
            names.push_back(name);
    std::sort(names.begin(), names.end());
    const auto twice = std::adjacent_find(names.begin(), names.end());
    if (twice == names.end()) return {};
    return refuse(Row::not_repeatable, *twice);
}

bool Fields::names(std::string_view name) const {
    return (name_bits_ & bit_of(name)) != 0 &&
           std::ranges::any_of(*parameters_, [&](const auto& parameter) {
               return name_of(parameter.first) == name;
           });
}

/// Stays out of line, so that `find` is inlined and the bits of constant names are constants.
[[gnu::noinline]] std::optional<std::string_view> Fields::search(std::string_view name) const {
    for (const auto& [given, value] : *parameters_)
        if (name_of(given) == name && !value.empty()) return value;
    return {};
}

Decoded<std::string_view> Fields::required(std::string_view name) const {
    if (const auto value = find(name)) return *value;
    return refuse(Row::missing, name);
}

Decoded<std::optional<std::int64_t>> Fields::number(std::string_view name) const {
    const auto text = find(name);
    if (!text) return std::nullopt;
    const auto value = parse_digits(*text);
    if (value && *value <= INT64_MAX) return static_cast<std::int64_t>(*value);
    const auto digits = text->starts_with('-') ? text->substr(1) : *text;
    const bool all_digits =
        !digits.empty() && std::ranges::all_of(digits, [](char c) { return c >= '0' && c <= '9'; });
    return refuse(all_digits ? Row::out_of_range : Row::wrong_type, name);
}

Decoded<std::vector<std::string_view>> Fields::list(std::string_view name) const {
    using Element = std::pair<std::uint64_t, std::string_view>;
    std::vector<Element> elements;  // ordered by number
    for (const auto& [given, value] : *parameters_) {
        const auto element = element_of(name_of(given), name);
        if (!element) continue;
        const auto number = parse_digits(*element);
        if (!number) return refuse(Row::parameter_format, trimmed(given));
        if (elements.empty()) elements.reserve(parameters_->size());
        const auto place = std::ranges::lower_bound(elements, *number, {}, &Element::first);
        if (place != elements.end() && place->first == *number)
            return refuse(Row::not_repeatable, name);
        elements.emplace(place, *number, value);
    }
    std::vector<std::string_view> values;
    if (elements.empty()) {
        if (const auto bare = find(name)) values.push_back(*bare);
        return values;
    }
    values.reserve(elements.size());
    auto expected = elements.front().first;
    if (expected > 1) return refuse(Row::not_consequent, name);
    for (const auto& [number, value] : elements) {
        if (number != expected++) return refuse(Row::not_consequent, name);
        values.push_back(value);
    }
    return values;
}

Decoded<std::optional<bool>> truth(const Fields& fields, std::string_view name) {
    const auto text = fields.find(name);
    if (!text) return std::nullopt;
    if (*text == "1" || equal_ignoring_case(*text, "true")) return true;
    if (*text == "0" || equal_ignoring_case(*text, "false")) return false;
    return refuse(Row::wrong_type, name);
}

}  // namespace cmq::protocol
