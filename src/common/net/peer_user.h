// net/peer_user.h: asks the kernel which user is at the other end of a TCP connection on loopback.
#pragma once

#include <sys/types.h>

#include "base/client_user.h"

namespace cmq::net {

/// Returns who owns the peer's socket of the TCP connection `socket`. Asks sock_diag(7), or where
/// that is missing, as under gVisor and QEMU's user mode, reads /proc/net/tcp and tcp6.
ClientUser peer_user_of(int socket);

/// Returns whether `user` stands for every user that this user namespace does not map.
bool is_unmapped_user(uid_t user);

}  // namespace cmq::net
