// base/system_ca.h: what all TLS connections have in common: where this machine keeps the
// authorities that it trusts, and how keys are exchanged.
#pragma once

#include <filesystem>

namespace cmq {

/// Returns the PEM file with the trusted authorities on distributions other than Debian, whose
/// paths are built into our OpenSSL. Empty: OpenSSL finds them itself, or SSL_CERT_FILE or
/// SSL_CERT_DIR names them.
std::filesystem::path system_ca_file();

/// For SSL_CTX_set1_groups_list. Any client can make a server exchange keys. With these that costs
/// 1 ms of CPU, with P-384 and P-521 up to 4.
inline constexpr auto key_exchanges = "X25519:P-256";

}  // namespace cmq
