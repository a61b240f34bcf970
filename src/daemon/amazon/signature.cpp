#include "amazon/signature.h"

#include <algorithm>

#include "amazon/action.h"
#include "amazon/browsers.h"
#include "base/hash.h"
#include "base/text.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::string_view scope_end = "aws4_request";
constexpr std::uint64_t lifetime_max = 604'800;  // s, of a signature in the query
constexpr std::size_t region_bytes_max = 64;

/// The value of `name` in "ALGORITHM Credential=..., SignedHeaders=..., Signature=...".
std::string part_of(std::string_view authorization, std::string_view name) {
    for (const auto part : split(authorization.substr(signing_algorithm.size()), ','))
        if (trimmed(part).starts_with(name)) return std::string(trimmed(part).substr(name.size()));
    return {};
}

bool is_region(std::string_view name) {
    return name.size() <= region_bytes_max && has_only(name, "-_");
}

std::optional<Stamp> time_in(const std::string& text) {
    if (text.size() != 16) return {};
    const auto time =
        parse_rfc3339(text.substr(0, 4) + '-' + text.substr(4, 2) + '-' + text.substr(6, 5) + ':' +
                      text.substr(11, 2) + ':' + text.substr(13));
    return time ? std::optional(*time) : std::nullopt;
}

/// Returns the time of signing in the form of X-Amz-Date. Without that field, Date has the time,
/// in the same form or in that of HTTP; Python writes its zone as -0000.
std::string signing_time_of(const Request& request) {
    if (const auto own = request.header("X-Amz-Date"); !own.empty()) return std::string(own);
    std::string date(request.header("Date"));
    if (date.ends_with(" -0000") || date.ends_with(" +0000"))
        date.replace(date.size() - 5, 5, "GMT");
    const auto time = parse_http_date(date);
    if (!time) return date;
    auto text = to_rfc3339(*time).substr(0, 19) + 'Z';
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return text;
}

/// The path without empty segments, "." and "..", and encoded once more.
std::string canonical_path(std::string_view path) {
    std::vector<std::string_view> segments;
    for (const auto segment : split(path, '/')) {
        if (segment == ".." && !segments.empty()) segments.pop_back();
        if (!segment.empty() && segment != "." && segment != "..") segments.push_back(segment);
    }
    std::string text;
    for (const auto segment : segments) text.append("/").append(protocol::form_encode(segment));
    if (text.empty() || path.ends_with('/')) text += '/';
    return text;
}

/// All values of a header field, with commas between them and one space for each run of blanks.
std::string canonical_field(const Request& request, std::string_view name) {
    std::string all;
    for (const auto& [own, value] : request.headers)
        if (equal_ignoring_case(own, name)) all.append(",").append(value);
    all.erase(0, 1);  // an empty value keeps its comma: else one could be put before a signed one
    std::ranges::replace(all, '\t', ' ');
    const auto are_blanks = [](char a, char b) { return a == ' ' && b == ' '; };
    all.erase(std::unique(all.begin(), all.end(), are_blanks), all.end());
    return all;
}

std::string canonical_request(const Claim& claim, const Request& request,
                              const auth::Parameters& query) {
    std::string text;
    text.reserve(512);
    text.append(request.method).append("\n").append(canonical_path(request.path));
    auth::Parameters sorted;
    for (const auto& [name, value] : query)
        if (name != "X-Amz-Signature")
            sorted.emplace_back(protocol::form_encode(name), protocol::form_encode(value));
    std::ranges::sort(sorted);
    text += '\n';
    for (const auto& [name, value] : sorted)
        text.append(text.back() == '\n' ? "" : "&").append(name).append("=").append(value);
    text += '\n';
    auto names = split(claim.signed_headers, ';');
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    for (const auto name : names)
        text.append(name).append(":").append(canonical_field(request, name)).append("\n");
    return std::move(text) + '\n' + claim.signed_headers + '\n' + hex_sha256(request.body);
}

bool is_signed(const Claim& claim, const Request& request, const auth::Parameters& query,
               const auth::HmacKey& secret) {
    const auto key = secret.derived({claim.date, claim.region, claim.service, scope_end});
    const auto digest = hex_sha256(canonical_request(claim, request, query));
    const auto mac = key->mac({signing_algorithm, "\n", claim.time, "\n", claim.date, "/",
                               claim.region, "/", claim.service, "/", scope_end, "\n", digest});
    return auth::equal_in_constant_time(hex_encode(mac), claim.signature);
}

/// The fields that say where a request goes and what it does must be signed.
Checked<void> check_coverage(const Claim& claim, const Request& request) {
    constexpr std::size_t fields_max = 32;  // each is looked for among all
    const auto names = split(claim.signed_headers, ';');
    if (names.size() > fields_max || claim.signed_headers != lower(claim.signed_headers))
        return refuse(errors::incomplete_signature,
                      "SignedHeaders takes up to 32 names in lower case.");
    for (const std::string name : {"host", "x-amz-target"})
        if (!request.header(name).empty() && std::ranges::find(names, name) == names.end())
            return refuse(errors::incomplete_signature, "SignedHeaders must include " + name + '.');
    return {};
}

