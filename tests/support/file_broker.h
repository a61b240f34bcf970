// support/file_broker.h: one broker for all cases of a test file, since starting it is most of the
// time that a case takes.
#pragma once

#include <source_location>

#include "tests/support/broker.h"

namespace cmq::support {

/// Returns the broker of the calling source file. It starts at the first call and runs until the
/// process ends. Files do not share a broker, so their queue names cannot clash.
const Broker& broker(std::source_location caller = std::source_location::current());

}  // namespace cmq::support
