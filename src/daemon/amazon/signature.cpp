#include "amazon/signature.h"

#include <algorithm>
#include <array>
#include <span>

#include "amazon/action.h"
#include "amazon/browsers.h"
#include "base/byte_search.h"
#include "base/hash.h"
#include "base/text.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::string_view scope_end = "aws4_request";
constexpr std::uint64_t lifetime_max = 604'800;  // s, of a signature in the query
constexpr std::size_t region_bytes_max = 64;
constexpr std::size_t signed_names_max = 32;  // each is looked for among all fields

using TextParts = std::span<std::string_view>;

/// Returns the parts between separators, at the beginning of `room`; none if they do not fit.
TextParts split_into(TextParts room, std::string_view text, char separator) {
    for (std::size_t count = 0; count < room.size(); ++count) {
        const auto end = text.find(separator);
        room[count] = text.substr(0, end);
        if (end == text.npos) return room.first(count + 1);
        text.remove_prefix(end + 1);
    }
    return {};
}

/// The first value of each name in "ALGORITHM Credential=..., SignedHeaders=..., Signature=...".
struct Authorization {
    explicit Authorization(std::string_view field) {
        for (auto at = signing_algorithm.size(); at < field.size();) {
            const auto end = std::min(field.find(',', at), field.size());
            const auto part = trimmed(field.substr(at, end - at));
            const auto read = [part](std::string_view name, auto& value) {
                if (!value && part.starts_with(name)) value = part.substr(name.size());
            };
            read("Credential=", credential);
            read("SignedHeaders=", signed_headers);
            read("Signature=", signature);
            at = end + 1;
        }
    }
    std::optional<std::string_view> credential, signed_headers, signature;
};

bool is_region(std::string_view name) {
    return name.size() <= region_bytes_max && has_only(name, "-_");
}

