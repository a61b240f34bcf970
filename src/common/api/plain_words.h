// api/plain_words.h: what people read for values of the API that do not explain themselves.
#pragma once

#include <string>

namespace cmq::broker {

inline std::string drop_reason_text(const std::string& reason) {
    return reason == "final_answer" ? "last attempt failed" : reason;
}

/// The API gives the clients of the broker's Unix socket an address with port 0.
inline std::string client_address_text(const std::string& address) {
    return address == "127.0.0.1:0" ? "local socket" : address;
}

}  // namespace cmq::broker
