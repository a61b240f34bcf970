#include "broker/catalog/policy.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::broker {
namespace {

using nlohmann::json;

constexpr int nesting_max = 8;              // of a policy, and of lists within lists in a message
constexpr std::size_t path_names_max = 64;  // of a key, with those that it is nested in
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

tl::unexpected<Error> too_complex() {
    return fail(Code::invalid, "Filter policy is too complex: it may have " +
                                   std::to_string(policy_combinations_max) +
                                   " combinations of values");
}

struct Grammar {
    bool may_nest = false;
    PolicySyntax syntax = PolicySyntax::paths;

    /// "$or" with a list of conditions is a key like any other.
    bool is_either(const std::string& key, const json& value) const {
        if (key != either) return false;
        const auto is_condition = [](const json& one) { return check_condition(one).has_value(); };
        return syntax == PolicySyntax::literal || !value.is_array() ||
               !std::ranges::all_of(value, is_condition);
    }
};

/// What is limited in a policy.
struct Complexity {
    std::size_t keys = 0;
    std::size_t combinations = 1;  // of one condition for each key
};

Result<Complexity> check_keys(const json& policy, Grammar grammar, int depth);

Result<Complexity> check_alternatives(const json& policies, Grammar grammar, int depth) {
    if (!policies.is_array() || policies.size() < 2)
        return fail(Code::invalid, "\"$or\" takes a list of two or more objects");
    Complexity all{0, 0};
    for (const auto& policy : policies) {
        const auto one = CMQ_TRY(check_keys(policy, grammar, depth + 1));
        all = {std::max(all.keys, one.keys), all.combinations + one.combinations};
    }
    return all;
}

Result<Complexity> check_key(const std::string& key, const json& value, Grammar grammar,
                             int depth) {
    if (grammar.is_either(key, value)) return check_alternatives(value, grammar, depth);
    if (value.is_object() && grammar.may_nest) return check_keys(value, grammar, depth + 1);
    if (value.is_object())
        return fail(Code::invalid, "keys can be nested only if the scope is MessageBody");
    if (!value.is_array() || value.empty())
        return fail(Code::invalid, '"' + key + "\" needs a list of one or more conditions");
    for (const auto& condition : value) CMQ_TRY(check_condition(condition));
    return Complexity{1, value.size()};
}

Result<Complexity> check_keys(const json& policy, Grammar grammar, int depth) {
    if (!policy.is_object()) return fail(Code::invalid, "it must be a JSON object");
    if (depth > nesting_max) return fail(Code::invalid, "it is nested too deeply");
    if (depth > 0 && policy.empty()) return fail(Code::invalid, "an object in it is empty");
    Complexity all;
    for (const auto& [key, value] : policy.items()) {
        const auto one = CMQ_TRY(check_key(key, value, grammar, depth));
        all = {all.keys + one.keys, all.combinations * one.combinations};
        if (all.keys > policy_keys_max)
            return fail(Code::invalid, "Filter policy can not have more than " +
                                           std::to_string(policy_keys_max) + " keys");
        if (all.combinations > policy_combinations_max) return too_complex();
    }
    return all;
}

/// What SNS limits besides.
struct Weight {
    std::size_t combinations = 1;  // the conditions of a key count once for each level of nesting
    std::size_t wildcard_points = 0;
};

/// Returns the points of one key's conditions; 0 if none has a wildcard.
Result<std::size_t> wildcard_points_of(const json& conditions) {
    constexpr std::size_t stars_max = 3, points_of_one_of_several = 3;
    std::size_t points = 0, patterns = 0;
    bool has_wildcard = false;
    for (const auto& condition : conditions) {
        const bool is_negated = condition.contains("anything-but");
        const auto& pattern = is_negated ? condition.at("anything-but") : condition;
        std::size_t stars = 0;
        if (pattern.contains("wildcard"))
            stars =
                static_cast<std::size_t>(std::ranges::count(text_in(pattern.at("wildcard")), '*'));
        if (stars > stars_max) return fail(Code::invalid, "a pattern may have 3 wildcards");
        if (!is_negated && stars == 0) continue;
        has_wildcard = has_wildcard || stars > 0;
        points += is_negated || stars == 1 ? 1 : stars * points_of_one_of_several;
        ++patterns;
    }
    return has_wildcard ? points * patterns : 0;
}

/// `policy` has passed check_keys, which bounds the products.
Result<Weight> weight_of(const json& policy, Grammar grammar, std::size_t level) {
    Weight all;
    for (const auto& [key, value] : policy.get_ref<const json::object_t&>()) {
        Weight one{0, 0};
        if (grammar.is_either(key, value)) {
            for (const auto& alternative : value) {
                const auto part = CMQ_TRY(weight_of(alternative, grammar, level));
                one = {one.combinations + part.combinations,
                       one.wildcard_points + part.wildcard_points};
            }
        } else if (value.is_object()) {
            one = CMQ_TRY(weight_of(value, grammar, level + 1));
        } else {
            one.combinations = value.size() * level;
            one.wildcard_points = CMQ_TRY(wildcard_points_of(value));
        }
        all = {all.combinations * one.combinations, all.wildcard_points + one.wildcard_points};
    }
    return all;
}

/// One name of a policy, whose dotted keys were split. Exactly one of the three lists has members.
struct Clause {
    std::string name{};
    std::vector<json> conditions{};                   // one must hold for a value of the name
    std::vector<Clause> inner{};                      // all must hold for an object of the name
    std::vector<std::vector<Clause>> alternatives{};  // of "$or"; there is no name
};
using Clauses = std::vector<Clause>;

/// Keys with the same parent share its clause, so one element of a list must meet them all.
Clauses& inner_clauses(Clauses& clauses, std::string_view name) {
    for (auto& clause : clauses)
        if (clause.name == name && !clause.inner.empty()) return clause.inner;
    clauses.push_back({.name = std::string(name)});
    return clauses.back().inner;
}

/// `policy` has passed check_keys, and is nested in `names` names.
Status add_clauses(Clauses& clauses, const json& policy, Grammar grammar, std::size_t names) {
    for (const auto& [key, value] : policy.get_ref<const json::object_t&>()) {
        if (grammar.is_either(key, value)) {
            Clause choice;
            for (const auto& alternative : value)
                CMQ_TRY(
                    add_clauses(choice.alternatives.emplace_back(), alternative, grammar, names));
            clauses.push_back(std::move(choice));
            continue;
        }
        auto* parent = &clauses;
        auto length = names + 1;
        std::string_view name = key;
        for (; grammar.may_nest && name.find('.') != name.npos; ++length) {
            if (length >= path_names_max) return fail(Code::invalid, "it is nested too deeply");
            parent = &inner_clauses(*parent, name.substr(0, name.find('.')));
            name.remove_prefix(name.find('.') + 1);
        }
        if (value.is_object()) {
            CMQ_TRY(add_clauses(inner_clauses(*parent, name), value, grammar, length));
        } else {
            parent->push_back({std::string(name), value.get<json::array_t>()});
        }
    }
    return {};
}

/// The members of `object` whose keys begin with `prefix`. In {"a": {"b": 1}, "a.c": 2} the name
/// "a" has two of these: all of the inner object, and the outer one with the prefix "a.".
struct ObjectPart {
    const json::object_t* object = nullptr;
    std::string prefix{};
};
using Subject = std::vector<ObjectPart>;

/// Returns the small form of a letter of two bytes in UTF-8: Latin-1, Latin Extended-A, Greek or
/// Cyrillic. The C library's tables are of no use here, as they may differ between nodes.
unsigned small_letter(unsigned code) {
    const auto within = [code](unsigned first, unsigned last) {
        return code >= first && code <= last;
    };
    if ((within(0xc0, 0xde) && code != 0xd7) || within(0x391, 0x3ab) || within(0x410, 0x42f))
        return code + 0x20;
    if (within(0x100, 0x12f) || within(0x132, 0x137) || within(0x14a, 0x177)) return code | 1U;
    if (within(0x139, 0x148) || within(0x179, 0x17e)) return code + code % 2;
    if (within(0x388, 0x38a)) return code + 0x25;
    if (within(0x38e, 0x38f)) return code + 0x3f;
    if (within(0x400, 0x40f)) return code + 0x50;
    constexpr std::array<std::pair<unsigned, unsigned>, 5> others{
        {{0x178, 0xff}, {0x386, 0x3ac}, {0x38c, 0x3cc}, {0x3c2, 0x3c3}, {0x490, 0x491}}};
    for (const auto& [from, to] : others)
        if (code == from) return to;
    return code;
}

/// The result has as many bytes as `text`.
std::string case_folded(std::string_view text) {
    auto folded = lower(text);
    for (std::size_t at = 0; at + 1 < folded.size(); ++at) {
        const unsigned lead = static_cast<unsigned char>(folded[at]);
        const unsigned next = static_cast<unsigned char>(folded[at + 1]);
        if ((lead & 0xe0U) != 0xc0U || (next & 0xc0U) != 0x80U) continue;
        const auto code = small_letter((lead & 0x1fU) << 6U | (next & 0x3fU));
        folded[at] = static_cast<char>(0xc0U | code >> 6U);
        folded[at + 1] = static_cast<char>(0x80U | (code & 0x3fU));
    }
    return folded;
}

/// Applies checked policies, and counts the work: a step for each value and condition, and more
/// for long texts.
class Matcher {
public:
    Matcher(std::int64_t& steps_left, PolicySyntax syntax, Presence presence)
        : steps_left_(steps_left), syntax_(syntax), presence_(presence) {}

