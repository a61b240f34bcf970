#include "wire/signature.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <tuple>

#include "base/hash.h"
#include "base/openssl_error.h"
#include "base/result.h"
#include "base/text.h"

namespace cmq::auth {
namespace {

/// Returns a hasher that has read the key, padded to one block and combined with `pad`.
Hasher keyed_hasher(std::string_view key, Digest digest, char pad) {
    Hasher hasher(digest == Digest::sha1 ? Hasher::Kind::sha1 : Hasher::Kind::sha256);
    std::array<char, 64> block{};  // both digests have this block size
    if (key.size() > block.size()) return keyed_hasher(hasher.add(key).finish(), digest, pad);
    std::ranges::copy(key, block.begin());
    for (auto& byte : block) byte = static_cast<char>(byte ^ pad);
    hasher.add({block.data(), block.size()});
    OPENSSL_cleanse(block.data(), block.size());
    return hasher;
}

using MacContext = std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)>;

const unsigned char* unsigned_bytes(std::string_view text) {
    // To OpenSSL a null key means "keep the previous key", even if the size is 0.
    return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}

Result<MacContext> provided_key(std::string_view key, Digest digest) {
    EVP_MAC* const hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    if (!hmac) return openssl_refuses("HMAC");
    MacContext keyed(EVP_MAC_CTX_new(hmac), EVP_MAC_CTX_free);
    EVP_MAC_free(hmac);  // the context keeps a reference
    std::string name = digest == Digest::sha1 ? "SHA1" : "SHA256";
    const std::array parameters{
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name.data(), name.size()),
        OSSL_PARAM_construct_end()};
    // Each HMAC needs a copy of the context, which a provider need not support.
    if (!keyed ||
        EVP_MAC_init(keyed.get(), unsigned_bytes(key), key.size(), parameters.data()) != 1 ||
        !MacContext(EVP_MAC_CTX_dup(keyed.get()), EVP_MAC_CTX_free))
        return openssl_refuses("the secret for HMAC-" + name);
    return keyed;
}

HashValue provided_mac(const EVP_MAC_CTX* keyed, std::span<const std::string_view> head,
                       std::span<const std::string_view> rest) {
    const MacContext context(EVP_MAC_CTX_dup(keyed), EVP_MAC_CTX_free);
    CMQ_CHECK(context != nullptr);
    for (const auto pieces : {head, rest})
        for (const auto piece : pieces)
            CMQ_CHECK(EVP_MAC_update(context.get(), unsigned_bytes(piece), piece.size()) == 1);
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    std::size_t size = 0;
    CMQ_CHECK(EVP_MAC_final(context.get(), digest.data(), &size, digest.size()) == 1);
    return {digest.data(), size};
}

std::atomic<std::uint64_t> hmac_keys_made = 0;

struct DerivedKey {
    std::uint64_t from = 0;  // the number of an HmacKey; they begin at 1
    std::vector<std::string> scope;
    std::shared_ptr<const HmacKey> key;
};

using Sorted = SmallVector<const Parameters::value_type*, 32>;

Sorted sorted(const Parameters& parameters, AtValues at_values) {
    Sorted chosen;
    for (const auto& parameter : parameters) {
        if (trimmed(parameter.first) == "Signature") continue;
        if (at_values == AtValues::left_out && parameter.second.starts_with('@')) continue;
        chosen.push_back(&parameter);
    }
    // Those of one name stay in their order.
    std::sort(chosen.data(), chosen.data() + chosen.size(), [](const auto* a, const auto* b) {
        const unsigned char initial_a = a->first[0], initial_b = b->first[0];  // 0 if it is empty
        if (initial_a != initial_b) return initial_a < initial_b;
        return std::tie(a->first, a) < std::tie(b->first, b);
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

HmacKey::HmacKey(std::string_view secret_key, Digest digest)
    : inner_(keyed_hasher(secret_key, digest, 0x36)),
      outer_(keyed_hasher(secret_key, digest, 0x5c)),
      number_(++hmac_keys_made) {
    if (!has_custom_provider()) return;
    if (auto keyed = provided_key(secret_key, digest)) {
        provided_ = *std::move(keyed);
        inner_ = outer_ = keyed_hasher("", digest, 0);  // Only the provider keeps the key.
    } else {
        accepted_ = tl::unexpected(std::move(keyed).error());
    }
}

Status check_signing_key(std::string_view secret_key) {
    if (has_custom_provider()) CMQ_TRY(provided_key(secret_key, Digest::sha256));
    return {};
}

HmacKey::~HmacKey() {
    for (auto* hasher : {&inner_, &outer_}) OPENSSL_cleanse(hasher, sizeof(Hasher));
}

HashValue HmacKey::mac_of(std::initializer_list<std::string_view> head,
                          std::span<const std::string_view> rest) const {
    if (provided_) return provided_mac(provided_.get(), head, rest);
    auto inner = inner_;
    for (const auto piece : head) inner.add(piece);
    for (const auto piece : rest) inner.add(piece);
    return Hasher(outer_).add(inner.finish()).finish();
}

HashValue HmacKey::mac(std::initializer_list<std::string_view> pieces) const {
    return mac_of(pieces, {});
}

HashValue HmacKey::mac(std::initializer_list<std::string_view> head,
                       const QueryToSign& query) const {
    return mac_of(head, {query.pieces().data(), query.pieces().size()});
}

std::string HmacKey::sign(std::initializer_list<std::string_view> pieces) const {
    return base64_encode(mac(pieces));
}

std::string HmacKey::sign(std::initializer_list<std::string_view> head,
                          const QueryToSign& query) const {
    return base64_encode(mac(head, query));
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
    constexpr std::size_t copied_bytes_max = 128;  // a short value is hashed faster with its name
    const auto chosen = sorted(parameters, at_values);
    std::size_t long_bytes = 0;
    for (const auto* parameter : chosen) {
        size_ += parameter->first.size() + parameter->second.size() + 2;
        if (parameter->second.size() > copied_bytes_max) long_bytes += parameter->second.size();
    }
    size_ = std::max<std::size_t>(size_, 1);
    copied_.resize(size_ - long_bytes, default_init);
    char* out = copied_.data();
    char* listed = out;
    for (const auto* parameter : chosen) {
        const auto& [name, value] = *parameter;
        *out++ = '&';
        out = std::copy_n(name.data(), name.size(), out);
        if (name.find('_') != name.npos) std::replace(out - name.size(), out, '_', '.');
        *out++ = '=';
        if (value.size() <= copied_bytes_max) {
            out = std::copy_n(value.data(), value.size(), out);
            continue;
        }
        pieces_.emplace_back(std::exchange(listed, out), out);
        pieces_.emplace_back(value);
    }
    copied_.front() = '?';
    pieces_.emplace_back(listed, copied_.data() + copied_.size());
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
        return equal_in_constant_time(mac.hex(), header.signature);
    });
}

}  // namespace cmq::auth
