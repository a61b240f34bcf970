// net/serve/send_progress.h: asks the kernel how much of what was written to a TCP socket has
// arrived.
#pragma once

#include <cstdint>

namespace cmq::net {

struct SendProgress {
    std::uint64_t acknowledged_bytes = 0;  // by the peer, since the connection began
    bool has_more = false;                 // some bytes are unsent or unacknowledged
};

/// Returns zeros if the kernel does not keep these statistics.
SendProgress send_progress_of(int socket);

}  // namespace cmq::net
