#include "match/number.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

namespace cmq::expect {
namespace {

constexpr double exact_below = 0x1p53;  // a double holds every smaller integer

/// Turns each number of a valid JSON text into a string.
std::string with_quoted_numbers(std::string_view text) {
    std::string quoted;
    for (std::size_t at = 0; at < text.size();) {
        const char first = text[at];
        const bool is_number = first == '-' || (first >= '0' && first <= '9');
        auto end = at + 1;
        if (is_number) end = std::min(text.find_first_not_of("0123456789+-.eE", at), text.size());
        if (first == '"') {
            while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2U : 1U;
            ++end;
        }
        const std::string_view quote = is_number ? "\"" : "";
        quoted.append(quote).append(text.substr(at, end - at)).append(quote);
        at = end;
    }
    return quoted;
}

/// The parser rounds an integer of more than 64 bits, so its digits must come from the text.
std::string literal_at(std::string_view text, const std::string& pointer) {
    const auto literals = nlohmann::json::parse(with_quoted_numbers(text));
    return literals.at(nlohmann::json::json_pointer(pointer)).get<std::string>();
}

}  // namespace

bool may_be_rounded(const nlohmann::json& value) {
    return value.is_number_float() && std::abs(value.get<double>()) >= exact_below;
}

std::map<const nlohmann::json*, std::string> rounded_literals(const nlohmann::json& root,
                                                              std::string_view text) {
    std::map<const nlohmann::json*, std::string> found;
    const auto literals = nlohmann::json::parse(with_quoted_numbers(text));
    std::vector<std::pair<const nlohmann::json*, const nlohmann::json*>> left{{&root, &literals}};
    while (!left.empty()) {  // The two trees have the same shape.
        const auto [value, literal] = left.back();
        left.pop_back();
        if (may_be_rounded(*value)) found.emplace(value, literal->get<std::string>());
        if (!value->is_structured()) continue;
        auto twin = literal->begin();
        for (const auto& child : *value) left.emplace_back(&child, &*twin++);
    }
    return found;
}

Number number_of(const nlohmann::json& value, std::string_view text, const std::string& pointer) {
    const auto rounded = value.get<double>();
    if (std::abs(rounded) < exact_below) return {rounded};
    const auto literal = value.is_number_integer() ? value.dump() : literal_at(text, pointer);
    if (literal.find_first_of(".eE") != std::string::npos) return {rounded};
    return {rounded, literal.substr(rounded < 0 ? 1 : 0)};
}

/// Rounding never reverses the order of two numbers, so the digits only break ties.
std::partial_ordering compare(const Number& left, const Number& right) {
    const auto order = left.rounded <=> right.rounded;
    if (std::is_neq(order) || left.digits.empty() || right.digits.empty()) return order;
    const auto& first = left.rounded < 0 ? right.digits : left.digits;
    const auto& second = left.rounded < 0 ? left.digits : right.digits;
    if (first.size() != second.size()) return first.size() <=> second.size();
    return first <=> second;
}

}  // namespace cmq::expect
