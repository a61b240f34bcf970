// net/proxy_variables.h: detects HTTPS_PROXY and similar variables. cmq ignores them. If a
// connection fails and such a variable applies to it, cmq tells the user that no proxy was used.
#pragma once

#include <string>

#include "net/addresses.h"

namespace cmq::net {

/// Returns the name (not the value, which may hold a password) of the environment variable that
/// sets a proxy for `endpoint`. Empty if none does, or the host is loopback or in NO_PROXY.
std::string proxy_variable_for(const Endpoint& endpoint);

}  // namespace cmq::net
