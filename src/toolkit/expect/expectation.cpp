#include "expect/expectation.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/text.h"

namespace cmq::expect {
namespace {

using Json = nlohmann::json;

constexpr std::size_t shown_bytes_max = 200;  // of a body
constexpr std::size_t samples_max = 5;

/// The start of an SNS envelope says nothing about the message, so its payload is shown.
void add_sample(std::vector<std::string>& samples, const Arrival& message) {
    if (samples.size() == samples_max) return;
    const auto* payload = message.body.payload();
    samples.push_back(message.id + (payload ? ": an SNS envelope with " : ": ") +
                      (payload ? *payload : message.body).text().substr(0, shown_bytes_max));
}

std::string shown(const Arrival& message) {
    return message.id + ": " + message.body.text().substr(0, shown_bytes_max);
}

/// Returns a text that is the same for equal values at `pointer`; nothing: there is no value.
std::optional<std::string> value_text(const Body& whole, const std::string& pointer) {
    const auto& body = whole.opened_for(pointer);
    const auto* value = body.at(pointer);
    if (!value) return std::nullopt;
    if (value->is_number())  // Parsing rounds a very large integer.
        if (const auto number = number_of(*value, body.text(), pointer); !number.digits.empty())
            return (number.rounded < 0 ? "-" : "") + number.digits;
    return value->dump();
}

std::string seconds(std::chrono::milliseconds time) {
    char text[32];
    std::snprintf(text, sizeof text, "%.3f", static_cast<double>(time.count()) / 1000);
    return text;
}

/// Escapes text for XML 1.0. Control characters, U+FFFE and U+FFFF are not allowed there, not even
/// escaped: U+FFFD replaces them.
std::string escaped(const std::string& text) {
    std::string all;
    for (const char letter : to_utf8_lossy(text)) {
        const bool is_control = static_cast<unsigned char>(letter) < ' ';
        if (letter == '&') {
            all += "&amp;";
        } else if (letter == '<') {
            all += "&lt;";
        } else if (letter == '>') {
            all += "&gt;";
        } else if (letter == '"') {
            all += "&quot;";
        } else if (is_control && letter != '\n' && letter != '\t') {
            all += "\xef\xbf\xbd";
        } else if (all.ends_with("\xef\xbf") && (letter == '\xbe' || letter == '\xbf')) {
            all += '\xbd';
        } else {
            all += letter;
        }
    }
    return all;
}

}  // namespace

std::string Expectation::text() const {
    if (ends_empty && count == 0 && !no_extra) return "nothing left in \"" + queue + '"';
    std::string all = is_none ? "no message" : has_limit() ? "exactly " : "";
    if (!is_none) all += counted(wanted(), "message");
    all += topic.empty() ? " in \"" + queue + '"' : " of topic \"" + topic + '"';
    for (const auto* choice : {&tags, &bindings})
        for (const auto& one : *choice) all += (&one == &choice->front() ? " with " : " or ") + one;
    for (std::size_t at = 0; at < conditions.size(); ++at)
        all += (at == 0 ? " where " : " and ") + conditions[at].text();
    if (!order_by.empty()) all += ", in the order of " + order_by;
    if (!order_per.empty()) all += " for each " + order_per;
    if (!unique_by.empty()) all += ", each " + unique_by + " once";
    if (has_check()) all += ", checked by " + check;
    if (ends_empty) all += ", and nothing left there";
    return all;
}

Judge::Judge(Expectation expectation) : expectation_(std::move(expectation)) {
    if (expectation_.is_none) searches_ = PointerSearch::for_each_of(expectation_.conditions);
}

bool Judge::take(const Arrival& message, Time now) {
    if (!mark_seen(message.number)) return expected_[message.number];
    for (auto& search : searches_) search.take(message.body);
    int distance = 0;
    bool is_ruled_out = false;
    for (const auto& condition : expectation_.conditions) {
        if (const auto meant = condition.meant_for_payload(message.body))
            note_envelope(condition.text(), *meant);
        const auto fault = condition.fault_in(message.body, message.attributes, message.origin);
        if (!fault) continue;
        distance += fault->distance;
        is_ruled_out = is_ruled_out || !fault->is_undecided;
    }
    // A message that may or may not match counts against the expectation, whichever way that is.
    if (expectation_.is_none ? !is_ruled_out : distance == 0) {
        ++counted_;
        add_sample(first_matches_, message);
        const auto wanted = expectation_.wanted();
        if (counted_ == wanted) complete_ = now;
        if (counted_ == wanted + 1)
            surplus_ = shown(message) + (distance == 0 ? "" : " (" + faults_in(message) + ')');
        check_payload(message.body);
        check_order(message);
        check_unique(message);
        return expected_[message.number] = counted_ <= wanted;
    }
    add_sample(first_others_, message);
    if (others_ == 0) unwanted_ = shown(message);
    if (others_++ > 0 && distance >= nearest_distance_) return false;
    nearest_distance_ = distance;
    nearest_ = message.id + ": " + faults_in(message);
    return false;
}

void Judge::count_surplus(const Arrival& message) {
    if (mark_seen(message.number) &&
        fulfils(message.body, expectation_.conditions, message.attributes, message.origin))
        ++counted_;
}

bool Judge::mark_seen(std::size_t number) {
    if (number >= seen_.size()) {
        seen_.resize(2 * number + 1);
        expected_.resize(seen_.size());
    }
    if (seen_[number]) return false;
    seen_[number] = true;
    return true;
}

std::string Judge::faults_in(const Arrival& message) const {
    std::string all;
    for (const auto& condition : expectation_.conditions)
        if (const auto fault = condition.fault_in(message.body, message.attributes, message.origin,
                                                  Condition::Wording::needed))
            all += (all.empty() ? "" : ", ") + fault->text;
    return all;
}

void Judge::note_envelope(const std::string& written, const std::string& meant) {
    envelope_warnings_.insert(printable(
        expectation_.queue + expectation_.topic + ": " + written +
        " looks at an SNS envelope, and its payload would decide otherwise; write " + meant));
}

/// Checks whether the order or the uniqueness was meant for the payload.
void Judge::check_payload(const Body& body) {
    const auto* payload = body.payload();
    if (!payload) return;
    for (const auto& [option, key] : {std::pair{"order_by ", expectation_.order_by},
                                      std::pair{"order_per ", expectation_.order_per},
                                      std::pair{"unique_by ", expectation_.unique_by}})
        if (key.starts_with('/') && !key.starts_with("/Message/") && !body.at(key) &&
            payload->at(key))
            note_envelope(option + key, "/Message" + key);
    if (expectation_.unique_by == "body" && !payloads_.insert(payload->text()).second)
        note_envelope("unique_by body", "/Message");
}

/// Numbers are compared by value, texts byte by byte. Null, and values of different types, have no
/// order.
void Judge::check_order(const Arrival& message) {
    const auto& key = expectation_.order_by;
    if (key.empty() || !disorder_.empty()) return;
    const auto& per = expectation_.order_per;
    const auto group = per.empty() ? std::optional<std::string>("") : value_text(message.body, per);
    if (!group) {
        disorder_ = message.id + ": " + per + " is missing";
        return;
    }
    auto& latest = last_[*group];
    const auto* value = message.body.opened_for(key).at(key);
    if (value && value->is_null()) value = nullptr;
    const auto follows = [value](const Json& last) {
        const bool is_alike =
            value->type() == last.type() || (value->is_number() && last.is_number());
        return is_alike && !(*value < last);
    };
    if (value && (!latest || follows(*latest))) {
        latest = std::make_shared<const Json>(*value);
        return;
    }
    disorder_ = message.id + ": " + key +
                (value ? " is " + value->dump() + ", after " + latest->dump() : " is missing");
    if (!per.empty()) disorder_ += ", where " + per + " is " + group->substr(0, shown_bytes_max);
}

void Judge::check_unique(const Arrival& message) {
    const auto& key = expectation_.unique_by;
    if (key.empty() || !repeated_.empty()) return;
    const auto& id = message.id;
    const auto text =
        key == "body" ? std::optional(message.body.text()) : value_text(message.body, key);
    if (!text) {
        repeated_ = id + ": " + key + " is missing";
        return;
    }
    if (const auto [first, is_new] = first_with_.emplace(*text, id); !is_new)
        repeated_ = id + ": " + key + " is " + text->substr(0, shown_bytes_max) + ", as in " +
                    first->second;
}

Judge::Verdict Judge::verdict(Time now) {
    if (verdict_ == Verdict::open) verdict_ = judge(now);
    return verdict_;
}

Judge::Verdict Judge::verdict_so_far() const {
    if (expectation_.is_none) return counted_ > 0 ? Verdict::failed : Verdict::open;
    const bool has_extra = (expectation_.has_limit() && counted_ > expectation_.wanted()) ||
                           (expectation_.no_extra && others_ > 0);
    if (has_extra || !disorder_.empty() || !repeated_.empty()) return Verdict::failed;
    const bool is_certain = complete_ && !expectation_.needs_all() &&
                            expectation_.order_by.empty() && expectation_.unique_by.empty() &&
                            expectation_.settle == Time{0};
    return is_certain ? Verdict::met : Verdict::open;
}

Judge::Verdict Judge::judge(Time now) const {
    if (const auto known = verdict_so_far(); known != Verdict::open) return known;
    const bool is_over = now >= expectation_.within;
    if (expectation_.is_none) return is_over ? Verdict::met : Verdict::open;
    if (complete_ || expectation_.count == 0) {
        const auto since = complete_.value_or(Time{0});
        return now - since >= expectation_.settle ? Verdict::met : Verdict::open;
    }
    return is_over ? Verdict::failed : Verdict::open;
}

std::vector<std::string> Judge::difference() const {
    std::vector<std::string> lines{
        "found " + counted(counted_, "message") +
        (others_ == 0 ? "" : ", and " + std::to_string(others_) + " that did not match")};
    if (!disorder_.empty()) lines.push_back("out of order: " + disorder_);
    if (!repeated_.empty()) lines.push_back("not unique: " + repeated_);
    if (expectation_.has_limit() && !surplus_.empty()) lines.push_back("too many: " + surplus_);
    if (expectation_.no_extra && !needs_more() && others_ > 0)
        lines.push_back("not expected: " + unwanted_);
    else if (others_ > 0 && needs_more())
        lines.push_back("nearest: " + nearest_);
    for (auto& line : lines) line = printable(line);  // bodies come from others
    return lines;
}

std::vector<std::string> Judge::pointer_warnings() const {
    if (counted_ > 0) return {};  // The expectation has failed anyway.
    std::vector<std::string> all;
    for (const auto& search : searches_)
        if (auto text = search.warning(expectation_.conditions)) all.push_back(*std::move(text));
    return all;
}

std::vector<std::string> Judge::samples() const {
    if (expectation_.wanted() == 0 && counted_ <= 1) return {};  // `difference` shows it.
    std::vector<std::string> lines;
    for (const auto& one : counted_ > 0 ? first_matches_ : first_others_)
        lines.push_back((counted_ > 0 ? "matched: " : "arrived: ") + printable(one));
    if (const auto all = counted_ > 0 ? counted_ : others_; all > lines.size())
        lines.push_back("and " + std::to_string(all - lines.size()) + " more");
    return lines;
}

std::string junit_report(const std::vector<Outcome>& outcomes, const std::string& output) {
    const auto errors = std::ranges::count_if(outcomes, &Outcome::is_error);
    const auto failed = std::ranges::count_if(outcomes, [](const auto& outcome) {
        return !outcome.failure.empty() && !outcome.is_error;
    });
    std::chrono::milliseconds all{0};
    std::string cases;
    for (const auto& [name, failure, took, is_error, success] : outcomes) {
        all += took;
        cases += "  <testcase classname=\"cmq.expect\" name=\"" + escaped(name) + "\" time=\"" +
                 seconds(took) + '"';
        if (failure.empty()) {
            cases += "/>\n";
            continue;
        }
        const auto first = failure.substr(0, failure.find('\n'));
        const std::string element = is_error ? "error" : "failure";
        cases += ">\n    <" + element + " message=\"" + escaped(first) + "\">" + escaped(failure) +
                 "</" + element + ">\n";
        if (!output.empty()) cases += "    <system-out>" + escaped(output) + "</system-out>\n";
        cases += "  </testcase>\n";
    }
    return "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"cmq expect\" tests=\"" +
           std::to_string(outcomes.size()) + "\" failures=\"" + std::to_string(failed) +
           "\" time=\"" + seconds(all) + "\" errors=\"" + std::to_string(errors) + "\">\n" + cases +
           "</testsuite>\n";
}

}  // namespace cmq::expect
