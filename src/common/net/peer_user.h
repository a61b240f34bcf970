// net/peer_user.h: asks the kernel which user is at the other end of a TCP connection on loopback.
#pragma once

#include <sys/types.h>

#include <optional>

namespace cmq::net {

/// Returns the owner of the peer's socket of the TCP connection `socket`. Returns nothing if the
/// peer has closed that socket, if it is not in this network namespace, or if the kernel lacks
/// sock_diag(7). Never blocks.
std::optional<uid_t> peer_user_of(int socket);

}  // namespace cmq::net
