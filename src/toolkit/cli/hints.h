// cli/hints.h: finds the command or option that an unknown word stands for.
//
//     list-queues  -->  queue list          --wait-time-seconds  -->  --wait
//
// Users often type the words of other tools (see cli/foreign_words.h). A hint names only cmq's
// equivalent, not a whole command line, because a value may mean something else in cmq.
#pragma once

#include <string>

#include "cli/arguments.h"
#include "cli/cli.h"
#include "cli/text.h"

namespace cmq::cmd {

/// A "did you mean" suggestion for an unknown command or option. Either member may be empty.
struct Hint {
    std::string name{};  // the suggested command, command group, --option or ARGUMENT
    std::string note{};

    /// Returns the suggestion as text to append to an error message; empty if there is none.
    std::string text() const;
};

/// Suggests a cmq command for the unknown command `words` (not empty): the equivalent of another
/// tool's command, or else the command with the most similar name.
Hint hint_for_command(const Commands& commands, Words words);

/// Suggests one of `arguments` in place of the unknown option `name`, which may be another tool's
/// option or another spelling. `path` is the command, such as "queue set"; empty if none was given.
Hint hint_for_option(const std::string& path, const Arguments& arguments, const std::string& name);

/// Detects a verb typed before its noun: returns "queue delete" for `delete queue NAME`; else "".
std::string swapped_command(const Commands& commands, const std::string& path, const Words& words);

}  // namespace cmq::cmd
