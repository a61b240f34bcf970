// api/push_status.h: the HTTP statuses after which a push is not retried under --final-4xx.
#pragma once

#include <cstdint>
#include <string_view>

namespace cmq::api {

/// The failure text of a subscription is this prefix and the HTTP status. Checkpoints store it.
inline constexpr std::string_view status_failure_prefix = "answered with HTTP status ";

/// Returns whether a push that gets `status` is not retried under --final-4xx. A proxy's own 407
/// looks like one that it relays, and 408 and 429 ask for a retry.
constexpr bool is_final_status(std::int64_t status) {
    return status / 100 == 4 && status != 407 && status != 408 && status != 429;
}

/// Returns whether a subscription's `failure` text names a status for which is_final_status holds.
bool says_final_status(std::string_view failure);

}  // namespace cmq::api
