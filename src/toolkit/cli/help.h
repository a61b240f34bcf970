// cli/help.h: the text of `--help`, from the description of a command.
#pragma once

#include <string>

#include "cli/cli.h"

namespace cmq::cmd {

std::string overview(Color color);
std::string help_text(const Command& command, const Arguments& arguments, Color color);
/// One line for each command.
std::string list_of(const Commands& commands);
/// The commands whose path begins with `group`.
std::string group_help(const Commands& commands, const std::string& group, Color color);

std::string usage_line(const Command& command, const Arguments& arguments);
/// "-o, --output table|plain", "--wait DURATION", "QUEUE".
std::string label_of(const Argument& argument);
/// The help of an argument with its default and its variable.
std::string explanation_of(const Argument& argument);
/// The label and the explanation of each argument, in two columns.
std::string rows_of(const ArgumentList& arguments);
/// "{id}, {body}"
std::string keys_text(const Arguments& arguments);

}  // namespace cmq::cmd