    /// For PolicySyntax::paths.
    bool all_hold(const Clauses& clauses, const Subject& subject) {
        for (const auto& clause : clauses)
            if (--steps_left_ < 0 || !clause_holds(clause, subject)) return false;
        return true;
    }

    /// For PolicySyntax::literal. `subject` is null if the message has nothing there.
    bool holds(const json& policy, const json* subject) {
        for (const auto& [key, wanted] : policy.get_ref<const json::object_t&>())
            if (--steps_left_ < 0 || !holds(key, wanted, subject)) return false;
        return true;
    }

private:
    bool clause_holds(const Clause& clause, const Subject& subject) {
        if (!clause.alternatives.empty())
            return std::ranges::any_of(clause.alternatives,
                                       [&](const Clauses& one) { return all_hold(one, subject); });
        std::vector<const json*> values;
        Subject within;
        for (const auto& [object, prefix] : subject) {
            auto key = prefix + clause.name;
            steps_left_ -= 1 + std::ssize(key) / 64;
            if (const auto found = object->find(key); found != object->end())
                values.push_back(&found->second);
            key += '.';
            const auto longer = object->lower_bound(key);
            if (longer != object->end() && longer->first.starts_with(key))
                within.push_back({object, std::move(key)});
        }
        if (!clause.inner.empty()) return holds_within(clause.inner, values, std::move(within));
        return std::ranges::any_of(
            clause.conditions, [&](const json& condition) { return is_met(condition, values); });
    }

