// amazon/browsers.h: keeps web pages and other users away from a development broker, which needs no
// credentials.
//
// Any page can make a browser send a form or a GET to this machine. The headers Origin, Referer,
// Sec-Fetch-Site or User-Agent reveal such a request. A page can pass those checks by making its
// host name resolve to this machine (DNS rebinding), but the Host header then shows that name.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"

namespace cmq::amazon {

/// Returns whether a browser sent `request` for an origin that is not in Options::cors_origins.
bool is_from_foreign_page(const Request& request, const Options& options);
/// Returns whether the Host header is an IP address, a configured name, or a local-only name.
bool names_own_host(const Request& request, const Options& options);

/// Returns whether `request` needs a valid signature because of the user who sent it.
bool is_from_other_user(const Request& request, const Options& options);
/// Tells such a user how to reach the broker.
std::string advice_for_other_user(const Request& request);

/// Checks whether a request without a signature may be served. Fails if the broker does not run in
/// development mode (--dev), or if another user or an untrusted web page may have sent it.
Checked<void> check_unsigned(const Request& request, const Options& options);

/// Returns the CORS header lines that let a web page read the response, each preceded by CRLF.
/// Returns an empty string unless `request` comes from an allowed origin.
std::string cors_fields(const Request& request, const Options& options);
/// Answers a CORS preflight request from an allowed origin. Returns nothing for other requests.
std::optional<Response> answer_preflight(const Request& request, const Options& options);

}  // namespace cmq::amazon
