#include "match/condition.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "base/text.h"

namespace cmq::expect {
namespace {

using Json = nlohmann::json;

constexpr std::size_t shown_bytes = 60;
constexpr int depth_max = 500;
constexpr std::string_view attribute_prefix = "attributes.", origin_prefix = "dead_letter";

std::string shortened(const std::string& text) {
    if (text.size() <= shown_bytes) return text;
    return to_utf8_lossy(std::string_view(text).substr(0, shown_bytes)) + "...";
}

std::string written(const Json& value) {
    return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

/// Whether lists and objects in `body` are nested more than `most` deep.
bool is_deeper_than(int most, std::string_view body) {
    int depth = 0;
    bool is_text = false;
    for (std::size_t at = 0; at < body.size() && depth <= most; ++at) {
        const char letter = body[at];
        if (letter == '"') is_text = !is_text;
        if (is_text && letter == '\\') ++at;
        if (is_text) continue;
        if (letter == '[' || letter == '{') ++depth;
        if (letter == ']' || letter == '}') --depth;
    }
    return depth > most;
}

tl::unexpected<Error> not_a_condition(std::string_view text, const std::string& why) {
    return fail(Code::invalid, '"' + std::string(text) + "\" is not a condition: " + why);
}

/// An empty variable of a shell leaves such a condition, and it would select everything or nothing.
tl::unexpected<Error> without_operand(std::string_view text) {
    return not_a_condition(text,
                           "the pattern or value after the operator is empty; to match any value, "
                           "write /POINTER exists");
}

/// An empty variable turns ^$NAME or $A|$B into a pattern that matches the empty start or end of
/// every text. One that does so on purpose has a repetition, as in .*
bool lacks_a_part(const re2::RE2& pattern) {
    if (re2::RE2::PartialMatch(pattern.pattern(), R"([*{]|[^(]\?)")) return false;
    bool at_start = true, at_end = true;
    for (const std::string text : {"", "a", " ", "\n"}) {  // all that ^, $ and \b tell apart
        const auto matches_at = [&](std::size_t at) {
            return pattern.Match(text, at, at, re2::RE2::ANCHOR_BOTH, nullptr, 0);
        };
        at_start = at_start && matches_at(0);
        at_end = at_end && matches_at(text.size());
    }
    return at_start || at_end;
}

/// Word processors put these in place of straight quotes.
bool starts_with_curly_quote(std::string_view text) {
    constexpr std::array quotes{"“", "”", "„", "‘", "’"};
    return std::ranges::any_of(quotes, [text](const char* one) { return text.starts_with(one); });
}

/// Whether `text` is in quotes as a whole. `"a":"b"` is not.
bool is_quoted(std::string_view text) {
    if (!text.starts_with('"')) return false;
    std::size_t at = 1;
    while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2U : 1U;
    return at + 1 == text.size();
}

/// Whether `text` is in single quotes as a whole, as people write it between a shell's double ones.
bool is_single_quoted(std::string_view text) {
    return text.size() > 2 && text.starts_with('\'') && text.find('\'', 1) == text.size() - 1;
}

/// Nobody searches for a backspace, so `\b` was meant as a word boundary, and would never match.
Result<std::string> unquoted(std::string_view condition, const std::string& pattern) {
    const auto value = Json::parse(pattern, nullptr, false);
    if (value.is_string() && value.get<std::string>().find('\b') == std::string::npos)
        return value.get<std::string>();
    return not_a_condition(condition,
                           "a quoted pattern is a JSON string: double each backslash, as in "
                           "\"\\\\d+\", or leave out the quotes");
}

bool is_attribute_character(char c) {
    const bool is_alphabetic = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    return is_alphabetic || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
}

Json json_of(const std::string& text) {
    if (is_deeper_than(depth_max, text)) return Json(Json::value_t::discarded);
    return Json::parse(text, nullptr, false);
}

const Json* value_at(const Json& json, const std::string& pointer) {
    if (json.is_discarded()) return nullptr;
    const Json* found = nullptr;
    any_path(json, pointer_keys(pointer), [&found](const PathEnd& end) {
        if (end.is_complete) found = &end.value;
        return end.is_complete;
    });
    return found;
}

/// Returns the pointer `keys` for a report, with the wildcards filled in as far as `path` goes.
std::string shown_pointer(std::span<const std::string> keys, std::span<const std::string> path) {
    std::vector<std::string> shown(keys.begin(), keys.end());
    for (std::size_t at = 0; at < path.size(); ++at)
        if (shown[at] == wildcard) shown[at] = shortened(path[at]);
    return shown.empty() ? "the body" : pointer_of(shown);
}

/// Whether `one` rather than `other` is the fault of a body that has both, in different elements.
bool outweighs(const Condition::Fault& one, const Condition::Fault& other) {
    if (one.is_undecided != other.is_undecided) return one.is_undecided;
    return one.distance < other.distance;
}

const std::string* payload_in(const Json& json) {
    const auto text = [&json](const char* key) {
        const auto found = json.find(key);
        return found == json.end() ? nullptr : found->get_ptr<const std::string*>();
    };
    const auto* type = text("Type");
    return type && *type == "Notification" && text("TopicArn") ? text("Message") : nullptr;
}

}  // namespace

const Json& Body::json() const {
    if (!json_) json_ = std::make_shared<const Json>(json_of(text_));
    return *json_;
}

const Json* Body::at(const std::string& pointer) const {
    const auto [known, is_new] = values_.try_emplace(pointer);
    if (is_new) known->second = value_at(json(), pointer);
    return known->second;
}

Number Body::number(const Json& value) const {
    if (!may_be_rounded(value)) return number_of(value, {}, {});
    if (literals_.empty()) literals_ = rounded_literals(json(), text_);
    return number_of(value, literals_.at(&value), {});
}

const Body* Body::payload() const {
    if (!payload_) {
        const auto* text = payload_in(json());
        payload_ = text ? std::make_shared<const Body>(*text) : nullptr;
    }
    return payload_->get();
}

const Body& Body::opened_for(const std::string& pointer) const {
    if (!pointer.starts_with("/Message/") || !payload()) return *this;
    if (!opened_) {
        const auto& text = payload()->text();
        const std::string_view bom = text.starts_with("\xef\xbb\xbf") ? "\xef\xbb\xbf" : "";
        opened_.emplace();
        if (Json::accept(text))
            opened_ =
                std::make_shared<const Body>(R"({"Message":)" + text.substr(bom.size()) + '}');
    }
    return *opened_ ? **opened_ : *this;
}

bool fulfils(const Body& body, std::span<const Condition> conditions, Attributes attributes,
             Attributes origin) {
    return std::ranges::none_of(conditions, [&](const auto& one) {
        return one.fault_in(body, attributes, origin).has_value();
    });
}

bool is_pointer(const std::string& text) {
    try {
        (void)Json::json_pointer(text);
        return true;
    } catch (const Json::exception&) {
        return false;
    }
}

Result<Condition> Condition::parse(std::string_view text) {
    struct Operator {
        std::string_view sign;
        Test test;
    };
    constexpr std::array operators{
        Operator{"==", Test::equals},      Operator{"!=", Test::differs},
        Operator{"~", Test::matches},      Operator{"<=", Test::at_most},
        Operator{"<", Test::below},        Operator{">=", Test::at_least},
        Operator{">", Test::above},        Operator{"exists", Test::exists},
        Operator{"missing", Test::missing}};
    const bool has_subject = text.starts_with('/') || text.starts_with(attribute_prefix) ||
                             text.starts_with(origin_prefix);
    const auto blank = has_subject ? text.find(' ') : 0;
    const auto rest = trimmed(text.substr(std::min(blank, text.size())));
    for (const auto& [sign, test] : operators) {
        const bool is_presence = test == Test::exists || test == Test::missing;
        if (is_presence ? !has_subject || rest != sign : !rest.starts_with(sign)) continue;
        Condition condition;
        condition.text_ = text;
        condition.test_ = test;
        condition.value_ = trimmed(rest.substr(sign.size()));
        CMQ_TRY(condition.parse_subject(text.substr(0, blank)));
        if (is_presence) return condition;
        if (condition.value_.empty()) return without_operand(text);
        CMQ_TRY(test == Test::matches ? condition.parse_pattern() : condition.parse_value());
        if (const auto why = condition.doubt(); !why.empty())
            return not_a_condition(
                text, std::string(why) + "; for this text, put it between straight double quotes");
        return condition;
    }
    return not_a_condition(text,
                           "write /type == \"paid\", /total != 0, /total > 9, /coupon exists, "
                           "/name ~ ^A, ~ ^order, dead_letter_reason ~ timeout or attributes.zone "
                           "== \"eu\", with a space before the operator");
}

Result<Condition> Condition::parse_block(std::string_view text) {
    const auto line = text.substr(0, text.find_last_not_of('\n') + 1);
    auto condition = CMQ_TRY(parse(line));
    if (line != text) condition.block_end_ = text.substr(line.find_last_not_of(" \t") + 1);
    return condition;
}

Status Condition::parse_subject(std::string_view subject) {
    is_about_origin_ = subject.starts_with(origin_prefix);
    if (is_about_origin_) {
        attribute_ = subject;
        if (std::ranges::count(origin_keys, subject) > 0) return {};
        return not_a_condition(
            text_, "write dead_letter_from, dead_letter_reason or dead_letter_attempts");
    }
    if (!subject.starts_with(attribute_prefix)) {
        pointer_ = subject;
        if (!is_pointer(pointer_))
            return not_a_condition(text_, "in a JSON pointer ~ is written ~0");
        keys_ = pointer_keys(pointer_);
        return {};
    }
    attribute_ = subject.substr(attribute_prefix.size());
    if (!attribute_.empty() && std::ranges::all_of(attribute_, is_attribute_character)) return {};
    return not_a_condition(text_,
                           "an attribute's name consists of letters, digits, '-', '_' and '.'");
}

Status Condition::parse_pattern() {
    if (!is_about_body() && is_single_quoted(value_))
        return not_a_condition(text_,
                               "write a pattern in double quotes or without quotes; to search for "
                               "single quotes, put double quotes around the pattern");
    if (!is_about_body() && is_quoted(value_)) value_ = CMQ_TRY(unquoted(text_, value_));
    if (value_.empty()) return without_operand(text_);
    pattern_ = std::make_shared<const re2::RE2>(value_, RE2::Quiet);
    if (!pattern_->ok()) return not_a_condition(text_, pattern_->error());
    if (lacks_a_part(*pattern_))
        return not_a_condition(text_,
                               "a part of the pattern is empty, so it matches everything; to match "
                               "any value, write .*");
    return {};
}

Status Condition::parse_value() {
    if (is_about_body() && !is_ordering()) return {};
    auto value = Json::parse(value_, nullptr, false);
    if (is_about_body() && !value.is_number())
        return not_a_condition(text_, "<, <=, > and >= compare the whole body with a number");
    if (starts_with_curly_quote(value_))
        return not_a_condition(text_, "write straight quotes (\") in place of the curly quotes");
    if (value.is_discarded())
        return not_a_condition(
            text_, "a JSON value is needed; put quotes around a string: \"" + value_ + '"');
    if ((is_ordering() || !attribute_.empty()) && !value.is_number() && !value.is_string())
        return not_a_condition(text_, "a number is needed, or a quoted string");
    if (value.is_number()) number_ = number_of(value, value_, {});
    json_ = std::make_shared<const Json>(std::move(value));
    return {};
}

std::string_view Condition::doubt() const {
    const bool ends_with_quote = trimmed(text_).ends_with('"');
    if (starts_with_curly_quote(value_) && !ends_with_quote)
        return "the curly quotes count as part of the text; remove them";
    const bool was_unquoted = !trimmed(text_).ends_with(value_);
    if (test_ != Test::matches || was_unquoted) return {};
    if (value_.starts_with("= ") && trimmed(text_).ends_with('~' + value_))
        return "the operator is ~, so = counts as part of the pattern";
    const std::string subject = R"((/\S+|attributes\.\S+|dead_letter_\w+))";
    const auto comparison = R"(\s)" + subject + " (==|!=|~|[<>]=?) ";
    const auto after_joint = R"((\n|&&|,| and| or) *(~ |)" + subject + " (exists|missing))";
    if (!re2::RE2::PartialMatch(value_, comparison + '|' + after_joint)) return {};
    return "all that follows the first ~ is one pattern; for several conditions, repeat --match, "
           "or write a list in a file";
}

bool Condition::is_ordering() const {
    return test_ == Test::below || test_ == Test::at_most || test_ == Test::above ||
           test_ == Test::at_least;
}

bool Condition::holds(const std::string& value) const {
    if (test_ == Test::matches) return re2::RE2::PartialMatch(value, *pattern_);
    const bool is_equal = value == value_ || (!block_end_.empty() && value == value_ + block_end_);
    return is_equal == (test_ == Test::equals);
}

bool Condition::accepts(std::partial_ordering order) const {
    if (std::is_eq(order))
        return test_ == Test::equals || test_ == Test::at_most || test_ == Test::at_least;
    if (test_ == Test::differs) return true;
    if (std::is_lt(order)) return test_ == Test::below || test_ == Test::at_most;
    return test_ == Test::above || test_ == Test::at_least;
}

std::optional<Condition::Fault> Condition::fault_in(const Body& whole, Attributes attributes,
                                                    Attributes origin, Wording wording) const {
    if (!attribute_.empty())
        return fault_in_attribute(is_about_origin_ ? origin : attributes, wording);
    const auto& body = whole.opened_for(pointer_);
    const auto& text = body.text();
    if (pointer_.empty()) {
        if (is_ordering() && body.json().is_number())
            return fault_in_value("the body", body.json(), body, wording);
        if (is_ordering()) return Fault{"the body is not a number", 3, true};
        if (holds(text)) return {};
        return Fault{wording == Wording::needed ? "the body is " + shortened(text) : ""};
    }
    if (!body.json().is_discarded()) return fault_along_pointer(body, wording);
    if (is_deeper_than(depth_max, text))
        return Fault{"the body is nested more than " + std::to_string(depth_max) + " deep", 3,
                     true};
    return Fault{"the body is not JSON", 3, test_ == Test::differs || test_ == Test::missing};
}

std::optional<Condition::Fault> Condition::fault_along_pointer(const Body& body,
                                                               Wording wording) const {
    std::optional<Fault> chosen;
    std::size_t ends = 0;
    const auto is_met = [&](const PathEnd& end) {
        ++ends;
        auto fault = fault_at(end, body, Wording::needless);
        if (!fault) return true;
        if (!chosen || outweighs(*fault, *chosen))
            chosen = wording == Wording::needed ? fault_at(end, body, wording) : std::move(fault);
        return false;
    };
    if (any_path(body.json(), keys_, std::cref(is_met))) return {};
    if (wording == Wording::needless || !chosen) return chosen;
    if (ends > 1) chosen->text += ", and no other " + pointer_ + " matches";
    if (const auto meant = without_brackets(pointer_); meant && !body.at(pointer_))
        chosen->text += "; did you mean " + *meant + '?';
    return chosen;
}

std::optional<Condition::Fault> Condition::fault_at(const PathEnd& end, const Body& body,
                                                    Wording wording) const {
    const bool is_worded = wording == Wording::needed;
    const auto named = std::span(keys_).first(end.is_empty ? end.path.size() : keys_.size());
    const auto subject = is_worded ? shown_pointer(named, end.path) : std::string();
    if (end.is_empty) return Fault{is_worded ? subject + " is " + written(end.value) : "", 2};
    if (end.is_complete) return fault_in_value(subject, end.value, body, wording);
    return fault_without_value(subject, wording);
}

std::optional<std::string> Condition::meant_for_payload(const Body& body) const {
    const auto* payload = body.payload();
    if (!payload || !attribute_.empty() || pointer_.starts_with("/Message/")) return {};
    if (!is_about_body() && !payload->at(pointer_)) return {};
    const auto outside = fault_in(body), inside = fault_in(*payload);
    // What the condition has found in the envelope, it was meant to find there.
    if (!outside && test_ != Test::differs && test_ != Test::missing) return {};
    if (outside && inside ? outside->is_undecided == inside->is_undecided : !outside && !inside)
        return {};
    if (!is_about_body()) return "/Message" + text_;
    if (test_ == Test::matches) return "/Message ~ " + written(Json(value_));
    if (is_ordering()) return "a pattern after /Message";
    return (test_ == Test::equals ? "/Message == " : "/Message != ") + written(Json(value_));
}

std::optional<Condition::Fault> Condition::fault_in_attribute(Attributes attributes,
                                                              Wording wording) const {
    const auto subject = (is_about_origin_ ? "" : "attribute ") + attribute_;
    for (const auto& [name, text] : attributes) {
        if (name != attribute_) continue;
        const Body value(text);
        if (json_ && json_->is_number() && value.json().is_number())
            return fault_in_value(subject, value.json(), value, wording);
        return fault_in_value(subject, Json(text), value, wording);
    }
    return fault_without_value(subject, wording);
}

std::optional<Condition::Fault> Condition::fault_without_value(const std::string& subject,
                                                               Wording wording) const {
    if (test_ == Test::missing) return {};
    return Fault{wording == Wording::needed ? "there is no " + subject : "", 2,
                 test_ == Test::differs};
}

std::optional<Condition::Fault> Condition::fault_in_value(const std::string& subject,
                                                          const Json& value, const Body& body,
                                                          Wording wording) const {
    const auto found = [&] {
        return wording == Wording::needed ? subject + " is " + shortened(written(value)) : "";
    };
    bool is_good = false;
    if (test_ == Test::exists || test_ == Test::missing) {
        is_good = test_ == Test::exists;
    } else if (test_ == Test::matches) {
        is_good =
            value.is_string() ? holds(value.get_ref<const std::string&>()) : holds(written(value));
    } else if (value.is_number() && json_->is_number()) {
        is_good = accepts(compare(body.number(value), number_));
    } else if (value.is_string() && json_->is_string()) {
        is_good =
            accepts(value.get_ref<const std::string&>() <=> json_->get_ref<const std::string&>());
    } else if (is_ordering()) {
        return Fault{found() + (json_->is_number() ? ", not a number" : ", not a text"), 1, true};
    } else {
        is_good = (value == *json_) == (test_ == Test::equals);
    }
    if (is_good) return {};
    return Fault{found()};
}

}  // namespace cmq::expect