    /// Each object in a list is tried in turn, together with all members that are in no list.
    bool holds_within(const Clauses& clauses, const std::vector<const json*>& values,
                      Subject within) {
        for (const auto* value : values)
            if (value->is_object()) within.push_back({&value->get_ref<const json::object_t&>()});
        bool has_element = false;
        const auto holds_for = [&](const json& element) {
            if (!element.is_object()) return false;
            has_element = true;
            within.push_back({&element.get_ref<const json::object_t&>()});
            const bool result = all_hold(clauses, within);
            within.pop_back();
            return result;
        };
        for (const auto* value : values)
            if (value->is_array() && any_of(*value, holds_for)) return true;
        return !has_element && all_hold(clauses, within);
    }

    bool is_met(const json& condition, const std::vector<const json*>& values) {
        if (--steps_left_ < 0) return false;
        const auto has = [&](const std::function<bool(const json&)>& test) {
            return std::ranges::any_of(values,
                                       [&](const json* value) { return any_of(*value, test); });
        };
        if (!condition.contains("exists"))
            return has([&](const json& one) { return meets(one, condition); });
        if (!condition.at("exists").get<bool>()) return !has(&json::is_primitive);
        return has([this](const json& one) {
            const bool is_blank = one.is_null() || (one.is_string() && text_in(one).empty());
            return one.is_primitive() && !(is_blank && presence_ == Presence::as_in_sns);
        });
    }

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
        if (syntax_ == PolicySyntax::literal) return equal_ignoring_case(text, pattern);
        return text.size() == pattern.size() && case_folded(text) == case_folded(pattern);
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
    PolicySyntax syntax_;
    Presence presence_;
};

/// Numbers and lists have their types, and binary attributes are left out.
json object_of(const Properties& properties, FormatVersion format) {
    auto object = json::object();
    for (const auto& [name, value] : properties.attributes) {
        if (name.starts_with(note_prefix)) continue;
        const auto type = properties.find(std::string(type_note).append(name));
        if (type.starts_with("Binary")) continue;
        auto& member = object[std::string(name)] = value;
        if (type.starts_with("Number")) member = parse_decimal(value).value_or(0);
        if (type != "String.Array" && (type != "Number.Array" || format < amazon_format)) continue;
        if (auto list = json::parse(value, nullptr, false); list.is_array())
            member = std::move(list);
    }
    return object;
}

bool has_own_attributes(const Properties& properties) {
    return std::ranges::any_of(properties.attributes, [](const auto& attribute) {
        return !attribute.first.starts_with(note_prefix);
    });
}

}  // namespace

