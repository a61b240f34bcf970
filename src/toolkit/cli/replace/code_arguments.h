// cli/replace/code_arguments.h: guesses whether a program will run an argument as code.
//
// Nothing can know that of every program, so these rules catch only the common mistakes.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cmq::cmd {

inline constexpr auto safe_shell_form = R"(sh -c '... "$1" ...' sh {})";

/// Returns whether this machine can run a program of that name or path.
using IsProgram = std::function<bool(const std::string&)>;

/// Returns a warning with advice if a message body could run as code at its position in a command:
/// after the words `before`, in an argument that begins with `start`.
std::optional<std::string> danger_of_position(std::span<const std::string> before,
                                              std::string_view start);

/// Returns the index of the script if `words` certainly run a POSIX shell with -c.
std::optional<std::size_t> find_shell_script(std::span<const std::string> words);

/// Returns whether an argument has only letters, digits and _./=:- around its placeholders, such as
/// {}. `shape` is the argument with NUL for each byte of a placeholder.
bool is_plain_shape(const std::string& shape);
/// Returns whether an argument looks like data, not shell code: a plain word, a URL, or a path with
/// spaces. `shape` is the argument with its placeholders, such as {}, masked by NUL bytes.
bool is_data_shape(const std::string& shape, const IsProgram& is_program);

}  // namespace cmq::cmd
