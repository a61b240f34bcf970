// cli/replace/placeholder_uses.h: finds the placeholders of a command, both to check and to fill
// them. Only the files of this folder use it.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cli/replace/placeholders.h"
#include "cli/replace/shell_script.h"

namespace cmq::cmd {

struct PlaceholderUse {
    std::size_t at = 0;
    std::string text{}, column{}, modifier{};  // "{2/.}", "2" and "/."

    bool is_number() const { return modifier == "#" || modifier == "%"; }
};

/// Also finds those of GNU parallel that are not supported, but not a shell's ${1} and ${#}.
std::vector<PlaceholderUse> placeholders_in(const std::string& word);
/// Returns `word` with its placeholders overwritten by NUL bytes.
std::string argument_shape(const std::string& word);
bool has_slash_or_extension(const std::string& shape);

/// Without a separator, the {3} of "[0-9]{3}" is not meant as a column.
std::vector<PlaceholderUse> placeholders_to_fill(const Placeholders& rules,
                                                 const std::string& word);
/// Returns `words`, with {} at the end if they have no placeholder.
std::vector<std::string> with_placeholder(const Placeholders& rules,
                                          std::vector<std::string> words);
/// Returns the commands of the script of --shell, or else `words` as one command.
Result<std::vector<ScriptCommand>> commands_in(const Placeholders& rules,
                                               const std::vector<std::string>& words);

/// Returns the index of a word with a placeholder that would become a shell script's $0.
std::optional<std::size_t> find_value_after_script(const Placeholders& rules,
                                                   std::span<const std::string> words);
/// Returns why `one`, in the last of `words`, could become code; empty if it is data.
std::string doubt_about_position(const Placeholders& rules, std::span<const std::string> words,
                                 const PlaceholderUse& one, const IsProgram& is_program);

}  // namespace cmq::cmd
