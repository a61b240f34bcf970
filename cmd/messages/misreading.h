// cmd/messages/misreading.h: detects arguments and input that the user probably did not intend.
#pragma once

#include <string>
#include <string_view>

#include "cli/cli.h"

namespace cmq::cmd {

/// Warns if `body` names an existing file as in curl (`@FILE`) or the AWS CLI (`file://FILE`),
/// except after a `--` argument. `how` is the cmq syntax to suggest, with FILE as a placeholder.
void warn_of_file_as_body(const Context& context, const std::string& body, std::string how);

/// Warns that a `body` of `-` means standard input even after `--`, where scripts expect a literal.
void warn_of_dash_as_body(const Context& context, const std::string& body);

/// Warns if the positional argument `name` has a time of day as its `value` and directly follows
/// the date of `option`: the user probably forgot to quote date and time together.
void warn_of_unquoted_time(const Context& context, const std::string& option, std::string_view name,
                           const std::string& value);

/// Checks the first line of NDJSON input. The error suggests `command`, such as "cmq send orders".
/// errors  invalid: the input is one JSON document, not an object on each line.
Status check_ndjson_start(std::string_view line, const std::string& command);

/// Warns if `line` begins pretty-printed JSON, although each input line is sent as one message.
void warn_of_indented_json(const Context& context, std::string_view line,
                           const std::string& command);

}  // namespace cmq::cmd
