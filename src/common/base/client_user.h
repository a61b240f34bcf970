// base/client_user.h: says which user of this machine a client runs as.
#pragma once

#include <cstdint>

namespace cmq {

enum class ClientUser : std::uint8_t {
    own,      // the user of this process, or root
    other,    // also a client that has closed its socket, or is outside this network namespace
    unknown,  // the system cannot tell
};

}  // namespace cmq
