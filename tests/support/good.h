// support/good.h: commands that must succeed for a test to go on.
#pragma once

#include <source_location>
#include <string>
#include <vector>

#include "tests/support/process.h"

namespace cmq::support {

/// Returns `outcome` if its exit status is 0; otherwise the case fails and ends.
Outcome good(Outcome outcome);

/// The same for `cmq` with these words, as a client of the calling file's `broker()`.
Outcome good(const std::vector<std::string>& words, const std::string& input = {},
             std::source_location caller = std::source_location::current());

}  // namespace cmq::support
