#include "amazon/browsers.h"

#include <algorithm>
#include <array>

#include "amazon/action.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

bool has_allowed_origin(const Request& request, const Options& options) {
    const auto origin = request.header("Origin");
    return has_only(origin, ":/.-_+[]") &&
           std::ranges::any_of(options.cors_origins, [origin](const std::string& allowed) {
               return allowed == "*" || equal_ignoring_case(allowed, origin);
           });
}

}  // namespace

bool is_from_foreign_page(const Request& request, const Options& options) {
    const bool is_browser =
        request.header("User-Agent").starts_with("Mozilla/") || !request.header("Origin").empty() ||
        !request.header("Referer").empty() || !request.header("Sec-Fetch-Site").empty();
    return is_browser && !has_allowed_origin(request, options);
}

bool names_own_host(const Request& request, const Options& options) {
    // LocalStack's name always resolves to 127.0.0.1, and set-up code that comes from there uses
    // it.
    constexpr std::array<std::string_view, 4> own_domains{".localhost", ".internal", ".local",
                                                          ".localhost.localstack.cloud"};
    const auto field = request.header("Host");
    const auto host = lower(field.substr(0, field.find(':')));
    const bool is_address =
        host.starts_with('[') || host.find_first_not_of("0123456789.") == host.npos;
    const auto is_below = [dotted = '.' + host](auto domain) { return dotted.ends_with(domain); };
    const auto is_same = [&host](const auto& name) { return equal_ignoring_case(name, host); };
    return is_address || host.find('.') == host.npos ||
           std::ranges::any_of(own_domains, is_below) ||
           std::ranges::any_of(options.names, is_same);
}

bool is_from_other_user(const Request& request, const Options& options) {
    return options.own_user_only && !(request.user && request.user() == ClientUser::own);
}

std::string advice_for_other_user(const Request& request) {
    const bool is_unknown = request.user && request.user() == ClientUser::unknown;
    const std::string cause =
        is_unknown ? "This system cannot tell which user sent the request, so the broker needs its "
                     "key. Set"
                   : "Only the user who runs this development broker may do without its key. Run "
                     "the client as that user, or set";
    return cause +
           " AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the broker's key. A broker of cmq "
           "serve --dev admits all users with --listen localhost.";
}

Checked<void> check_unsigned(const Request& request, const Options& options) {
    if (options.development_key.empty())
        return refuse(errors::no_signature, "The request must be signed with Signature Version 4.");
    if (is_from_other_user(request, options))
        return refuse(errors::no_signature, advice_for_other_user(request));
    if (is_from_foreign_page(request, options))
        return refuse(errors::no_signature,
                      "A request from a browser must be signed, unless the broker allows its "
                      "origin: cmq serve --dev --cors ORIGIN");
    if (!names_own_host(request, options))
        return refuse(errors::no_signature,
                      "A request for the host " + quoted_text(request.header("Host")) +
                          " must be signed, unless the broker has that name: cmq serve --dev "
                          "--name HOST");
    return {};
}

std::string cors_fields(const Request& request, const Options& options) {
    if (options.cors_origins.empty() || !has_allowed_origin(request, options)) return {};
    return std::string("\r\nAccess-Control-Allow-Origin: ")
        .append(request.header("Origin"))
        .append("\r\nAccess-Control-Expose-Headers: x-amzn-RequestId, x-amzn-query-error, Date")
        .append("\r\nVary: Origin");
}

std::optional<Response> answer_preflight(const Request& request, const Options& options) {
    if (request.method != "OPTIONS" || request.header("Access-Control-Request-Method").empty())
        return std::nullopt;
    auto fields = cors_fields(request, options);
    if (fields.empty()) return std::nullopt;
    fields.append("\r\nAccess-Control-Allow-Methods: GET, POST")
        .append("\r\nAccess-Control-Allow-Private-Network: true");
    if (const auto names = request.header("Access-Control-Request-Headers");
        has_only(names, "-_., "))
        fields.append("\r\nAccess-Control-Allow-Headers: ").append(names);
    return Response{200, "text/plain", {}, std::move(fields)};
}

}  // namespace cmq::amazon