/// Reads 20261123T100000Z. Every request has such a time, and parse_rfc3339 costs too much (D16).
std::optional<Stamp> time_in(std::string_view text) {
    if (text.size() != 16 || text[8] != 'T' || text[15] != 'Z') return {};
    const auto date = parse_digits(text.substr(0, 8)), time = parse_digits(text.substr(9, 6));
    if (!date || !time) return {};
    const auto day = std::chrono::year(static_cast<int>(*date / 10'000)) /
                     static_cast<int>(*date / 100 % 100) / static_cast<int>(*date % 100);
    const auto hour = *time / 10'000, minute = *time / 100 % 100, second = *time % 100;
    if (!day.ok() || hour > 23 || minute > 59 || second > 60) return {};
    return Stamp{std::chrono::sys_days{day}} +
           std::chrono::seconds(hour * 3'600 + minute * 60 + second);
}

/// Returns the field Date in the form of X-Amz-Date. It is in the same form or in that of HTTP;
/// Python writes its zone as -0000.
std::string time_in_date_field(const Request& request) {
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
    if (path == "/") return "/";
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

/// Appends the line of a header field: all its values, with commas between them and one space for
/// each run of blanks.
void append_canonical_field(std::string& text, const Request& request, std::string_view name) {
    text.append(name) += ':';
    bool is_first = true;
    for (const auto& [own, value] : request.headers) {
        if (!equal_ignoring_case(own, name)) continue;
        // An empty value keeps its comma: else one could be put before a signed one.
        if (!std::exchange(is_first, false)) text += ',';
        for (std::string_view rest = value;; text += ' ') {
            const auto word =
                bytes_before(rest, [](auto byte) { return (byte == ' ') | (byte == '\t'); });
            text.append(rest.substr(0, word));
            if (word == rest.size()) break;
            rest.remove_prefix(std::min(rest.find_first_not_of(" \t", word), rest.size()));
        }
    }
    text += '\n';
}

std::string canonical_request(const Claim& claim, TextParts names, const Request& request,
                              const auth::Parameters& query) {
    std::string text;
    text.reserve(512);
    text.append(request.method) += '\n';
    text += canonical_path(request.path);
    auth::Parameters sorted;
    for (const auto& [name, value] : query)
        if (name != "X-Amz-Signature")
            sorted.emplace_back(protocol::form_encode(name), protocol::form_encode(value));
    std::ranges::sort(sorted);
    text += '\n';
    for (const auto& [name, value] : sorted)
        text.append(text.back() == '\n' ? "" : "&").append(name).append("=").append(value);
    text += '\n';
    for (const auto name : names) append_canonical_field(text, request, name);
    text += '\n';
    text.append(claim.signed_headers) += '\n';
    text += sha256_of(request.body).hex();
    return text;
}

/// `digest` is that of the canonical request.
bool is_signed(const Claim& claim, std::string_view digest, const auth::HmacKey& secret) {
    const auto key = secret.derived({claim.date, claim.region, claim.service, scope_end});
    const auto mac =
        key->mac({signing_algorithm, "\n", claim.time, "\n", claim.scope, "\n", digest});
    return auth::equal_in_constant_time(mac.hex(), claim.signature);
}

/// Returns the names of the signed fields in `room`, sorted and without repeats. The fields that
/// say where a request goes and what it does must be among them.
Checked<TextParts> signed_names_of(const Claim& claim, const Request& request, TextParts room) {
    const auto names = split_into(room, claim.signed_headers, ';');
    const auto is_capital = [](auto byte) { return (byte >= 'A') & (byte <= 'Z'); };
    if (names.empty() ||
        bytes_before(claim.signed_headers, is_capital) < claim.signed_headers.size())
        return refuse(errors::incomplete_signature,
                      "SignedHeaders takes up to 32 names in lower case.");
    for (const std::string_view name : {"host", "x-amz-target"})
        if (std::ranges::find(names, name) == names.end() && !request.header(name).empty())
            return refuse(errors::incomplete_signature,
                          "SignedHeaders must include " + std::string(name) + '.');
    if (!std::ranges::is_sorted(names)) std::ranges::sort(names);
    return TextParts(names.begin(), std::unique(names.begin(), names.end()));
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
    const auto field = [&](std::string_view name) { return fields.find(name).value_or(""); };
    const auto authorization = request.header("Authorization");
    Claim claim;
    std::string_view credential;
    if (authorization.starts_with(signing_algorithm)) {
        const Authorization parts(authorization);
        credential = parts.credential.value_or("");
        claim.signed_headers = parts.signed_headers.value_or("");
        claim.signature = parts.signature.value_or("");
        claim.time = request.header("X-Amz-Date");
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
    std::array<std::string_view, 5> scope;
    if (split_into(scope, credential, '/').size() != scope.size() || !is_region(scope[2]) ||
        scope[4] != scope_end)
        return refuse(errors::incomplete_signature,
                      "Credential must be KEY/DATE/REGION/SERVICE/aws4_request.");
    claim.key_id = scope[0];
    claim.scope = credential.substr(scope[0].size() + 1);
    claim.date = scope[1];
    claim.region = scope[2];
    claim.service = scope[3];
    return claim;
}

Checked<auth::Caller> verify(Claim claim, const Request& request, const auth::Parameters& query,
                             const auth::Credentials& credentials, const Options& options,
                             Stamp now) {
    const bool is_other_user = is_from_other_user(request, options);
    const bool takes_any = !options.development_key.empty() && !is_other_user &&
                           !may_come_from_web_page(claim, request, options);
    auto known = credentials.share(claim.key_id);
    if (!known && takes_any) known = credentials.share(options.development_key);
    if (!known && is_other_user) return refuse(errors::unknown_key, advice_for_other_user(request));
    // The text goes to logs, and an unknown id may be a secret.
    if (!known)
        return refuse(errors::unknown_key,
                      "The security token included in the request is invalid. The broker has no "
                      "key with this id. Are the id and the secret swapped?");
    if (takes_any && known->enabled) return auth::Caller(std::move(known));
    const auto date_field =
        claim.time.empty() && !claim.lifetime ? time_in_date_field(request) : std::string();
    if (claim.time.empty()) claim.time = date_field;
    const auto time = time_in(claim.time);
    if (!time || claim.time.substr(0, 8) != claim.date)
        return refuse(errors::incomplete_signature,
                      "X-Amz-Date, or else Date, must be a time such as 20260101T120000Z, on the "
                      "day of the credential.");
    std::array<std::string_view, signed_names_max> room;
    const auto names = CMQ_TRY(signed_names_of(claim, request, room));
    const auto digest = sha256_of(canonical_request(claim, names, request, query)).hex();
    const auto signs = [&](const auto& one) { return is_signed(claim, digest, one.aws4()); };
    const auto* signer = known->secret->signer(signs);
    if (!signer)
        return refuse(errors::wrong_signature,
                      "The request signature we calculated does not match the signature you "
                      "provided. Check the secret key. The request arrived with the Host " +
                          printable(quoted_text(request.header("Host"))) +
                          "; a proxy must not change that header.");
    if (const auto& accepted = signer->aws4().accepted(); !accepted)
        return refuse(errors::wrong_signature, accepted.error().message);
    if (known->expires && *known->expires <= now)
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
