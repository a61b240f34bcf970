// Warnings for a command line that is valid, but probably means something else than was intended.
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

}  // namespace cmq::cmd
