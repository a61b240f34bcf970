// cli/placeholders.h: fills GNU parallel's placeholders, such as {.}, in a program's arguments.
//
// Nothing is quoted, so a placeholder is refused where its argument may be code.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

/// In all functions, `words` are the program and its arguments.
struct Placeholders {
    struct Job {
        std::string body, number;
        std::uint64_t slot = 1;
    };

    bool is_on = false;
    std::optional<std::string> separator{};  // of columns; a regular expression

    /// errors  invalid: a bad separator, or a placeholder that cannot be filled safely.
    Status check(const std::vector<std::string>& words) const;
    /// Returns a warning for each argument with a placeholder that stays as it is.
    std::vector<std::string> warnings(const std::vector<std::string>& words) const;
    /// `words` must have passed `check`. errors  invalid: the body lacks a column.
    Result<std::vector<std::string>> fill(const std::vector<std::string>& words,
                                          const Job& job) const;
};

}  // namespace cmq::cmd
