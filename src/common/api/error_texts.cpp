// The only code that reads the texts of errors. What it looks for is frozen: it is in logs and
// rows, or released brokers send it and released clients look for it.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "api/cluster.h"
#include "api/errors.h"
#include "api/limits.h"
#include "base/text.h"

namespace cmq::api {
namespace {

using broker::Reason;
using Cause = Error::Cause;

constexpr std::string_view quota_reached = "the namespace has reached its quota of ";

bool says(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

std::string in_parentheses(std::uint64_t number) { return '(' + std::to_string(number) + ')'; }

/// The text chooses among rows that share a number.
const ErrorRow* row_for(int number, std::string_view text) {
    const ErrorRow* found = nullptr;
    for (const auto& row : error_table())
        if (row.number == number && (!found || row.text == text)) found = &row;
    return found;
}

/// Returns the status of an error that only a newer broker knows.
Code status_of_class(int code) {
    if (code == 6000 || code == 6030) return Code::internal;  // Their rows do not generalize.
    const auto row = std::ranges::find(error_table(), code, &ErrorRow::code);
    return row == error_table().end() ? Code::internal : row->status;
}

std::string advice_of(const ErrorRow& row, Error::Subject subject, std::string_view name) {
    std::string text(row.sentence);
    if (!row.remedy.empty()) text.append("; ").append(row.remedy);
    while (says(text, "KIND")) text.replace(text.find("KIND"), 4, kind_of(subject));
    if (says(text, "NAME")) text.replace(text.find("NAME"), 4, name);
    return text;
}

/// The details in a broker's text say more than the sentence of its row.
std::string sentence_for(const ErrorRow* row, Code status, std::string_view text) {
    const auto skip = [&text](std::string_view start) {
        const bool is_there = text.starts_with(start);
        if (is_there) text.remove_prefix(start.size());
        return is_there;
    };
    constexpr std::string_view unknown = " is not existed";
    if (text.ends_with(unknown) && skip("action name "))
        return "unknown action \"" + std::string(text.substr(0, text.rfind(unknown))) + '"';
    if (skip("lacked of required parameter ")) return std::string(text) + " is missing";
    if (skip("no cam authentication: ")) return std::string(text);
    if (skip("exceed maximum message size: "))
        return std::string(text) + "; raise its --max-message-size";
    if (skip("no leader, try again: ")) return std::string(text) + "; see what to do: cmq doctor";
    if (text.starts_with(error_row(Reason::disk_low).text))
        return std::string(text) + "; to see what frees space: cmq doctor";
    skip("request parameters error: ");
    if (status == Code::throttled && says(text, quota_reached))
        return std::string(text.substr(text.find(quota_reached))) + "; see: cmq namespace show";
    if (status == Code::throttled && says(text, broker::backlog_field))
        return std::string(text.substr(text.find(broker::backlog_field)));
    if (row && !row->sentence.empty()) return advice_of(*row, Error::Subject::queue, "QUEUE");
    return std::string(text.empty() ? "the broker refused" : text);
}

Cause cause_of(const Error& error, std::string_view text) {
    if (is(error, Reason::body_too_large)) return Cause::message_size;
    if (is(error, Reason::not_delayed) && text.ends_with("never there")) return Cause::missing;
    if (text.ends_with("lack of routingKey")) return Cause::no_routing_key;
    if (says(text, broker::spares_pending)) return Cause::spares_pending;
    return says(text, quota_reached) ? obstacle_in(text).cause : Cause::none;
}

}  // namespace

Error error_of(int code, std::string_view message) {
    auto text = message;
    auto number = static_cast<std::uint64_t>(code);
    if (const auto end = message.find(')'); message.starts_with('(') && end != message.npos) {
        if (const auto digits = parse_digits(message.substr(1, end - 1))) {
            number = *digits;
            text = message.substr(end + 1);
        }
    }
    Error error;
    if (number <= UINT16_MAX) error.number = static_cast<std::uint16_t>(number);
    const auto* row = row_for(error.number, text);
    error.code = row ? row->status : status_of_class(code);
    if (is(error, Reason::queue_missing)) error.subject = Error::Subject::queue;
    if (is(error, Reason::topic_missing)) error.subject = Error::Subject::topic;
    error.cause = cause_of(error, text);
    error.message = printable(sentence_for(row, error.code, text)) + ' ' + in_parentheses(number);
    return error;
}

bool is_out_of_turn(const Error& error) {
    return is(error, Row::out_of_range) && says(error.message, "parameter follows ");
}

std::string kind_of(Error::Subject subject) {
    return subject == Error::Subject::topic ? "topic" : "queue";
}

Error about(Error error, Error::Subject subject, std::string_view name) {
    if (error.subject == Error::Subject::none) error.subject = subject;
    if (const auto* row = row_for(error.number, {}); row && says(row->remedy, "NAME"))
        error.message = advice_of(*row, subject, name) + ' ' + in_parentheses(error.number);
    return error;
}

bool has_number(std::string_view message, ErrorId id) {
    return message.starts_with(in_parentheses(error_row(id).number));
}

bool may_have_number(std::string_view answer, ErrorId id) {
    return says(answer, "(1") && says(answer, in_parentheses(error_row(id).number));
}

bool says_majority_lost(std::string_view answer) { return says(answer, broker::majority_lost); }

bool says_console_off(std::string_view answer) { return says(answer, "the console is turned off"); }

bool says_bad_value(std::string_view message) { return has_number(message, Row::wrong_type); }

Obstacle obstacle_in(std::string_view failure) {
    constexpr auto causes = std::to_array<std::pair<std::string_view, Cause>>({
        {" bytes, queue ", Cause::message_size},
        {"is suspended", Cause::suspended},
        {"quota of messages", Cause::rate_quota},
        {"quota of delayed", Cause::delayed_quota},
        {"cannot compute", Cause::no_time_zone},
        {"shard", Cause::shard_down},
        {"quota", Cause::other_quota},
        {"larger", Cause::message_size},
        {"delay", Cause::delay},
        {"missing", Cause::missing},
        {"not exist", Cause::missing},
    });
    const bool is_full = says(failure, "full");
    for (const auto& [part, cause] : causes)
        if (says(failure, part)) return {cause, is_full};
    return {Cause::none, is_full};
}

bool is_plan_failure(std::string_view failure) { return failure.starts_with(plan_failure); }

bool says_damaged(std::string_view refusal) { return refusal.starts_with("its body is damaged"); }

bool says_expired(std::string_view refusal) { return refusal.ends_with("retention"); }

/// The HTTP client has no error code for a timeout: its codes say whether the request was sent.
std::string connection_failure(const Error& error) {
    const auto text = error.message.substr(0, error.message.find("; the broker ignores "));
    if (text.starts_with("not sent in time") || text.ends_with("in time") ||
        text.ends_with("timed out"))
        return "timeout";
    const auto colon = text.rfind(": ");  // The endpoint's address comes before it.
    return "connection error: " + printable(text.substr(colon == text.npos ? 0 : colon + 2));
}

bool suggests_namespaced_command(const Error& error) {
    const auto mentions = [&error](const char* part) { return says(error.message, part); };
    constexpr std::array commands{"cmq queue ",    "cmq topic ", "cmq subscri",
                                  "cmq schedule ", "cmq send ",  "cmq transaction "};
    return std::ranges::any_of(commands, mentions) && !mentions("--help") && !mentions("--context");
}

}  // namespace cmq::api
