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

/// The API errors that have no broker::Reason (the broker's refusal code) of their own.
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

/// Describes one API error: its numeric codes, and its texts for the wire, CLI and web console.
struct ErrorRow {
    ErrorId id;
    /// `code` is the response's error code. `number` is more specific and begins the message;
    /// those from 11000 on are our extensions to Tencent's CMQ API.
    int code, number;
    Code status;
    std::string_view text;  // the text on the wire, which never changes; %s stands for a parameter
    std::string_view sentence{};  // a clearer wording for users; empty if `text` is clear
    std::string_view remedy{};    // a CLI hint; its placeholder "KIND NAME" becomes "queue q1"
    std::string_view console{};   // the wording for the web console, if it needs its own
};
std::span<const ErrorRow> error_table();
/// Returns the description of the API error `id`, which must not be a broker::Reason that maps to
/// several errors depending on the parameter: out_of_range, batch_size or too_many_filters.
const ErrorRow& error_row(ErrorId id);
/// Returns whether `error` is the broker's refusal `id`, judged by its error number.
bool is(const Error& error, ErrorId id);
/// Returns whether a send was refused only because the send that it follows is not stored.
bool is_out_of_turn(const Error& error);

std::string kind_of(Error::Subject subject);
/// Adds the queue or topic that `error` concerns, since a broker's answer does not name it.
Error about(Error error, Error::Subject subject, std::string_view name);

/// A prefix for the action name of a request that has the parameter `namespace`. The signature does
/// not show where a value ends, so without the prefix the parameter could be split off a value.
inline constexpr std::string_view namespace_guard = "namespace:";
/// The prefix of a schedule's failure text if its next run time could not be computed.
inline constexpr std::string_view plan_failure = "cannot compute the next run: ";

/// Converts the error `code` and `message` of a broker's response to an Error with a clearer text.
/// The error number that begins `message` moves to the end: "queue does not exist (10100)".
Error error_of(int code, std::string_view message);
/// Returns whether a broker's error `message` begins with the number of `id`, as in "(10100)".
bool has_number(std::string_view message, ErrorId id);
/// Returns whether the raw `answer` contains the numeric code of error `id`; a test before parsing.
bool may_have_number(std::string_view answer, ErrorId id);
bool says_majority_lost(std::string_view answer);
bool says_console_off(std::string_view answer);
/// Returns whether the error `message` from a remote cluster says that we sent it an invalid value.
bool says_bad_value(std::string_view message);

/// The cause of a failed delivery, parsed from the error text that the broker recorded for it.
struct Obstacle {
    Error::Cause cause = Error::Cause::none;
    bool is_full = false;
};
Obstacle obstacle_in(std::string_view failure);
bool is_plan_failure(std::string_view failure);
/// Returns whether `refusal`, from a delivery to another shard, says that the body is damaged.
bool says_damaged(std::string_view refusal);
bool says_expired(std::string_view refusal);
/// Returns the failure reason to record on a dead letter whose HTTP push failed with `error`.
std::string connection_failure(const Error& error);
/// Returns whether the text of `error` suggests a cmq command that acts in the current namespace.
bool suggests_namespaced_command(const Error& error);

}  // namespace cmq::api
