// support/await.h: polls for a condition that no event announces.
#pragma once

#include <functional>
#include <string>

namespace cmq::support {

/// Calls `holds` every 50 ms until it returns true. As a safety net, the case fails after 1,200
/// calls, with a message that names `what`.
void await(const std::string& what, const std::function<bool()>& holds);

}  // namespace cmq::support
