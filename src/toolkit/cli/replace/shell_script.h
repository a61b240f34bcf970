// cli/replace/shell_script.h: finds the commands in the script of `cmq run --shell`.
//
// A placeholder becomes a quoted variable, which is one exact word only where no other quoting is
// in effect. So the scanner follows the quoting for as long as it is simple, and refuses a
// placeholder anywhere else.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

/// A simple command. Its words are only for judging: they have no quotes, an expansion or a
/// wildcard is "_", and a brace or dollar sign that is quoted as text is a backslash.
struct ScriptCommand {
    std::vector<std::string> words{};  // the program and its arguments
    std::vector<std::string> data{};   // leading assignments, and the files of redirections
};

/// Returns the commands of `script`, up to the first construct that the scanner cannot follow.
/// `shape` is the script with its placeholders overwritten by NUL bytes.
/// errors  invalid: a placeholder is quoted, or comes after such a construct.
Result<std::vector<ScriptCommand>> commands_of_script(const std::string& script,
                                                      const std::string& shape);

/// Returns whether `script` names eval, ssh, xargs or a shell, which may read a value as code.
bool names_evaluator(const std::string& script);

}  // namespace cmq::cmd
