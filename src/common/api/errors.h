// api/errors.h: the errors of the CMQ API, for the broker, its clients, the console and the manual.
//
// error_table.cpp has a row for each error. error_texts.cpp is the only code that reads the text of
// an error; all other code decides by the values of an Error.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "api/refusal.h"
#include "base/result.h"

namespace cmq::api {

/// The errors that are not a broker::Reason, or that are one of several for a reason.
enum class Row : std::uint8_t {
    parameter_format,
    not_repeatable,
    out_of_range,
    wrong_type,
    batch_size,
    not_consequent,
    missing,
    method,
    cannot_parse,
    unknown_action,
    empty_action,
    no_tcp,
    endpoint_format,
    endpoint_blanks,
    unknown_protocol,
    unknown_retry,
    unknown_content,
    illegal_endpoint,
    development,
    invalid,
    internal,
    bad_signature,
    malformed_id,
    key_disabled,
    too_many_tags,
    too_many_bindings,
    too_many_filter_tags,
    no_majority,
    some_not_confirmed,
    none_confirmed,
    some_not_deleted,
    none_deleted,
};

struct ErrorId {
    constexpr ErrorId(broker::Reason reason) : value(static_cast<int>(reason)), is_reason(true) {}
    constexpr ErrorId(Row row) : value(static_cast<int>(row)) {}
    friend constexpr bool operator==(ErrorId, ErrorId) = default;
    int value;
    bool is_reason = false;
};

struct ErrorRow {
    ErrorId id;
    int code, number;  // Numbers from 11000 on are not part of the CMQ contract.
    Code status;
    std::string_view text;        // on the wire, and frozen; %s stands for a parameter
    std::string_view sentence{};  // for people; empty if `text` is clear
    std::string_view remedy{};    // for the command line; KIND and NAME stand for the subject
    std::string_view console{};   // replaces `sentence` in the console
};
std::span<const ErrorRow> error_table();
/// The reasons out_of_range, batch_size and too_many_filters have no row: their field chooses one.
const ErrorRow& error_row(ErrorId id);
/// Returns whether the broker refused with the number of `id`.
bool is(const Error& error, ErrorId id);

std::string kind_of(Error::Subject subject);
/// Returns `error` as one about this queue or topic, which a broker's answer does not name.
Error about(Error error, Error::Subject subject, std::string_view name);

/// May precede the action of a request that has the parameter `namespace`. An earlier release then
/// refuses the action, instead of carrying it out in the namespace of the key.
inline constexpr std::string_view namespace_guard = "namespace:";
/// Begins the failure of a schedule if it is not about a run.
inline constexpr std::string_view plan_failure = "cannot compute the next run: ";

/// Reads a broker's refusal: 4440 and "(10100)queue is not existed, or deleted" give the message
/// "queue does not exist (10100)".
Error error_of(int code, std::string_view message);
/// Returns whether a broker's `message` begins with the number of `id`.
bool has_number(std::string_view message, ErrorId id);
/// Returns whether the number of `id` occurs in an answer, which is cheaper than to parse it.
bool may_have_number(std::string_view answer, ErrorId id);
bool says_majority_lost(std::string_view answer);
bool says_console_off(std::string_view answer);
/// Returns whether another cluster refuses a pushed message for one of its values.
bool says_bad_value(std::string_view message);

/// What the stored failure of a schedule, subscription or outbox says.
struct Obstacle {
    Error::Cause cause = Error::Cause::none;
    bool is_full = false;
};
Obstacle obstacle_in(std::string_view failure);
bool is_plan_failure(std::string_view failure);
/// These read the refusal of a ConfirmOutbox.
bool says_damaged(std::string_view refusal);
bool says_expired(std::string_view refusal);
/// Returns the reason that a dead letter keeps for this error of the HTTP client.
std::string connection_failure(const Error& error);
/// Returns whether the message suggests a command that acts in the current namespace.
bool suggests_namespaced_command(const Error& error);

}  // namespace cmq::api
