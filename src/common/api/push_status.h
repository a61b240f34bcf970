// api/push_status.h: the HTTP statuses after which a push is not retried under --final-4xx.
#pragma once

#include <cstdint>
#include <string_view>

namespace cmq::api {

/// Precedes the HTTP status in a subscription's failure text, which checkpoints store on disk.
inline constexpr std::string_view status_failure_prefix = "answered with HTTP status ";

/// Returns whether a push that gets `status` is not retried under --final-4xx. 408 and 429 ask for
/// a retry, and a 407 may come from a proxy on the way rather than from the endpoint.
constexpr bool is_final_status(std::int64_t status) {
    return status / 100 == 4 && status != 407 && status != 408 && status != 429;
}

}  // namespace cmq::api
