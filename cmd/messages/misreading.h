// Finds a command line or an input that probably means something else than was intended.
#pragma once

#include <string>
#include <string_view>

#include "cli/cli.h"

namespace cmq::cmd {

/// Warns if `body` names an existing file as curl (`@FILE`) or the AWS CLI (`file://FILE`) does,
/// unless it follows `--`. `how` is what gives a file's contents here, with the word FILE in it.
void warn_of_file_as_body(const Context& context, const std::string& body, std::string how);

/// Warns of `-` after `--`, where a script passes data and expects no special meaning.
void warn_of_dash_as_body(const Context& context, const std::string& body);

/// Warns if `value`, the positional argument `name`, is a time of day that was typed right after
/// the day of `option`.
void warn_of_unquoted_time(const Context& context, const std::string& option, std::string_view name,
                           const std::string& value);

/// Checks the first line of NDJSON. `command` is the one to advise: "cmq send orders".
/// errors  invalid: the input is one JSON document, not an object on each line.
Status check_ndjson_start(std::string_view line, const std::string& command);

/// Warns if the first line of an input that is sent line by line opens indented JSON.
void warn_of_indented_json(const Context& context, std::string_view line,
                           const std::string& command);

}  // namespace cmq::cmd
