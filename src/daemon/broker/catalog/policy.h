// broker/catalog/policy.h: filter policies, by which a subscription chooses among published
// messages.
//
//     {"store": ["north", {"prefix": "south-"}], "price": [{"numeric": [">=", 100]}]}
//
// A message passes if, for each key, its value meets one of the conditions; of a list of values one
// must. "$or" lists policies of which one must hold. A policy looks either at the attributes of a
// message, or at its body, which must then be a JSON object; only then may keys be nested.
// There {"a.b": ...} is the same as {"a": {"b": ...}}, in the policy and in the body.
// Source: Amazon SNS Developer Guide, "Subscription filter policies".
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "api/format_version.h"
#include "api/limits.h"
#include "api/message.h"
#include "base/result.h"
#include "broker/catalog/routes.h"

namespace cmq::broker {

/// A policy keeps the syntax that was in force when it was set, so that it matches the same
/// messages after an upgrade and when a log is replayed.
enum class PolicySyntax : std::uint8_t {
    literal,  // before amazon_format: a dot is part of a key, and only ASCII letters have a case
    paths,
};

inline PolicySyntax syntax_of(const Filter& filter) {
    return filter.policy_has_paths ? PolicySyntax::paths : PolicySyntax::literal;
}

/// What "exists" means. For SNS, null and "" do not exist, and a message without attributes passes
/// no policy on attributes, not even {"exists": false}.
enum class Presence : std::uint8_t { any_value, as_in_sns };

class Policy {
public:
    /// errors  invalid: the message says what is wrong, or which limit is exceeded.
    static Result<Policy> parse(std::string_view text, bool of_body,
                                PolicySyntax syntax = PolicySyntax::paths);

    /// Checks the limits of SNS, which weighs nested keys and wildcards as well. For a request, not
    /// for apply. errors  invalid: the message is Amazon's.
    Status check_limits_of_sns() const;

private:
    friend class Candidates;
    struct Parsed;
    std::shared_ptr<const Parsed> parsed_;
};

/// The messages of one publish, as policies see them. Each is parsed once, if a policy asks for it.
class Candidates {
public:
    /// Both must outlive this.
    Candidates(const Properties& properties, std::span<const std::string_view> bodies,
               FormatVersion format = latest_format);
    ~Candidates();

    bool passes(std::size_t place, const Policy& policy, Presence presence = Presence::any_value);
    /// Whether all calls together took more than policy_steps_max. Their results are void then.
    bool is_too_much() const { return steps_left_ < 0; }

private:
    struct Parsed;

    const Properties& properties_;
    const std::span<const std::string_view> bodies_;
    const FormatVersion format_;
    std::unique_ptr<Parsed> parsed_;
    std::int64_t steps_left_ = policy_steps_max;
};

}  // namespace cmq::broker
