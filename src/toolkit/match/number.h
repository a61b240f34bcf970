// match/number.h: compares numeric values in JSON. Two integers compare exactly, whatever their
// size; if either number has a fraction or an exponent, both compare as doubles.
#pragma once

#include <compare>
#include <map>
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

/// Whether the parser may have rounded the number `value` from an integer of more than 64 bits.
/// Only then does number_of() read its text.
bool may_be_rounded(const nlohmann::json& value);

/// Returns the text of each such number, by its address in `root`, which was parsed from `text`.
std::map<const nlohmann::json*, std::string> rounded_literals(const nlohmann::json& root,
                                                              std::string_view text);

std::partial_ordering compare(const Number& left, const Number& right);

}  // namespace cmq::expect
