// amazon/browsers.h: keeps web pages away from a development broker, which asks for no key.
//
// Any page can make a browser send a form or a GET to this machine. A browser marks these with
// Origin, Referer, Sec-Fetch-Site or its User-Agent. A page can also have its own host name resolve
// to this machine (DNS rebinding); it can then avoid those marks, but not that name in Host.
#pragma once

#include <optional>
#include <string>

#include "amazon/conversation.h"
#include "amazon/failure.h"

namespace cmq::amazon {

/// Whether a browser sent it, and not for an origin in Options::cors_origins.
bool is_from_foreign_page(const Request& request, const Options& options);
/// Whether Host is an address, one of Options::names, or a name that nobody can register.
bool names_own_host(const Request& request, const Options& options);

/// errors  no_signature: the broker is not in development, or a web page may have sent it.
Checked<void> check_unsigned(const Request& request, const Options& options);

/// The header fields that let an allowed origin read the response, as in Response::fields; empty
/// for any other request.
std::string cors_fields(const Request& request, const Options& options);
/// Returns the response if it is the preflight request of an allowed origin.
std::optional<Response> answer_preflight(const Request& request, const Options& options);

}  // namespace cmq::amazon
