#include "wire/signature.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include <algorithm>
#include <array>
#include <atomic>

#include "base/hash.h"
#include "base/result.h"
#include "base/text.h"

namespace cmq::auth {
namespace {

const unsigned char* bytes_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

void add_to(EVP_MAC_CTX* context, std::string_view piece) {
    CMQ_CHECK(EVP_MAC_update(context, bytes_of(piece), piece.size()) == 1);
}

std::string finished_mac(EVP_MAC_CTX* context) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
    std::size_t size = 0;
    CMQ_CHECK(EVP_MAC_final(context, digest.data(), &size, digest.size()) == 1);
    return {reinterpret_cast<const char*>(digest.data()), size};
}

std::atomic<std::uint64_t> hmac_keys_made = 0;

struct DerivedKey {
    std::uint64_t from = 0;  // the number of an HmacKey; they begin at 1
    std::vector<std::string> scope;
    std::shared_ptr<const HmacKey> key;
};

using Sorted = std::vector<const Parameters::value_type*>;

Sorted sorted(const Parameters& parameters, AtValues at_values) {
    Sorted chosen;
    chosen.reserve(parameters.size());
    for (const auto& parameter : parameters) {
        if (trimmed(parameter.first) == "Signature") continue;
        if (at_values == AtValues::left_out && parameter.second.starts_with('@')) continue;
        chosen.push_back(&parameter);
    }
    // Those of one name stay in their order.
    std::ranges::sort(chosen, {}, [](const auto* parameter) {
        return std::pair<std::string_view, const void*>(parameter->first, parameter);
    });
    return chosen;
}

constexpr std::string_view algorithm = "TC3-HMAC-SHA256", terminator = "tc3_request";
/// SDKs sign two to four. A header that is named thousands of times would be hashed as often.
constexpr auto signed_headers_max = 16;

/// The text after `name` up to a comma, a blank or the end.
std::string_view part_of(std::string_view header, std::string_view name) {
    const auto at = header.find(name);
    if (at == header.npos) return {};
    const auto rest = header.substr(at + name.size());
    return rest.substr(0, std::min(rest.find_first_of(", "), rest.size()));
}

/// The day (UTC) of the scope must be that of the timestamp.
bool is_day_of(std::string_view date, std::string_view timestamp) {
    constexpr std::uint64_t far = 253'402'300'800;  // the year 10000
    const auto seconds = parse_digits(timestamp);
    return seconds && *seconds < far &&
           to_rfc3339(stamp_of(static_cast<std::int64_t>(*seconds) * 1'000)).substr(0, 10) == date;
}

/// How clients differ in the values of signed headers. The Node SDK signs a host without its port.
struct Variant {
    bool lower = false, without_port = false;
};

std::string signed_value(std::string_view name, std::string_view value, Variant variant) {
    value = trimmed(value);
    if (variant.without_port && equal_ignoring_case(name, "host"))
        value = value.substr(0, value.rfind(':'));
    return variant.lower ? lower(value) : std::string(value);
}

std::string payload_hash(const Tc3Request& request) {
    const bool is_unsigned = request.header("X-TC-Content-SHA256") == "UNSIGNED-PAYLOAD";
    if (is_unsigned) return hex_sha256("UNSIGNED-PAYLOAD");
    return hex_sha256(request.method == "GET" ? "" : request.payload);
}

std::string request_text(const Tc3Header& header, const Tc3Request& request, Variant variant,
                         const std::string& payload) {
    const bool is_get = request.method == "GET";
    std::string text(request.method);
    text.append("\n/\n").append(is_get ? request.query : "").append("\n");
    for (auto names = header.signed_headers; !names.empty();) {
        const auto end = std::min(names.find(';'), names.size());
        const auto name = names.substr(0, end);
        text.append(lower(name)).append(":");
        text.append(signed_value(name, request.header(name), variant)).append("\n");
        names.remove_prefix(std::min(end + 1, names.size()));
    }
    return text.append("\n").append(header.signed_headers).append("\n").append(payload);
}

}  // namespace

bool equal_in_constant_time(std::string_view a, std::string_view b) {
    return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

void HmacKey::Free::operator()(EVP_MAC_CTX* context) const { EVP_MAC_CTX_free(context); }

HmacKey::HmacKey(std::string_view secret_key, Digest digest) : number_(++hmac_keys_made) {
    EVP_MAC* hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    CMQ_CHECK(hmac != nullptr);
    keyed_.reset(EVP_MAC_CTX_new(hmac));
    EVP_MAC_free(hmac);  // the context keeps a reference
    CMQ_CHECK(keyed_ != nullptr);
    std::string name = digest == Digest::sha1 ? "SHA1" : "SHA256";
    const std::array parameters{
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name.data(), name.size()),
        OSSL_PARAM_construct_end()};
    // To OpenSSL a null pointer means "keep the previous key", even if the size is 0.
    const std::string_view key = secret_key.empty() ? std::string_view("") : secret_key;
    CMQ_CHECK(EVP_MAC_init(keyed_.get(), bytes_of(key), key.size(), parameters.data()) == 1);
}

HmacKey::Context HmacKey::begin(std::initializer_list<std::string_view> pieces) const {
    Context context(EVP_MAC_CTX_dup(keyed_.get()));
    CMQ_CHECK(context != nullptr);
    for (const auto piece : pieces) add_to(context.get(), piece);
    return context;
}

std::string HmacKey::mac(std::initializer_list<std::string_view> pieces) const {
    return finished_mac(begin(pieces).get());
}

std::string HmacKey::sign(std::initializer_list<std::string_view> pieces) const {
    return base64_encode(mac(pieces));
}

std::string HmacKey::sign(std::initializer_list<std::string_view> head,
                          const QueryToSign& query) const {
    const auto context = begin(head);
    for (const auto piece : query.pieces()) add_to(context.get(), piece);
    return base64_encode(finished_mac(context.get()));
}

std::shared_ptr<const HmacKey> HmacKey::derived(
    std::initializer_list<std::string_view> scope) const {
    CMQ_CHECK(scope.size() > 0);
    thread_local DerivedKey latest;
    if (latest.from == number_ && std::ranges::equal(scope, latest.scope)) return latest.key;
    std::shared_ptr<const HmacKey> key;
    for (const auto part : scope)
        key = std::make_shared<const HmacKey>((key ? *key : *this).mac({part}), Digest::sha256);
    // The scope comes from a request that is not authenticated yet.
    constexpr std::size_t kept_part_bytes_max = 64;
    if (std::ranges::any_of(scope, [](auto part) { return part.size() > kept_part_bytes_max; }))
        return key;
    latest = {number_, std::vector<std::string>(scope.begin(), scope.end()), key};
    return key;
}

QueryToSign::QueryToSign(const Parameters& parameters, AtValues at_values) {
    constexpr std::size_t copied_bytes_max = 4'096;  // a short value is hashed faster with its name
    const auto chosen = sorted(parameters, at_values);
    std::size_t long_bytes = 0;
    for (const auto* parameter : chosen) {
        size_ += parameter->first.size() + parameter->second.size() + 2;
        if (parameter->second.size() > copied_bytes_max) long_bytes += parameter->second.size();
    }
    size_ = std::max<std::size_t>(size_, 1);
    copied_.reserve(size_ - long_bytes);  // It must not move, because pieces point into it.
    std::size_t listed = 0;
    for (const auto* parameter : chosen) {
        const auto& [name, value] = *parameter;
        copied_ += copied_.empty() ? '?' : '&';
        copied_ += name;
        std::replace(copied_.end() - std::ssize(name), copied_.end(), '_', '.');
        copied_ += '=';
        if (value.size() <= copied_bytes_max) {
            copied_ += value;
            continue;
        }
        pieces_.push_back(std::string_view(copied_).substr(listed));
        pieces_.emplace_back(value);
        listed = copied_.size();
    }
    if (chosen.empty()) copied_ = "?";
    pieces_.push_back(std::string_view(copied_).substr(listed));
}

std::string query_to_sign(const Parameters& parameters, AtValues at_values) {
    const QueryToSign query(parameters, at_values);
    std::string text;
    text.reserve(query.size());
    for (const auto piece : query.pieces()) text += piece;
    return text;
}

std::string text_to_sign(std::string_view method, std::string_view host, std::string_view path,
                         const Parameters& parameters) {
    return std::string(method).append(host).append(path).append(query_to_sign(parameters));
}

std::string sign(std::string_view secret_key, Digest digest, std::string_view text) {
    return HmacKey(secret_key, digest).sign({text});
}

std::optional<Tc3Header> parse_tc3(std::string_view authorization) {
    if (!authorization.starts_with(algorithm)) return {};
    const auto credential = part_of(authorization, "Credential=");
    const auto first = credential.find('/');
    const auto second = credential.find('/', std::min(first, credential.size() - 1) + 1);
    const auto third = credential.find('/', std::min(second, credential.size() - 1) + 1);
    if (credential.empty() || third == credential.npos || second == credential.npos) return {};
    if (credential.substr(third + 1) != terminator) return {};
    return Tc3Header{credential.substr(0, first), credential.substr(first + 1, second - first - 1),
                     credential.substr(second + 1, third - second - 1),
                     part_of(authorization, "SignedHeaders="),
                     part_of(authorization, "Signature=")};
}

bool matches(const Tc3Claim& claim, const HmacKey& key) {
    const auto& [header, request] = claim;
    if (!is_day_of(header.date, request.timestamp) ||
        std::ranges::count(header.signed_headers, ';') >= signed_headers_max)
        return false;
    const auto signing = key.derived({header.date, header.service, terminator});
    const auto scope = std::string(header.date).append("/").append(header.service).append("/");
    const auto payload = payload_hash(request);
    const std::array variants{Variant{}, Variant{true, false}, Variant{false, true},
                              Variant{true, true}};
    return std::ranges::any_of(variants, [&](Variant variant) {
        const auto hash = hex_sha256(request_text(header, request, variant, payload));
        const auto mac =
            signing->mac({algorithm, "\n", request.timestamp, "\n", scope, terminator, "\n", hash});
        return equal_in_constant_time(hex_encode(mac), header.signature);
    });
}

}  // namespace cmq::auth
