// net/proxy_variables.h: detects HTTPS_PROXY and similar variables. cmq ignores them, and says so
// when a connection fails that other programs would have made through a proxy.
#pragma once

#include <string>

#include "net/addresses.h"

namespace cmq::net {

/// Returns the name of the variable that asks for a proxy to `endpoint`; empty if there is none,
/// or the host is a loopback address or in NO_PROXY. The value may contain a password.
std::string proxy_variable_for(const Endpoint& endpoint);

}  // namespace cmq::net
