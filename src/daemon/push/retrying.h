// push/retrying.h: what follows a failed push: when the next attempt is made, and what a dead
// letter says about the failure. These functions do no I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "broker/reply.h"
#include "net/call/http_client.h"

namespace cmq::push {

/// Returns whether `target` is configured not to retry a push after the HTTP status of `response`.
bool has_final_status(const broker::PushTarget& target,
                      const Result<net::HttpClient::Response>& response);

/// Returns how long the value of a Retry-After header asks to wait: 0 for a date in the past, and
/// nothing if it is malformed. Source: RFC 9110, sections 10.2.3 and 5.6.7.
std::optional<std::chrono::milliseconds> parse_retry_after(std::string_view value, Stamp now);

/// Returns the delay before the next push of `message`; nothing if its attempts are exhausted.
/// Retry-After lengthens the delay, up to the longest one in the retry schedule. It never shortens
/// the delay, because the subscriber could then use up the message's attempts too soon.
std::optional<std::chrono::milliseconds> pause_after(
    const broker::PushTarget& target, const broker::Delivery& message,
    const Result<net::HttpClient::Response>& response, Stamp now);

/// Describes a failed push as "HTTP 422", "timeout" or "connection error: ..."; empty for others.
std::string reason_of(const Result<net::HttpClient::Response>& response);

}  // namespace cmq::push
