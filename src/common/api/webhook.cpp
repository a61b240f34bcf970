#include "api/webhook.h"

#include <algorithm>
#include <array>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::broker {
namespace {

/// These frame the request, steer the connection, or are written by the broker.
constexpr auto reserved_headers = std::to_array<std::string_view>(
    {"connection", "content-encoding", "content-length", "content-type", "expect", "host",
     "keep-alive", "te", "traceparent", "tracestate", "trailer", "transfer-encoding", "upgrade",
     "webhook-id", "webhook-signature", "webhook-timestamp"});

bool is_http_token(std::string_view text) { return has_only(text, "!#$%&'*+-.^_`|~"); }

bool is_header_value(std::string_view text) {
    return std::ranges::all_of(text, [](char c) { return c == '\t' || (c >= ' ' && c <= '~'); });
}

bool has_header(const std::vector<WebhookHeader>& headers, std::string_view name) {
    return std::ranges::any_of(
        headers, [name](const auto& header) { return equal_ignoring_case(header.name, name); });
}

/// The error continues a sentence that begins with "line N".
Result<WebhookHeader> parse_header_line(std::string_view line) {
    const auto colon = line.find(':');
    if (colon == line.npos || !is_http_token(line.substr(0, colon)))
        return fail(Code::invalid, "does not have the form Name: value");
    const WebhookHeader header{line.substr(0, colon), trimmed(line.substr(colon + 1))};
    const auto name = lower(header.name);
    if (name == "content-type")
        return fail(Code::invalid, "sets Content-Type, which has a setting of its own");
    if (std::ranges::find(reserved_headers, name) != reserved_headers.end() ||
        name.starts_with("proxy-") || name.starts_with("x-cmq-"))
        return fail(Code::invalid, "sets " + std::string(header.name) + ", which is reserved");
    if (header.value.empty()) return fail(Code::invalid, "has no value");
    if (!is_header_value(header.value))
        return fail(Code::invalid, "has a value that is not printable ASCII");
    return header;
}

/// "type/subtype", perhaps with parameters after a semicolon.
bool is_media_type(std::string_view text) {
    const auto essence = trimmed(text.substr(0, text.find(';')));
    const auto slash = essence.find('/');
    return slash != essence.npos && is_http_token(essence.substr(0, slash)) &&
           is_http_token(essence.substr(slash + 1)) && is_header_value(text);
}

}  // namespace

Result<std::vector<WebhookHeader>> parse_webhook_headers(std::string_view text) {
    std::vector<WebhookHeader> headers;
    for (int number = 1; !text.empty(); ++number) {
        auto line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (trimmed(line).empty()) continue;
        const auto place = "line " + std::to_string(number) + ' ';
        const auto header = parse_header_line(line);
        if (!header) return fail(Code::invalid, place + header.error().message);
        if (has_header(headers, header->name))
            return fail(Code::invalid, place + "repeats the name of an earlier header");
        if (headers.size() == webhook_headers_max)
            return fail(Code::invalid,
                        "there are more than " + std::to_string(webhook_headers_max) + " headers");
        headers.push_back(*header);
    }
    return headers;
}

std::string redact_url(std::string text) {
    const auto scheme_end = text.find("://");
    if (scheme_end == std::string::npos) return text;
    auto end = std::min(text.find(' ', scheme_end), text.size());
    if (end < text.size() && text[end - 1] == ':') --end;  // "URL: cause"
    const auto path = std::min(text.find_first_of("/?", scheme_end + 3), end);
    if (end - path > 1) text.replace(path, end - path, std::string("/").append(redacted));
    return text;
}

bool is_redacted_url(std::string_view url) { return url.substr(url.rfind('/') + 1) == redacted; }

Status check_basic_auth(std::string_view text) {
    if (text.find(':') != text.npos && is_utf8(text) && !has_control_characters(text)) return {};
    return fail(Code::invalid, "one line of the form USER:PASSWORD is expected");
}

Result<std::string> webhook_key(std::string_view secret) {
    constexpr std::string_view prefix = "whsec_";
    if (!secret.starts_with(prefix)) return std::string(secret);
    std::string encoded(secret.substr(prefix.size()));
    encoded.append((4 - encoded.size() % 4) % 4, '=');  // The padding is optional.
    auto key = base64_decode(encoded);
    if (key && !key->empty()) return key;
    return fail(Code::invalid, "a secret that begins with whsec_ must continue in Base64");
}

SubscriptionAttributes without_webhook_settings(SubscriptionAttributes attributes) {
    attributes.headers.clear();
    attributes.basic_auth.clear();
    attributes.content_type.clear();
    return attributes;
}

std::optional<WebhookProblem> find_webhook_problem(const SubscriptionAttributes& attributes,
                                                   Protocol protocol) {
    if (!is_webhook(protocol)) {
        const std::string cause = "only a webhook or a function can have this setting";
        if (!attributes.headers.empty()) return WebhookProblem{"headers", cause};
        if (!attributes.basic_auth.empty()) return WebhookProblem{"basicAuth", cause};
        if (!attributes.content_type.empty()) return WebhookProblem{"contentType", cause};
    }
    const auto headers = parse_webhook_headers(attributes.headers);
    if (!headers) return WebhookProblem{"headers", headers.error().message};
    if (headers->empty() && !attributes.headers.empty())
        return WebhookProblem{"headers", "all lines are blank"};
    if (!attributes.content_type.empty() && !is_media_type(attributes.content_type))
        return WebhookProblem{"contentType", "a media type such as application/json is expected"};
    if (attributes.basic_auth.empty()) return std::nullopt;
    if (const auto checked = check_basic_auth(attributes.basic_auth); !checked)
        return WebhookProblem{"basicAuth", checked.error().message};
    if (has_header(*headers, "authorization"))
        return WebhookProblem{"basicAuth", "the subscription also has an Authorization header"};
    return std::nullopt;
}

}  // namespace cmq::broker
