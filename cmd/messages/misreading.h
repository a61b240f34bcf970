// cmd/messages/misreading.h: detects arguments and input that the user probably did not intend.
#pragma once

#include <string>
#include <string_view>

#include "cli/cli.h"

namespace cmq::cmd {

/// Warns if `body` names an existing file in the syntax of curl (`@FILE`) or the AWS CLI
/// (`file://FILE`), unless it follows `--`. `how` is cmq's syntax for that, with the word FILE.
void warn_of_file_as_body(const Context& context, const std::string& body, std::string how);

/// Warns if `body` is `-` and follows `--`, where a script expects `-` to be plain data.
void warn_of_dash_as_body(const Context& context, const std::string& body);

/// Warns if the positional argument `name` has a time of day as its `value` and directly follows
/// the date of `option`: the user probably forgot to quote date and time together.
void warn_of_unquoted_time(const Context& context, const std::string& option, std::string_view name,
                           const std::string& value);

/// Checks the first line of NDJSON. `command` is the one to advise: "cmq send orders".
/// errors  invalid: the input is one JSON document, not an object on each line.
Status check_ndjson_start(std::string_view line, const std::string& command);

/// Warns if the first line of an input that is sent line by line opens indented JSON.
void warn_of_indented_json(const Context& context, std::string_view line,
                           const std::string& command);

}  // namespace cmq::cmd
