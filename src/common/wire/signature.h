// wire/signature.h: the two request signatures of the CMQ API, for both ends. Pure.
//
// Legacy, of API 2.0 (CMQ wire contract, section "Legacy signature"):
//
//     text      = METHOD + host + path + "?" + k1=v1&k2=v2&...     sorted by raw name, '_' -> '.'
//     signature = base64(HMAC(secret key, text))
//
// TC3, of API 3.0 (section "TC3-HMAC-SHA256"):
//
//     request   = METHOD \n / \n query \n headers \n names of headers \n hex(sha256(payload))
//     text      = TC3-HMAC-SHA256 \n timestamp \n DATE/SERVICE/tc3_request \n hex(sha256(request))
//     key       = hmac(hmac(hmac("TC3" + secret key, DATE), SERVICE), "tc3_request")
//     signature = hex(hmac(key, text))
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/result.h"
#include "base/small_vector.h"

namespace cmq::auth {

enum class Digest { sha1, sha256 };

/// Takes as long for a wrong secret of the right length as for the right one.
bool equal_in_constant_time(std::string_view a, std::string_view b);

class QueryToSign;

/// HMAC (RFC 2104) with one key, which is hashed once: doing so for every request would double the
/// cost of a check (D16). Keeps only the hashed key. Any thread.
class HmacKey {
public:
    HmacKey(std::string_view secret_key, Digest digest);
    HmacKey(const HmacKey&) = default;
    HmacKey& operator=(const HmacKey&) = default;
    ~HmacKey();  // wipes the hashed key

    /// Fails if OpenSSL's provider refuses the key or the digest. Such a key must not sign or
    /// authenticate a request. Built-in code still computes its HMACs, which also identify secrets.
    const Status& accepted() const { return accepted_; }

    /// The HMAC of the concatenated `pieces`: raw bytes, or base64.
    HashValue mac(std::initializer_list<std::string_view> pieces) const;
    HashValue mac(std::initializer_list<std::string_view> head, const QueryToSign& query) const;
    std::string sign(std::initializer_list<std::string_view> pieces) const;
    std::string sign(std::initializer_list<std::string_view> head, const QueryToSign& query) const;

    /// Returns the signing key of TC3 and of Signature Version 4: the HMAC of each part of `scope`
    /// is the key, with SHA-256, for the next. Each thread remembers its latest one.
    std::shared_ptr<const HmacKey> derived(std::initializer_list<std::string_view> scope) const;

private:
    HashValue mac_of(std::initializer_list<std::string_view> head,
                     std::span<const std::string_view> rest) const;

    Status accepted_;
    std::shared_ptr<const EVP_MAC_CTX> provided_;  // replaces the hashers if has_custom_provider()
    Hasher inner_, outer_;  // each has hashed its padded key, and is only ever copied
    std::uint64_t number_;  // unique in the process, unlike the address
};

/// Returns HmacKey::accepted for SHA-256. Costs nothing unless has_custom_provider().
Status check_signing_key(std::string_view secret_key);

using Parameters = std::vector<std::pair<std::string, std::string>>;  // decoded; names untrimmed

/// Values that begin with '@': the Python, PHP and Node SDKs leave them out of what they sign.
enum class AtValues { kept, left_out };

/// "?k1=v1&k2=v2&...": the part of the text that follows the path. A parameter named "Signature" is
/// left out. Points into the long values of the parameters, so that bodies are not copied.
class QueryToSign {
public:
    explicit QueryToSign(const Parameters& parameters, AtValues at_values = AtValues::kept);
    QueryToSign(const QueryToSign&) = delete;
    QueryToSign& operator=(const QueryToSign&) = delete;

    const auto& pieces() const { return pieces_; }
    std::size_t size() const { return size_; }

private:
    SmallVector<char, 512> copied_;  // all but the long values
    SmallVector<std::string_view, 4> pieces_;
    std::size_t size_ = 0;
};

/// Returns a QueryToSign in one piece.
std::string query_to_sign(const Parameters& parameters, AtValues at_values = AtValues::kept);

/// `parameters` may be in any order.
std::string text_to_sign(std::string_view method, std::string_view host, std::string_view path,
                         const Parameters& parameters);

/// Returns padded base64.
std::string sign(std::string_view secret_key, Digest digest, std::string_view text);

struct Tc3Request {
    std::string_view method;
    std::string_view query;      // raw; not signed for POST
    std::string_view payload;    // raw; empty for GET
    std::string_view timestamp;  // s, as in the header
    std::function<std::string_view(std::string_view name)> header;
};

struct Tc3Header {
    std::string_view secret_id, date, service, signed_headers, signature;
};
/// Parses the Authorization header. Returns nothing if it is not a TC3 signature.
std::optional<Tc3Header> parse_tc3(std::string_view authorization);

struct Tc3Claim {
    Tc3Header header;
    Tc3Request request;
};
/// `key` is that of "TC3" + secret key.
bool matches(const Tc3Claim& claim, const HmacKey& key);

enum class Denial {
    failed,  // wrong signature or token
    stale,   // timestamp outside the window
    unknown_id,
    malformed_id,    // unknown, and not of the form AKID...
    disabled,        // or expired
    refused_secret,  // by OpenSSL's provider
};

}  // namespace cmq::auth