struct Policy::Parsed {
    json keys;
    Clauses clauses;  // with PolicySyntax::paths
    bool of_body = false;
    PolicySyntax syntax = PolicySyntax::paths;
};

Result<Policy> Policy::parse(std::string_view text, bool of_body, PolicySyntax syntax) {
    if (text.size() > policy_bytes_max)
        return fail(Code::invalid, "it may have " + std::to_string(policy_bytes_max) + " bytes");
    auto keys = json::parse(text, nullptr, false);
    const Grammar grammar{of_body, syntax};
    CMQ_TRY(check_keys(keys, grammar, 0));
    Clauses clauses;
    if (syntax == PolicySyntax::paths) CMQ_TRY(add_clauses(clauses, keys, grammar, 0));
    Policy policy;
    policy.parsed_ = std::make_shared<const Parsed>(
        Parsed{std::move(keys), std::move(clauses), of_body, syntax});
    return policy;
}

Status Policy::check_limits_of_sns() const {
    constexpr std::size_t wildcard_points_max = 100;
    const Grammar grammar{parsed_->of_body, parsed_->syntax};
    const auto weight = CMQ_TRY(weight_of(parsed_->keys, grammar, 1));
    if (weight.combinations > policy_combinations_max) return too_complex();
    if (weight.wildcard_points <= wildcard_points_max) return {};
    return fail(Code::invalid, "Filter policy is too complex: its wildcards may have 100 points");
}

struct Candidates::Parsed {
    json attributes;
    std::vector<std::optional<json>> bodies;
};

Candidates::Candidates(const Properties& properties, std::span<const std::string_view> bodies,
                       FormatVersion format)
    : properties_(properties), bodies_(bodies), format_(format) {}
Candidates::~Candidates() = default;

bool Candidates::passes(std::size_t place, const Policy& policy, Presence presence) {
    if (!parsed_) {
        parsed_ = std::make_unique<Parsed>();
        parsed_->attributes = object_of(properties_, format_);
        parsed_->bodies.resize(bodies_.size());
    }
    const auto& [keys, clauses, of_body, syntax] = *policy.parsed_;
    auto& body = parsed_->bodies[place];
    if (of_body && !body) body = json::parse(bodies_[place], nullptr, false);
    const auto& subject = of_body ? *body : parsed_->attributes;
    if (keys.empty()) return true;
    if (!subject.is_object()) return false;
    Matcher matcher(steps_left_, syntax, presence);
    if (syntax == PolicySyntax::literal) return matcher.holds(keys, &subject);
    if (presence == Presence::as_in_sns && !of_body && !has_own_attributes(properties_))
        return false;
    return matcher.all_hold(clauses,
                            Subject{ObjectPart{&subject.get_ref<const json::object_t&>()}});
}

}  // namespace cmq::broker
