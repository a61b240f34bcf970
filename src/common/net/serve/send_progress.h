// net/serve/send_progress.h: asks the kernel how much of what was written to a TCP socket has
// arrived.
#pragma once

#include <cstdint>

namespace cmq::net {

struct SendProgress {
    std::uint64_t acknowledged_bytes = 0;  // acknowledged by the peer since the connection began
    bool has_more = false;                 // some bytes are unsent or unacknowledged
};

/// Returns how much the peer of a TCP socket has acknowledged; zeros if the kernel does not tell.
SendProgress send_progress_of(int socket);

}  // namespace cmq::net
