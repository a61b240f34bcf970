// cli/replace/placeholders.h: fills GNU parallel's placeholders, such as {.}, in arguments.
//
// Nothing is quoted, so placeholders are refused in arguments that may run as code. The inserted
// text is checked too, because an empty string would turn out/{1} into the whole directory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/replace/code_arguments.h"

namespace cmq::cmd {

enum class BodyIn : std::uint8_t { input, arguments, batch_arguments };

/// Checks and fills placeholders such as {} in the command that a worker runs for each message. In
/// all member functions, `words` are the program and its arguments.
struct Placeholders {
    struct Job {
        std::string body, number;
        std::uint64_t slot = 1;
    };

    bool is_on = false;  // true: all placeholders are filled; false: only a bare "{}" is
    std::optional<std::string> separator{};  // the column separator, a regular expression
    bool is_csv = false;
    bool keeps_quotes = false;  // true: a cell that looks like quoted CSV is passed as it is

    bool has_columns() const { return separator || is_csv; }
    /// Fails with `invalid` for a bad column separator, or a placeholder that is unsafe or a name.
    Status check(const std::vector<std::string>& words, const IsProgram& is_program) const;
    /// Fails with `invalid` if a `sh -c` script would lack its $1, or lose one of several values to
    /// $0.
    Status check_script(const std::vector<std::string>& words, BodyIn body) const;
    /// Refuses a plain argument with a placeholder that will not be filled. In code, such as a
    /// script that calls find, braces may be meant as they are.
    Status check_unfilled(const std::vector<std::string>& words) const;
    /// Returns a warning for each argument with a placeholder that will not be filled.
    std::vector<std::string> warnings(const std::vector<std::string>& words) const;
    /// Returns a warning if the message body would become an argument that could run as code.
    std::optional<std::string> code_warning(const std::vector<std::string>& words) const;
    /// Returns `words`, which must have passed `check`, with the placeholders filled from `job`.
    /// A value that directly follows a shell script becomes both its $0 and its $1.
    /// Returns no words if all columns are empty.
    /// errors  invalid: the job's message body cannot safely be put into the command.
    Result<std::vector<std::string>> fill(const std::vector<std::string>& words,
                                          const Job& job) const;
};

}  // namespace cmq::cmd
