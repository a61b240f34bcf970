// broker/policy.h: filter policies, by which a subscription chooses among published messages.
//
//     {"store": ["north", {"prefix": "south-"}], "price": [{"numeric": [">=", 100]}]}
//
// A message passes if, for each key, its value meets one of the conditions; of a list of values one
// must. "$or" lists policies of which one must hold. A policy looks either at the attributes of a
// message, or at its body, which must then be a JSON object; only then may keys be nested.
// Source: Amazon SNS Developer Guide, "Subscription filter policies".
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "base/result.h"
#include "broker/command.h"

namespace cmq::broker {

class Policy {
public:
    /// errors  invalid: the message says what is wrong, or which limit is exceeded.
    static Result<Policy> parse(std::string_view text, bool of_body);

private:
    friend class Candidates;
    struct Parsed;
    std::shared_ptr<const Parsed> parsed_;
};

/// The messages of one publish, as policies see them. Each is parsed once, if a policy asks for it.
class Candidates {
public:
    /// Both must outlive this.
    Candidates(const Properties& properties, std::span<const std::string_view> bodies);
    ~Candidates();

    bool passes(std::size_t place, const Policy& policy);
    /// Whether all calls together took more than policy_steps_max. Their results are void then.
    bool is_too_much() const { return steps_left_ < 0; }

private:
    struct Parsed;

    const Properties& properties_;
    const std::span<const std::string_view> bodies_;
    std::unique_ptr<Parsed> parsed_;
    std::int64_t steps_left_ = policy_steps_max;
};

}  // namespace cmq::broker
