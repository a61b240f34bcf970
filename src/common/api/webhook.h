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

/// The placeholder for a secret value in responses to a caller who may not see the value.
inline constexpr std::string_view redacted = "***";

/// Returns `text` with the path and query of its URL replaced by "***"; they may hold a token.
std::string redact_url(std::string text);
bool is_redacted_url(std::string_view url);

struct WebhookHeader {
    std::string_view name{}, value{};
};

/// Parses lines of the form "Name: value" (RFC 9110, section 5), which end in LF or CRLF. Blank
/// lines are skipped. The result points into `text`.
/// errors  invalid: a malformed line, a reserved or repeated name, too many headers.
Result<std::vector<WebhookHeader>> parse_webhook_headers(std::string_view text);

/// Fails with `invalid` unless `text` is USER:PASSWORD (RFC 7617).
Status check_basic_auth(std::string_view text);

/// Returns the Standard Webhooks signing key. If `secret` begins with "whsec_", decodes the rest as
/// Base64, and fails with `invalid` if that is empty or malformed. Otherwise returns `secret`.
Result<std::string> webhook_key(std::string_view secret);

/// Returns whether `protocol` pushes to a web server or a function, so that webhook settings apply.
inline bool is_webhook(Protocol protocol) {
    return protocol == Protocol::http || protocol == Protocol::function;
}

/// Returns `attributes` without headers, credentials and content type.
SubscriptionAttributes without_webhook_settings(SubscriptionAttributes attributes);

struct WebhookProblem {
    std::string_view attribute{};  // the API name of the faulty attribute
    std::string cause{};
};
/// Checks the headers, credentials and content type of a subscription. Returns the first problem.
std::optional<WebhookProblem> find_webhook_problem(const SubscriptionAttributes& attributes,
                                                   Protocol protocol);

}  // namespace cmq::broker
