// cli/replace/code_arguments.h: guesses which arguments are code, and what a shell script reads.
//
// Nothing can know that of every program, so these rules catch only the common mistakes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cmq::cmd {

inline constexpr auto safe_shell_form = R"(sh -c '... "$1" ...' sh {})";

/// Returns whether this machine can run a program of that name or path.
using IsProgram = std::function<bool(const std::string&)>;

/// Returns a warning with advice if a message body inserted into a command line could run as code.
/// `before` holds the preceding arguments, and `start` the text before the body in its argument.
std::optional<std::string> danger_of_position(std::span<const std::string> before,
                                              std::string_view start);

/// Returns whether ssh would pass an argument after `before` to a shell.
bool follows_ssh(std::span<const std::string> before);

enum class CertainCode : std::uint8_t { none, program, shell_script, program_text, ssh_command };
/// Returns what a value would certainly be part of; a script's file name is not code. `before` and
/// `start` are as for `danger_of_position`.
CertainCode certain_code_at(std::span<const std::string> before, std::string_view start);

/// Returns the index of a `sh -c` script that certainly uses $1, $@ or $*, does not handle their
/// absence, and never reads $0. Doubt gives nothing, as an index may stop cmq from running it.
std::optional<std::size_t> find_script_needing_argument(std::span<const std::string> words);
/// Returns whether `words` have such a script, and it certainly uses no argument after $1.
bool reads_only_first_argument(std::span<const std::string> words);
/// Returns whether `words` end with a POSIX shell, -c and a script, whatever program starts the
/// shell.
bool ends_with_shell_script(std::span<const std::string> words);
/// Returns whether the program is one whose own syntax has braces, such as xargs.
bool has_brace_syntax(std::span<const std::string> words);

/// Returns whether an argument, apart from placeholders such as {}, has only letters, digits and
/// the characters "_./=:-". `shape` is the argument with its placeholders overwritten by NUL bytes.
bool is_plain_shape(const std::string& shape);
/// Returns whether an argument looks like data (a plain word, a URL or a path with spaces) and not
/// like shell code. `shape` is the argument with its placeholders, such as {}, masked by NUL bytes.
bool is_data_shape(const std::string& shape, const IsProgram& is_program);
/// Returns whether an argument has only the characters of a plain value around its placeholders.
bool is_word_shape(const std::string& shape);
/// Returns whether `value` can add no word, operator or option to code: it is not empty, has only
/// letters, digits and "_./:@+,=-", and does not begin with "-".
bool is_plain_value(const std::string& value);

}  // namespace cmq::cmd
