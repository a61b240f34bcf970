#include "api/access.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <set>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::broker {
namespace {

constexpr std::array every_verb{Verb::inspect, Verb::send, Verb::receive, Verb::manage,
                                Verb::browse};

bool implies(Verb granted, Verb wanted) {
    return granted == wanted || wanted == Verb::inspect ||
           (granted == Verb::receive && wanted == Verb::browse);
}

/// Whether `pattern` matches every name that `other` matches. `other` may be a plain name.
bool pattern_includes(std::string_view pattern, std::string_view other) {
    if (!pattern.ends_with('*')) return equal_ignoring_case(pattern, other);
    pattern.remove_suffix(1);
    return equal_ignoring_case(pattern, other.substr(0, pattern.size()));
}

/// Only FIFO names have a dot. A grant on "topic.subscription" or "topic.*" would allow nothing on
/// the subscriptions, as their topic's name counts.
bool is_grant_pattern(std::string_view pattern) {
    if (pattern.empty() || std::ssize(pattern) > topic_name_bytes_max) return false;
    if (pattern.ends_with('*')) pattern.remove_suffix(1);
    if (const auto dot = pattern.find('.'); dot != std::string_view::npos) {
        if (dot == 0 || !equal_ignoring_case(pattern.substr(dot), ".fifo")) return false;
        pattern = pattern.substr(0, dot);
    }
    return std::ranges::all_of(pattern, [](char c) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        return is_letter || (c >= '0' && c <= '9') || c == '-' || c == '_';
    });
}

/// Tells in logarithmic time whether some grants include another.
class GrantIndex {
public:
    explicit GrantIndex(const std::vector<Grant>& grants) {
        for (const auto& grant : grants) add(grant);
    }

    void add(const Grant& grant) {
        for (const auto verb : every_verb) {
            if (!implies(grant.verb, verb) || allows(verb, grant.pattern)) continue;
            const auto added = prefixes_.insert(prefix_of(verb, grant.pattern)).first;
            for (auto at = std::next(added); at != prefixes_.end() && at->starts_with(*added);)
                at = prefixes_.erase(at);
        }
    }

    bool allows(Verb verb, std::string_view pattern) const {
        const auto wanted = prefix_of(verb, pattern);
        const auto after = prefixes_.upper_bound(wanted);
        return after != prefixes_.begin() && wanted.starts_with(*std::prev(after));
    }

private:
    /// A whole name ends with a space, so that it is the prefix of no other.
    static std::string prefix_of(Verb verb, std::string_view pattern) {
        auto text = std::string(name_of(verb)) + ':' + lower(pattern);
        text.ends_with('*') ? text.pop_back() : text.push_back(' ');
        return text;
    }

    std::set<std::string> prefixes_;  // None begins with another.
};

}  // namespace

bool Rights::allows(Verb verb, std::string_view name) const {
    return role != Role::none || std::ranges::any_of(grants, [&](const Grant& grant) {
               return implies(grant.verb, verb) && pattern_includes(grant.pattern, name);
           });
}

bool Rights::has_grant_of(Verb verb) const {
    return std::ranges::find(grants, verb, &Grant::verb) != grants.end();
}

bool Rights::covers(const Rights& other) const {
    if (*this == other) return true;  // Most temporary keys have the rights of their parents.
    if (role != Role::none || other.role != Role::none) return role >= other.role;
    const auto allows_all = [&other](const auto& own) {
        return std::ranges::all_of(other.grants, [&own](const Grant& grant) {
            return own.allows(grant.verb, grant.pattern);
        });
    };
    const bool are_few = other.grants.size() <= every_verb.size();  // An index would not pay.
    return are_few ? allows_all(*this) : allows_all(GrantIndex(grants));
}

Rights Rights::within(const Rights& other) const {
    if (other.covers(*this)) return *this;
    if (covers(other)) return other;
    Rights both;  // neither has a role
    const GrantIndex own(grants), others(other.grants);
    GrantIndex taken(both.grants);
    // Implied verbs come last, when they may no longer be needed.
    for (const auto verb : {Verb::send, Verb::receive, Verb::manage, Verb::browse, Verb::inspect})
        for (const auto* side : {this, &other})
            for (const auto& [granted, pattern] : side->grants)
                if (implies(granted, verb) && (side == this ? others : own).allows(verb, pattern) &&
                    !taken.allows(verb, pattern))
                    taken.add(both.grants.emplace_back(Grant{verb, pattern}));
    return both;
}

/// Keys of files are stored with these grants, which imply `browse`.
Rights all_verbs() {
    Rights rights;
    for (const auto verb : every_verb)
        if (verb != Verb::browse) rights.grants.push_back({verb, "*"});
    return rights;
}

std::string_view name_of(Verb verb) {
    switch (verb) {
        case Verb::inspect:
            return "inspect";
        case Verb::send:
            return "send";
        case Verb::receive:
            return "receive";
        case Verb::manage:
            return "manage";
        case Verb::browse:
            return "peek";
    }
    return {};
}

std::string_view name_of(Role role) {
    switch (role) {
        case Role::admin:
            return "admin";
        case Role::cluster_operator:
            return "operator";
        case Role::none:
            break;
    }
    return {};
}

std::optional<Role> parse_role(std::string_view text) {
    for (const auto role : {Role::admin, Role::cluster_operator})
        if (text == name_of(role)) return role;
    return std::nullopt;
}

std::optional<Grant> parse_grant(std::string_view text) {
    const auto colon = text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto pattern = text.substr(colon + 1);
    if (!is_grant_pattern(pattern)) return std::nullopt;
    for (const auto verb : every_verb)
        if (text.substr(0, colon) == name_of(verb)) return Grant{verb, std::string(pattern)};
    return std::nullopt;
}

std::string to_text(const Grant& grant) {
    return std::string(name_of(grant.verb)) + ':' + grant.pattern;
}

}  // namespace cmq::broker
