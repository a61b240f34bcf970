// cluster/join/join.h: how a new node joins a cluster: one request and one answer over HTTPS. Pure.
//
//     new node                                         a node of the cluster
//     key, certificate request, addresses  --POST-->   admit: is the token good?
//                                                      the directory takes the node in: its id
//     verify, write, start  <--certificate, CA, keys-- welcome
//
// The new node trusts only the CA whose fingerprint is in its token; the cluster trusts any
// node that has a valid token. The answer carries all secrets of the cluster, such as the key of
// the CA. So it is sent over HTTPS only, never logged, and stored in files of mode 0600.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "auth/join_token.h"
#include "auth/verify.h"
#include "base/result.h"
#include "broker/reply.h"
#include "broker/shards.h"
#include "net/tls/tls.h"

namespace cmq::cluster {

inline constexpr std::string_view join_path = "/cluster/join";
inline constexpr std::size_t join_request_bytes_max = 16 << 10;
inline constexpr std::size_t join_answer_bytes_max = 16 << 20;

struct JoinRequest {
    std::string token;         // as `cmq cluster token` printed it
    std::string csr;           // PEM (net/tls/tls.h, make_request)
    std::string peer_address;  // host:port of the listener for other nodes
    std::string endpoint;      // URL for clients
    std::string zone;          // may be empty
    broker::NodeId replaces;   // the node whose place it takes; 0: none
    broker::FormatVersion knows = broker::newest_format();  // the newest its program knows
    ShardId copies{};  // the shard of which it makes a backup; 0: none, or there are no shards
    /// Not empty: it brings a backup of shard `copies` of this cluster instead. The id of its token
    /// must be the start of its key's digest, so only a holder of the cluster secrets can make one.
    std::string restores{};
    /// Not empty: the node is admitted only if an HTTP GET of `join_path` at `peer_address` returns
    /// this text. Otherwise the error is `forbidden`, and the token stays unused.
    std::string probe{};
};

struct JoinAnswer {
    broker::NodeId node;
    std::string cluster;      // 32 hex digits
    std::string certificate;  // PEM chain for the request's key
    net::Identity authority;  // certificate and key: any node can issue certificates (D13)
    std::vector<auth::Credential> keys;
    std::vector<broker::NodeEntry> nodes;  // the whole directory, with the new node
    std::string secret;                    // the cluster's, 32 bytes
    /// The texts of the two files of node/identity/secrets_file.h; empty from a release without
    /// root keys.
    std::string root_keys{}, root_keys_in_use{};
    std::optional<broker::DirectoryCopy> directory{};  // for a node that restores a shard
    /// See node/config/shared_settings.h.
    std::map<std::string, std::string> settings{};
};

/// JSON, both ways. Every limit is checked when reading; unknown members are skipped.
/// errors  invalid: not a request (names the member); internal: not an answer.
std::string encode(const JoinRequest& request);
Result<JoinRequest> decode_join_request(std::string_view body);
std::string encode(const JoinAnswer& answer);
Result<JoinAnswer> decode_join_answer(std::string_view body);

/// What all nodes of a cluster share, and a new one gets.
struct ClusterSecrets {
    std::string cluster;
    net::Identity authority;
    std::vector<auth::Credential> keys;
    std::string secret;
    std::vector<std::string> token_secrets{};     // a token is signed with one; none: with `secret`
    std::string root_keys{}, root_keys_in_use{};  // as in JoinAnswer
    std::vector<std::string> other_authorities{};   // fingerprints; a token may name one of them
    std::map<std::string, std::string> settings{};  // as in JoinAnswer
};

/// What `admit` read from a valid request.
struct Admitted {
    auth::JoinToken token;
    std::string key;  // the digest of the node's public key
};
/// Checks the token and the certificate request, as of `now`. Only the directory knows whether the
/// token was used already.
/// errors  unauthenticated: the token (says why); invalid: the certificate request.
Result<Admitted> admit(const ClusterSecrets& household, const JoinRequest& request, Stamp now);

/// Returns the error for a new node that the directory refused. errors  exists, unauthenticated:
/// the token; not_found, invalid, throttled; unknown_outcome: it may have been admitted, and the
/// same request will tell; unavailable: it was not, try again.
Error refusal(broker::Reason reason);

/// Returns the answer to `request` once the directory lists the new node as `node`. `nodes` is the
/// whole directory.
Result<JoinAnswer> welcome(const ClusterSecrets& household, const JoinRequest& request,
                           broker::NodeId node, std::vector<broker::NodeEntry> nodes, Stamp now);

/// Checks that a new node can start from `answer`: its CA has the `fingerprint` that the token
/// names, and issued the certificate for this `key` and this node.
/// errors  unauthenticated: another CA; internal: parts that do not belong together.
Status check(const JoinAnswer& answer, const std::string& key, const std::string& fingerprint);

}  // namespace cmq::cluster
