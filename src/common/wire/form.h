// wire/form.h: application/x-www-form-urlencoded, and the parameters in it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include <vector>

#include "wire/error_codes.h"
#include "wire/signature.h"

namespace cmq::protocol {

template <class T>
using Decoded = tl::expected<T, WireError>;

inline constexpr std::size_t form_bytes_max = 4 << 20;  // encoded; percent-encoding inflates
inline constexpr std::size_t parameters_max = 1'000;
inline constexpr std::size_t parameter_name_bytes_max = 1'024;  // encoded; look-ups read them all

std::string form_encode(std::string_view text);  // encodes all but letters, digits and -._~
Decoded<std::string> form_decode(std::string_view text);  // %XX and '+'

/// Names and values, decoded, in order of appearance. Of each value only the first
/// `value_bytes_max` encoded bytes are read. errors  10420; 10310: a name is too long.
Decoded<auth::Parameters> parse_form(std::string_view text,
                                     std::size_t value_bytes_max = form_bytes_max);
/// Returns a form for the body of a POST, not for a URL: only % & + and = are escaped.
std::string to_form(const auth::Parameters& parameters);
/// Returns how many bytes at the beginning of `text` to_form writes without an escape.
std::size_t plain_form_bytes(std::string_view text);

/// Look-ups by trimmed name; an empty value counts as not given. Points into the parameters,
/// whose names must not change while it is in use.
class Fields {
public:
    explicit Fields(const auth::Parameters& parameters);

    /// errors  10330: a parameter is given twice.
    Decoded<void> check_repeats() const;

    std::optional<std::string_view> find(std::string_view name) const {
        return (name_bits_ & bit_of(name)) != 0 ? search(name) : std::nullopt;
    }
    bool names(std::string_view name) const;                          // given, even if empty
    Decoded<std::string_view> required(std::string_view name) const;  // errors  10390
    /// Decimal digits; a sign or too many digits is out of range. errors  10350, 10360.
    Decoded<std::optional<std::int64_t>> number(std::string_view name) const;
    /// `name.N`, N from 0 or 1, in numeric order; a bare `name` is a list of one.
    /// errors  10380: a gap; 10310: N is no number.
    Decoded<std::vector<std::string_view>> list(std::string_view name) const;

private:
    static constexpr std::uint64_t bit_of(std::string_view name) {
        if (name.empty()) return 1;
        const auto hash = static_cast<std::size_t>(name.front() + name.back()) + 5 * name.size();
        return std::uint64_t{1} << (hash % 64);
    }
    std::string_view name_of(std::string_view given) const;
    std::optional<std::string_view> search(std::string_view name) const;

    const auth::Parameters* parameters_;
    // Most look-ups are for optional parameters that are absent. A Bloom filter answers those.
    std::uint64_t name_bits_ = 0;
    std::uint64_t shared_bits_ = 0;  // the bits that several names have set
    bool has_blanks_ = false;        // some name needs trimming
};

/// 1, 0, true, false. errors  10360.
Decoded<std::optional<bool>> truth(const Fields& fields, std::string_view name);

}  // namespace cmq::protocol
