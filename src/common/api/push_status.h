// api/push_status.h: which HTTP statuses of a push are final with --final-4xx.
#pragma once

#include <cstdint>
#include <string_view>

namespace cmq::api {

/// A subscription's failure is this text and the status. Rows keep it.
inline constexpr std::string_view status_failure_prefix = "answered with HTTP status ";

/// Nothing tells a proxy's own 407 from one that it relays; 408 and 429 ask for a retry.
constexpr bool is_final_status(std::int64_t status) {
    return status / 100 == 4 && status != 407 && status != 408 && status != 429;
}

/// Whether a subscription's `failure` names such a status.
bool says_final_status(std::string_view failure);

}  // namespace cmq::api