/// Any web page can make a browser send a request to this machine, with a signature in the query.
/// It can set a header only for a host that it takes for its own. For such a host it can also drop
/// every mark of a browser, except from a POST, which always has an Origin.
bool may_come_from_web_page(const Claim& claim, const Request& request, const Options& options) {
    if (request.method != "POST" && !request.secure && request.header("Origin").empty() &&
        !names_own_host(request, options))
        return true;
    return is_from_foreign_page(request, options) &&
           (claim.lifetime || !names_own_host(request, options));
}

}  // namespace

Checked<Claim> claim_of(const Request& request, const auth::Parameters& query) {
    const protocol::Fields fields(query);
    const auto field = [&](std::string_view name) {
        return std::string(fields.find(name).value_or(""));
    };
    const auto authorization = request.header("Authorization");
    Claim claim;
    std::string credential;
    if (authorization.starts_with(signing_algorithm)) {
        credential = part_of(authorization, "Credential=");
        claim.signed_headers = part_of(authorization, "SignedHeaders=");
        claim.signature = part_of(authorization, "Signature=");
        claim.time = signing_time_of(request);
        claim.token = request.header("X-Amz-Security-Token");
    } else if (field("X-Amz-Algorithm") == signing_algorithm) {
        credential = field("X-Amz-Credential");
        claim.signed_headers = field("X-Amz-SignedHeaders");
        claim.signature = field("X-Amz-Signature");
        claim.time = field("X-Amz-Date");
        claim.token = field("X-Amz-Security-Token");
        claim.lifetime.emplace(
            std::min(parse_digits(field("X-Amz-Expires")).value_or(0), lifetime_max));
    } else {
        return refuse(errors::no_signature, "The request must be signed with Signature Version 4.");
    }
    const auto scope = split(credential, '/');
    if (scope.size() != 5 || !is_region(scope[2]) || scope[4] != scope_end)
        return refuse(errors::incomplete_signature,
                      "Credential must be KEY/DATE/REGION/SERVICE/aws4_request.");
    claim.key_id = scope[0];
    claim.date = scope[1];
    claim.region = scope[2];
    claim.service = scope[3];
    return claim;
}

Checked<auth::Caller> verify(const Claim& claim, const Request& request,
                             const auth::Parameters& query, const auth::Credentials& credentials,
                             const Options& options, Stamp now) {
    const bool takes_any =
        !options.development_key.empty() && !may_come_from_web_page(claim, request, options);
    auto known = credentials.share(claim.key_id);
    if (!known && takes_any) known = credentials.share(options.development_key);
    // The text goes to logs, and an unknown id may be a secret.
    if (!known)
        return refuse(errors::unknown_key,
                      "The security token included in the request is invalid. The broker has no "
                      "key with this id. Are the id and the secret swapped?");
    if (takes_any && known->enabled) return auth::Caller(std::move(known));
    const auto time = time_in(claim.time);
    if (!time || claim.time.substr(0, 8) != claim.date)
        return refuse(errors::incomplete_signature,
                      "X-Amz-Date, or else Date, must be a time such as 20260101T120000Z, on the "
                      "day of the credential.");
    CMQ_TRY(check_coverage(claim, request));
    const auto signs = [&](const auto& one) {
        return is_signed(claim, request, query, one.aws4());
    };
    if (!known->secret->signer(signs))
        return refuse(errors::wrong_signature,
                      "The request signature we calculated does not match the signature you "
                      "provided. Check the secret key.");
    if (!known->enabled && known->expires && *known->expires <= now)
        return refuse(errors::unknown_key,
                      "The security token included in the request is expired. Use a new key.");
    if (!known->enabled)
        return refuse(errors::unknown_key,
                      "The security token included in the request is invalid. The key is disabled "
                      "or has expired.");
    if (!known->secret->accepts_token(claim.token))
        return refuse(errors::unknown_key,
                      "The security token included in the request is invalid. The session token is "
                      "not that of the key.");
    const auto window = options.timestamp_window;
    const auto age = now - *time;
    if ((claim.lifetime && age > *claim.lifetime) ||
        (window.count() > 0 && (-age > window || (!claim.lifetime && age > window))))
        return refuse(errors::expired, std::string(age.count() > 0 ? "Signature expired"
                                                                   : "Signature not yet current") +
                                           ": the request was signed at " + to_rfc3339(*time) +
                                           ", and the broker's time is " + to_rfc3339(now) + '.');
    return auth::Caller(std::move(known));
}

}  // namespace cmq::amazon
