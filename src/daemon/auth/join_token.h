// auth/join_token.h: the one-time token with which a new node joins a cluster. Pure.
//
//     "cmq-join-" base64url( version | id | expires | fingerprint | HMAC-SHA256 of all before )
//                            u8        16   i64 ms    32            32
//
// The cluster's secret is needed to make a token and to check one. The joining node does not have
// it yet: it only reads the fingerprint, with which it recognises the right CA. That each token is
// used only once is enforced elsewhere (broker/catalog/directory.h).
#pragma once

#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"

namespace cmq::auth {

inline constexpr std::string_view join_token_prefix = "cmq-join-";
inline constexpr std::size_t join_token_id_bytes = 16;
inline constexpr std::size_t join_token_text_max = 200;

struct JoinToken {
    std::string id;  // 16 random bytes
    Stamp expires;
    std::string fingerprint;  // SHA-256 of the CA's certificate: 64 hex digits (net/tls/tls.h)
};

/// `secret`  the cluster's, from broker::Found.
std::string make_token(std::string_view secret, const JoinToken& token);

/// Parses `text` without checking it; see check_token.
/// errors  invalid: not a token, or of a version that is not known here.
Result<JoinToken> read_token(std::string_view text);

/// errors  as read_token; unauthenticated: not of this cluster, altered, or expired at `now`.
Result<JoinToken> check_token(std::string_view secret, std::string_view text, Stamp now);

}  // namespace cmq::auth
