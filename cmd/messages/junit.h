// cmd/messages/junit.h: writes the JUnit XML report of `cmq expect --junit`.
//
// From the start of a run the report says "did not finish", so that an aborted run never leaves the
// report of an earlier run. A pipe or a device cannot be rewritten, so it gets only the final
// report. All functions do nothing for an empty path.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "expect/expectation.h"

namespace cmq::cmd {

/// Returns the value of --junit in a command line, or an empty path. `words` begin with the program
/// name. Also works if `cmq with` runs the `cmq expect`, or if other arguments are invalid.
std::filesystem::path junit_file_of(const std::vector<std::string>& words);

/// Fails with `invalid` if writing the report to `file` would overwrite `input`.
Status check_junit(const std::filesystem::path& file, const std::filesystem::path& input);
/// Writes a placeholder report that says "did not finish", creating its directory. errors  io.
Status begin_junit(const std::filesystem::path& file);
/// Adds `cause` to the report in `file`, if that still says that the test run "did not finish".
void explain_unfinished_junit(const std::filesystem::path& file, const std::string& cause);
/// Writes the final report. errors  io.
Status finish_junit(const std::filesystem::path& file,
                    const std::vector<expect::Outcome>& outcomes);

}  // namespace cmq::cmd
