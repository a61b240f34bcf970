#include "broker/policy.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "broker/limits.h"

namespace cmq::broker {
namespace {

using nlohmann::json;

constexpr int nesting_max = 8;  // of a policy, and of lists within lists in a message
constexpr std::string_view either = "$or";

const std::string& text_in(const json& value) { return value.get_ref<const std::string&>(); }

/// An IPv4 or IPv6 address; empty: it is neither.
std::string address_in(const std::string& text) {
    std::array<char, 16> bytes{};
    if (inet_pton(AF_INET, text.c_str(), bytes.data()) == 1) return {bytes.data(), 4};
    if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return {bytes.data(), 16};
    return {};
}

struct Subnet {
    std::string address;
    std::uint64_t bits = 0;

    /// "10.0.0.0/24"
    static std::optional<Subnet> parse(const std::string& text) {
        const auto slash = text.find('/');
        if (slash == text.npos) return {};
        auto address = address_in(text.substr(0, slash));
        const auto bits = parse_digits(text.substr(slash + 1));
        if (address.empty() || !bits || *bits > address.size() * 8) return {};
        return Subnet{std::move(address), *bits};
    }
    bool holds(const std::string& other) const {
        if (other.size() != address.size()) return false;
        for (std::size_t bit = 0; bit < bits; ++bit)
            if (((other[bit / 8] ^ address[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
        return true;
    }
};

/// Nothing: `sign` is no comparison.
std::optional<bool> compare(double value, std::string_view sign, double bound) {
    if (sign == "=") return value == bound;
    if (sign == "<") return value < bound;
    if (sign == "<=") return value <= bound;
    if (sign == ">") return value > bound;
    if (sign == ">=") return value >= bound;
    return {};
}

/// One comparison, or a lower bound and then a higher one.
bool is_numeric_range(const json& range) {
    const auto is_comparison = [&](std::size_t at, std::string_view begin) {
        return range[at].is_string() && text_in(range[at]).starts_with(begin) &&
               compare(0, text_in(range[at]), 0).has_value() && range[at + 1].is_number();
    };
    if (!range.is_array()) return false;
    if (range.size() == 2) return is_comparison(0, "");
    return range.size() == 4 && is_comparison(0, ">") && is_comparison(2, "<") &&
           range[1] < range[3];
}

bool is_text_operator(std::string_view name) {
    return name == "prefix" || name == "suffix" || name == "equals-ignore-case" ||
           name == "wildcard";
}

/// What "anything-but" may be followed by.
bool is_exception(const json& operand) {
    const auto is_plain = [](const json& value) { return value.is_string() || value.is_number(); };
    if (operand.is_array()) return !operand.empty() && std::ranges::all_of(operand, is_plain);
    if (!operand.is_object()) return is_plain(operand);
    return operand.size() == 1 && is_text_operator(operand.begin().key()) &&
           operand.begin()->is_string();
}

Status check_condition(const json& condition) {
    if (condition.is_primitive()) return {};
    if (!condition.is_object() || condition.size() != 1)
        return fail(Code::invalid, "a condition is a value, or an object with one operator");
    const auto& name = condition.begin().key();
    const auto& operand = *condition.begin();
    const auto needs = [&](bool is_good, const std::string& what) -> Status {
        if (is_good) return {};
        return fail(Code::invalid, '"' + name + "\" takes " + what);
    };
    if (is_text_operator(name)) return needs(operand.is_string(), "a string");
    if (name == "exists") return needs(operand.is_boolean(), "true or false");
    if (name == "numeric")
        return needs(is_numeric_range(operand), R"(a list such as [">", 0] or [">", 0, "<=", 9])");
    if (name == "cidr")
        return needs(operand.is_string() && Subnet::parse(text_in(operand)),
                     "a range of addresses such as 10.0.0.0/24");
    if (name == "anything-but")
        return needs(is_exception(operand), "a string, a number, a list of them, or a prefix");
    return fail(Code::invalid, "there is no operator \"" + name + '"');
}

/// What is limited in a policy.
struct Complexity {
    std::size_t keys = 0;
    std::size_t combinations = 1;  // of one condition for each key
};

Result<Complexity> check_keys(const json& policy, bool may_nest, int depth);

Result<Complexity> check_alternatives(const json& policies, bool may_nest, int depth) {
    if (!policies.is_array() || policies.size() < 2)
        return fail(Code::invalid, "\"$or\" takes a list of two or more objects");
    Complexity all{0, 0};
    for (const auto& policy : policies) {
        const auto one = CMQ_TRY(check_keys(policy, may_nest, depth + 1));
        all = {std::max(all.keys, one.keys), all.combinations + one.combinations};
    }
    return all;
}

Result<Complexity> check_key(const std::string& key, const json& value, bool may_nest, int depth) {
    if (key == either) return check_alternatives(value, may_nest, depth);
    if (value.is_object() && may_nest) return check_keys(value, may_nest, depth + 1);
    if (value.is_object())
        return fail(Code::invalid, "keys can be nested only if the scope is MessageBody");
    if (!value.is_array() || value.empty())
        return fail(Code::invalid, '"' + key + "\" needs a list of one or more conditions");
    for (const auto& condition : value) CMQ_TRY(check_condition(condition));
    return Complexity{1, value.size()};
}

Result<Complexity> check_keys(const json& policy, bool may_nest, int depth) {
    if (!policy.is_object()) return fail(Code::invalid, "it must be a JSON object");
    if (depth > nesting_max) return fail(Code::invalid, "it is nested too deeply");
    if (depth > 0 && policy.empty()) return fail(Code::invalid, "an object in it is empty");
    Complexity all;
    for (const auto& [key, value] : policy.items()) {
        const auto one = CMQ_TRY(check_key(key, value, may_nest, depth));
        all = {all.keys + one.keys, all.combinations * one.combinations};
        if (all.keys > policy_keys_max || all.combinations > policy_combinations_max)
            return fail(Code::invalid, "it may have " + std::to_string(policy_keys_max) +
                                           " keys and " + std::to_string(policy_combinations_max) +
                                           " combinations of values");
    }
    return all;
}

/// Applies checked policies, and counts the work: a step for each value and condition, and more
/// for long texts.
class Matcher {
public:
    explicit Matcher(std::int64_t& steps_left) : steps_left_(steps_left) {}

    /// `subject` is null if the message has nothing there.
    bool holds(const json& policy, const json* subject) {
        for (const auto& [key, wanted] : policy.get_ref<const json::object_t&>())
            if (--steps_left_ < 0 || !holds(key, wanted, subject)) return false;
        return true;
    }

private:
    bool holds(const std::string& key, const json& wanted, const json* subject) {
        if (key == either)
            return std::ranges::any_of(wanted,
                                       [&](const json& one) { return holds(one, subject); });
        const auto* value = subject && subject->contains(key) ? &subject->at(key) : nullptr;
        if (wanted.is_object())
            return value ? any_of(*value, [&](const json& one) { return holds(wanted, &one); })
                         : holds(wanted, nullptr);
        return std::ranges::any_of(wanted, [&](const json& condition) {
            if (--steps_left_ < 0) return false;
            if (condition.contains("exists"))
                return condition.at("exists") == (value && any_of(*value, &json::is_primitive));
            return value && any_of(*value, [&](const json& one) { return meets(one, condition); });
        });
    }

    /// Tests a value, or each one of a list.
    bool any_of(const json& value, const std::function<bool(const json&)>& test, int depth = 0) {
        if (--steps_left_ < 0 || depth > nesting_max) return false;
        if (!value.is_array()) return test(value);
        for (const auto& one : value) {
            if (any_of(one, test, depth + 1)) return true;
            if (steps_left_ < 0) break;
        }
        return false;
    }

    bool meets(const json& value, const json& condition) {
        if (!value.is_primitive()) return false;
        if (value.is_string()) steps_left_ -= std::ssize(text_in(value)) / 64;
        if (condition.is_primitive()) return value == condition;
        const auto& name = condition.begin().key();
        const auto& operand = *condition.begin();
        if (name == "anything-but")
            return !any_of(operand, [&](const json& other) { return meets(value, other); });
        if (name == "numeric") return value.is_number() && is_within(value.get<double>(), operand);
        if (!value.is_string()) return false;
        const auto &text = text_in(value), &pattern = text_in(operand);
        if (name == "prefix") return text.starts_with(pattern);
        if (name == "suffix") return text.ends_with(pattern);
        if (name == "wildcard") return is_like(text, pattern);
        if (name == "cidr") return Subnet::parse(pattern)->holds(address_in(text));
        return equal_ignoring_case(text, pattern);
    }

    static bool is_within(double value, const json& range) {
        for (std::size_t at = 0; at < range.size(); at += 2)
            if (!*compare(value, text_in(range[at]), range[at + 1].get<double>())) return false;
        return true;
    }

    /// '*' stands for any text.
    bool is_like(std::string_view text, std::string_view pattern) {
        steps_left_ -= std::ssize(pattern) * (1 + std::ssize(text) / 64);
        auto star = pattern.find('*');
        if (star == pattern.npos) return text == pattern;
        if (steps_left_ < 0 || !text.starts_with(pattern.substr(0, star))) return false;
        text.remove_prefix(star);
        for (pattern.remove_prefix(star + 1); (star = pattern.find('*')) != pattern.npos;
             pattern.remove_prefix(star + 1)) {
            const auto found = text.find(pattern.substr(0, star));
            if (found == text.npos) return false;
            text.remove_prefix(found + star);
        }
        return text.ends_with(pattern);
    }

    std::int64_t& steps_left_;
};

/// Numbers and lists have their types, and binary attributes are left out.
json object_of(const Properties& properties) {
    auto object = json::object();
    for (const auto& [name, value] : properties.attributes) {
        if (name.starts_with(note_prefix)) continue;
        const auto type = properties.find(std::string(type_note).append(name));
        if (type.starts_with("Binary")) continue;
        auto& member = object[std::string(name)] = value;
        if (type.starts_with("Number")) member = parse_decimal(value).value_or(0);
        if (type != "String.Array") continue;
        if (auto list = json::parse(value, nullptr, false); list.is_array())
            member = std::move(list);
    }
    return object;
}

}  // namespace

struct Policy::Parsed {
    json keys;
    bool of_body = false;
};

Result<Policy> Policy::parse(std::string_view text, bool of_body) {
    if (text.size() > policy_bytes_max)
        return fail(Code::invalid, "it may have " + std::to_string(policy_bytes_max) + " bytes");
    auto keys = json::parse(text, nullptr, false);
    CMQ_TRY(check_keys(keys, of_body, 0));
    Policy policy;
    policy.parsed_ = std::make_shared<const Parsed>(Parsed{std::move(keys), of_body});
    return policy;
}

struct Candidates::Parsed {
    json attributes;
    std::vector<std::optional<json>> bodies;
};

Candidates::Candidates(const Properties& properties, std::span<const std::string_view> bodies)
    : properties_(properties), bodies_(bodies) {}
Candidates::~Candidates() = default;

bool Candidates::passes(std::size_t place, const Policy& policy) {
    if (!parsed_) {
        parsed_ = std::make_unique<Parsed>();
        parsed_->attributes = object_of(properties_);
        parsed_->bodies.resize(bodies_.size());
    }
    const auto& [keys, of_body] = *policy.parsed_;
    auto& body = parsed_->bodies[place];
    if (of_body && !body) body = json::parse(bodies_[place], nullptr, false);
    const auto& subject = of_body ? *body : parsed_->attributes;
    return keys.empty() || (subject.is_object() && Matcher(steps_left_).holds(keys, &subject));
}

}  // namespace cmq::broker
