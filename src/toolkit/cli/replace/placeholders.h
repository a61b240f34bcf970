// cli/replace/placeholders.h: fills GNU parallel's placeholders, such as {.}, in arguments.
//
// Nothing is quoted, so placeholders are refused in arguments that may run as code. The inserted
// text is checked too, because an empty string would turn out/{1} into the whole directory.
//
// A worker's messages come from others, but the input of `cmq run` is the user's own. So `run`
// refuses only what is certainly code. Where a worker would refuse more, `run` fails each job whose
// value is not plain, which means that the value could add a word or an operator to code.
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
    bool is_own_input = false;  // true: the command is `cmq run`, not a worker
    bool is_script = false;     // true: `words` are /bin/sh, -c and the script of `run --shell`

    bool has_columns() const { return separator || is_csv; }
    /// Fails with `invalid` for a bad column separator, a placeholder that is unsafe or unknown,
    /// and, for `cmq run`, GNU parallel's ::: or a command whose only placeholder is {%}.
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
    /// With `is_script`, the values follow the script, which reads them from variables.
    /// Returns no words if all columns are empty.
    /// `is_program` is as for `check`; without it, every name counts as a program.
    /// errors  invalid: the job's message body cannot safely be put into the command.
    Result<std::vector<std::string>> fill(const std::vector<std::string>& words, const Job& job,
                                          const IsProgram& is_program = {}) const;
    /// Returns `words` with `bodies` in place of each {}, or else at the end. Fails like `fill`.
    Result<std::vector<std::string>> fill_batch(const std::vector<std::string>& words,
                                                const std::vector<std::string>& bodies) const;
    /// Returns what identifies a job's input: `body`, or of a table an unambiguous encoding of only
    /// the columns that `words` use. A row that cannot run is identified by its `body`.
    std::string used_part(const std::vector<std::string>& words, const std::string& body) const;
};

}  // namespace cmq::cmd
