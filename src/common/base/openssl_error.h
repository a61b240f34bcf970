// base/openssl_error.h: turns OpenSSL's failures into Error values. No algorithm or key is sure to
// work, because OpenSSL's configuration (FIPS mode, for example) may forbid it.
#pragma once

#include <string>

#include "base/result.h"

namespace cmq {

/// Returns why OpenSSL's last call on this thread failed, and clears its errors.
std::string tls_failure();

/// Returns the error "OpenSSL refuses `what` (reason)", with the code invalid.
tl::unexpected<Error> openssl_refuses(const std::string& what);

}  // namespace cmq
