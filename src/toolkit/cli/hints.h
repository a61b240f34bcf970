// cli/hints.h: finds the command or option that an unknown word stands for.
//
//     list-queues  -->  queue list          --wait-time-seconds  -->  --wait
//
// A hint names our word, and leaves the rest of the line to the user: a value may mean something
// else here than in the other tool. cli/foreign_words.h has the words.
#pragma once

#include <string>

#include "cli/arguments.h"
#include "cli/cli.h"
#include "cli/text.h"

namespace cmq::cmd {

/// What an error says about an unknown word. Either member may be empty.
struct Hint {
    std::string name{};  // of a command, a group of commands, an --option or an ARGUMENT
    std::string note{};

    /// Returns the text that follows the error's cause; empty if there is nothing to say.
    std::string text() const;
};

/// Returns the command that `words` begin with in another tool's terms, or else the one whose name
/// is nearest. `words` must not be empty.
Hint hint_for_command(const Commands& commands, Words words);

/// Returns the one of `arguments` that other tools call `name`, or that cmq itself calls so.
/// path  of the command; empty: none was given.
Hint hint_for_option(const std::string& path, const Arguments& arguments, const std::string& name);

/// Returns "queue delete" for the command "delete" with the words `queue NAME`; otherwise "".
std::string swapped_command(const Commands& commands, const std::string& path, const Words& words);

}  // namespace cmq::cmd
