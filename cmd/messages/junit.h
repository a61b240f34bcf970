// cmd/messages/junit.h: writes the JUnit XML report of `cmq expect --junit`.
//
// From the start of a run the report says "did not finish", so that an aborted run never leaves the
// report of an earlier run. A pipe or a device cannot be rewritten, so it gets only the final
// report. All functions do nothing for an empty path. `output` is shown with each failed test.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "expect/expectation.h"

namespace cmq::cmd {

/// Returns the value of --junit in a command line, or an empty path. `words` begin with the program
/// name. Also works for a command nested in `cmq with`, or if other arguments are invalid.
std::filesystem::path junit_file_of(const std::vector<std::string>& words);

/// Fails with `invalid` if writing the report to `file` would overwrite `input`.
Status check_junit(const std::filesystem::path& file, const std::filesystem::path& input);
/// Creates `file` and its directory, with a report that says "did not finish". Can fail with `io`.
Status begin_junit(const std::filesystem::path& file);
/// Adds `cause` to the report in `file`, but only if the report says "did not finish".
void explain_unfinished_junit(const std::filesystem::path& file, const std::string& cause,
                              const std::string& output = {});
/// Writes the JUnit report of a finished test run. Fails with `io` if `file` cannot be written.
Status finish_junit(const std::filesystem::path& file, const std::vector<expect::Outcome>& outcomes,
                    const std::string& output);

}  // namespace cmq::cmd
