// cli/habits/table.h: what other tools call our commands and options, where no rule of
// cli/habits/correction.h derives it. Of several rows for one word, the first that fits is taken.
#pragma once

#include <span>
#include <string_view>

namespace cmq::cmd {

struct Habit {
    enum class Kind {
        prefix,   // the name of another tool, before its command
        noun,     // in the singular; "message" stands for the commands without a noun
        command,  // a verb, or a whole command with its nouns in the singular
        option,   // without dashes; only a single letter keeps its case
        value,    // of an option with choices
        extra,    // an argument too many; `theirs` is empty
    };
    Kind kind;
    std::string_view theirs;  // alternatives, separated by |
    /// Our words. `$` is the user's value (for a command, its last argument), and `*` leaves that
    /// value out (for a command, all arguments). `BODY $` gives it to that argument, and `-- $`
    /// runs it. `,` reads it as a list of NAME=VALUE options. `!` means that there is no
    /// counterpart, only the note.
    std::string_view ours;
    std::string_view note{};
    std::string_view where{};  // a word of the only commands that the row is for
};

std::span<const Habit> habits();

}  // namespace cmq::cmd
