// api/webhook.h: the settings that shape a subscription's HTTP requests, and their rules.
//
// Headers and credentials are secret, so no error quotes them.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/attribute_values.h"
#include "api/message.h"
#include "base/result.h"

namespace cmq::broker {

/// Stands for a value that is set, in answers to a key that may not see it.
inline constexpr std::string_view redacted = "***";

/// Returns `text` with `redacted` for the path and query of its URL; either may hold a token.
std::string redact_url(std::string text);
bool is_redacted_url(std::string_view url);

struct WebhookHeader {
    std::string_view name{}, value{};
};

/// Parses lines of the form "Name: value" (RFC 9110, section 5), which end in LF or CRLF. Blank
/// lines are skipped. The result points into `text`.
/// errors  invalid: a malformed line, a reserved or repeated name, too many headers.
Result<std::vector<WebhookHeader>> parse_webhook_headers(std::string_view text);

/// errors  invalid: `text` is not USER:PASSWORD (RFC 7617).
Status check_basic_auth(std::string_view text);

/// Returns the signing key of Standard Webhooks: the decoded rest of a secret that begins with
/// "whsec_", or the bytes of any other. errors  invalid: that rest is empty or not Base64.
Result<std::string> webhook_key(std::string_view secret);

/// Whether the target is a web server or a function, to which the settings here apply.
inline bool is_webhook(Protocol protocol) {
    return protocol == Protocol::http || protocol == Protocol::function;
}

/// Returns `attributes` without headers, credentials and content type.
SubscriptionAttributes without_webhook_settings(SubscriptionAttributes attributes);

struct WebhookProblem {
    std::string_view attribute{};  // its name in the API
    std::string cause{};
};
/// Checks the headers, credentials and content type of a subscription. Returns the first problem.
std::optional<WebhookProblem> find_webhook_problem(const SubscriptionAttributes& attributes,
                                                   Protocol protocol);

}  // namespace cmq::broker
