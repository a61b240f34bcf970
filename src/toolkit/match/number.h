// match/number.h: compares numeric values in JSON. Two integers compare exactly, whatever their
// size; if either number has a fraction or an exponent, both compare as doubles.
#pragma once

#include <compare>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace cmq::expect {

struct Number {
    double rounded = 0;
    std::string digits{};  // an integer's exact digits (no sign), if `rounded` may be inexact
};

/// Converts `value`, which must be the number at `pointer` in the JSON `text`, to a Number.
Number number_of(const nlohmann::json& value, std::string_view text, const std::string& pointer);

std::partial_ordering compare(const Number& left, const Number& right);

}  // namespace cmq::expect
