// match/condition.h: what the body or an attribute of a message must say.
//
//     /type == "paid"      the value at that JSON pointer (RFC 6901) equals this JSON
//     /total != 0          there is a value, and it differs
//     /name ~ ^[A-Z]       text, or anything else as JSON, holds a match (RE2, linear time)
//     /name ~ "^A b"       the same: after a pointer, a quoted pattern is a JSON string
//     ~ ^order             the same for the whole body, JSON or not; quotes are part of the pattern
//     == hello             the whole body is this text; != : it is not
//     /total >= 100        also <, <=, >: two numbers (match/number.h), or two texts byte by byte
//     > 100                the whole body is a number, and a larger one
//     /coupon exists       there is a value, even null; `missing`: the body is JSON, and has none
//     /items/*/qty < 0     one element or member meets it; else undecided if one is undecided
//     attributes.zone ...  as after a pointer; compared with a number, its text is read as one
//     dead_letter_from ... the same for each of `origin_keys`
//
// A pointer ends at the first blank, so its keys may contain any operator. In an SNS envelope,
// /Message/card leads into the JSON text of the payload.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "match/number.h"
#include "match/pointer.h"

namespace re2 {
class RE2;
}

namespace cmq::expect {

/// The names and values of a message's attributes.
using Attributes = std::span<const std::pair<std::string, std::string>>;

/// What a dead letter says about its origin, under the names that the output of commands has.
inline constexpr std::array<std::string_view, 3> origin_keys{
    "dead_letter_from", "dead_letter_reason", "dead_letter_attempts"};

/// The body of a message. It is parsed at most once, however many conditions look at it.
class Body {
public:
    Body(std::string text) : text_(std::move(text)) {}

    const std::string& text() const { return text_; }
    /// Returns a discarded value if the body is not JSON, or is nested so deeply that parsing it
    /// could exhaust the stack.
    const nlohmann::json& json() const;
    /// Returns the first value that the valid `pointer` leads to; null: there is none.
    const nlohmann::json* at(const std::string& pointer) const;
    /// Converts `value`, which must be a number within json(). All calls together read the text at
    /// most once more, so that a wildcard over large numbers stays linear.
    Number number(const nlohmann::json& value) const;
    /// Returns the payload of an SNS envelope; null: this is no envelope.
    const Body* payload() const;
    /// If `pointer` enters the JSON payload of an envelope, returns a body in which it can be
    /// followed like any other. Otherwise it returns this one.
    const Body& opened_for(const std::string& pointer) const;

private:
    std::string text_;
    mutable std::shared_ptr<const nlohmann::json> json_;
    mutable std::map<std::string, const nlohmann::json*> values_;          // by pointer
    mutable std::optional<std::shared_ptr<const Body>> payload_, opened_;  // null: there is none
    mutable std::map<const nlohmann::json*, std::string> literals_;        // see rounded_literals()
};

class Condition {
public:
    /// errors  invalid: what is wrong, and how it should look.
    static Result<Condition> parse(std::string_view text);
    /// The same for a block of YAML, whose last line end is not part of the condition. A whole body
    /// is equal with that line end or without it.
    static Result<Condition> parse_block(std::string_view text);

    struct Fault {
        std::string text;  // `/type is "open"`
        int distance = 1;  // more if there is no value, most if the body is not JSON
        /// The condition is not disproved either: `!=` found no value, two values have no order,
        /// `missing` found no JSON, or the body is too deep to be parsed.
        bool is_undecided = false;
    };
    /// The text of a fault costs more than its detection, and few are ever shown.
    enum class Wording : std::uint8_t { needed, needless };
    /// Returns why the message does not meet the condition; nothing: it does.
    std::optional<Fault> fault_in(const Body& body, Attributes attributes = {},
                                  Attributes origin = {},
                                  Wording wording = Wording::needless) const;
    /// Returns the condition that was probably meant, if `body` is an SNS envelope whose payload
    /// would decide this one otherwise.
    std::optional<std::string> meant_for_payload(const Body& body) const;
    const std::string& text() const { return text_; }
    /// Returns the pointer as written; empty if the subject is the whole body or an attribute.
    const std::string& pointer() const { return pointer_; }
    bool is_exists() const { return test_ == Test::exists; }
    bool is_presence() const { return test_ == Test::exists || test_ == Test::missing; }

private:
    enum class Test { equals, differs, matches, below, at_most, above, at_least, exists, missing };
    std::string_view doubt() const;  // why the text was probably meant otherwise; or empty
    bool is_ordering() const;
    bool is_about_body() const { return pointer_.empty() && attribute_.empty(); }
    Status parse_subject(std::string_view subject);
    Status parse_pattern();
    Status parse_value();
    bool holds(const std::string& value) const;
    bool accepts(std::partial_ordering order) const;
    std::optional<Fault> fault_in_attribute(Attributes attributes, Wording wording) const;
    std::optional<Fault> fault_along_pointer(const Body& body, Wording wording) const;
    std::optional<Fault> fault_at(const PathEnd& end, const Body& body, Wording wording) const;
    std::optional<Fault> fault_without_value(const std::string& subject, Wording wording) const;
    /// If `value` is a number, it must be a part of `body`.
    std::optional<Fault> fault_in_value(const std::string& subject, const nlohmann::json& value,
                                        const Body& body, Wording wording) const;

    std::string text_;
    std::string pointer_, attribute_;  // at most one of them; neither: the whole body
    std::vector<std::string> keys_;    // of `pointer_`
    bool is_about_origin_ = false;     // `attribute_` is one of `origin_keys`
    Test test_ = Test::equals;
    std::string value_;                           // what the whole body is compared with
    std::string block_end_;                       // may follow `value_` in an equal body
    std::shared_ptr<const nlohmann::json> json_;  // the value at the pointer
    std::shared_ptr<const re2::RE2> pattern_;     // of Test::matches
    Number number_;                               // `json_`, if that is a number
};

/// Whether a message with this body and these attributes meets all conditions.
bool fulfils(const Body& body, std::span<const Condition> conditions, Attributes attributes = {},
             Attributes origin = {});

/// RFC 6901: /customer/name
bool is_pointer(const std::string& text);

}  // namespace cmq::expect
