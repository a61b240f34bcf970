// cmd/messages/misreading.h: detects arguments and input that the user probably did not intend.
#pragma once

#include <string>
#include <string_view>

#include "cli/cli.h"
#include "cli/input.h"

namespace cmq::cmd {

/// Returns whether `body` is a `-` that stands for standard input. After `--`, it is literal.
bool means_standard_input(const Context& context, const std::string& body);

/// Refuses a `body` that names an existing file as in curl (`@FILE`) or the AWS CLI
/// (`file://FILE`), except after `--`. `how` is the syntax to suggest, with FILE as a placeholder.
Status check_no_file_as_body(const Context& context, const std::string& body, std::string how);

/// Refuses `word` if it is the `-0` of xargs, except after `--`.
Status check_no_null_option(const Context& context, const std::string& word);

/// Refuses a time of day as the `value` of the positional argument `name`, if it directly follows
/// the date of `option`: the user probably forgot to quote date and time together.
Status check_time_is_quoted(const Context& context, const std::string& option,
                            std::string_view name, const std::string& value);

/// Checks the first line of NDJSON input. The error suggests `command`, such as "cmq send orders".
/// Only a refusal consumes further lines of `input`.
/// errors  invalid: the input is one JSON document, not an object on each line.
Status check_ndjson_start(std::string_view line, RecordReader& input, const std::string& command);

/// Checks the first line of input whose lines are sent as one message each.
/// errors  invalid: `line` begins indented JSON.
Status check_lines_start(std::string_view line, RecordReader& input, const std::string& command);

}  // namespace cmq::cmd
