// net/resolver.h: resolves host names for the whole process.
//
// The system's lookup cannot be interrupted, so each name gets a thread. A slow answer may arrive
// after its caller has given up. It is therefore kept for five minutes: later callers get it at
// once, while the name is looked up again. Quick answers are not kept.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"

namespace cmq::net {

/// A host's IP addresses (at least one), or the error `unreachable` with the resolver's reason.
using Resolved = Result<std::vector<std::string>>;

/// Resolves `host` and calls `found` once, during this call or on another thread. Thread-safe.
void resolve_host(const std::string& host, const std::function<void(const Resolved&)>& found);

}  // namespace cmq::net
