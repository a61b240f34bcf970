// cmd/messages/junit.h: the file of `cmq expect --junit`.
//
// From the start of a run it says "did not finish", so that no end of the run leaves the report of
// an earlier one. A pipe or a device cannot take anything back, and gets only the final report.
// All functions do nothing for an empty path.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "expect/expectation.h"

namespace cmq::cmd {

/// Returns the --junit of a `cmq expect`, also of one that is the command of `cmq with`, even if
/// other arguments are invalid. `words` begin with the program. Empty: there is none.
std::filesystem::path junit_file_of(const std::vector<std::string>& words);

/// errors  invalid: the report would replace `input`.
Status check_junit(const std::filesystem::path& file, const std::filesystem::path& input);
/// Creates the directory, and writes "did not finish". errors  io.
Status begin_junit(const std::filesystem::path& file);
/// Adds the cause to a report that still says "did not finish".
void explain_unfinished_junit(const std::filesystem::path& file, const std::string& cause);
/// errors  io.
Status finish_junit(const std::filesystem::path& file,
                    const std::vector<expect::Outcome>& outcomes);

}  // namespace cmq::cmd
