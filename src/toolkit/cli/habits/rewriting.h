// cli/habits/rewriting.h: rewrites the words that follow a command, once that command is chosen.
#pragma once

#include "cli/habits/correction.h"
#include "cli/habits/table.h"

namespace cmq::cmd::habit {

using Strings = Grammar::Strings;

/// How far a reading may depart from what was typed. Each level includes those before it.
enum class Liberty {
    none,
    gaps,      // placeholders stand for missing arguments; extra ones become a body or a program
    spelling,  // the command's name may be misspelled
};

struct Rewritten {
    Strings words{};
    Correction correction{};     // its option and notes
    bool is_changed = false;     // more than the order of words, or placeholders
    bool names_subject = false;  // an option gave the first argument
    bool is_complete = true;     // every word has found a place
};

/// own  the words that a row of the table puts after the command.
Rewritten rewrite(const Grammar& grammar, const Syntax& syntax, const Strings& own,
                  const Strings& typed, Liberty liberty);

/// Returns the parts of `sendMessage`, `send_message` or `--send-message`, in lower case.
Strings parts_of(std::string_view word);
Strings words_in(std::string_view text);
std::string chained(const Strings& words, char between);
std::vector<const Habit*> rows_for(Habit::Kind kind, std::string_view theirs);
/// A guess at spelling never leads to such a verb or option.
bool is_destructive(const std::string& name);
bool names_a_secret(const std::string& text);
/// No option begins with a digit.
bool looks_like_option(std::string_view word);

}  // namespace cmq::cmd::habit
