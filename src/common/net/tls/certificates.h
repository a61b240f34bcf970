// net/tls/certificates.h: a private CA, the certificates that it issues, and the names of nodes in
// them.
//
// ECDSA P-256, version 3, PEM. Each function also fails with `invalid` if OpenSSL refuses a step.
#pragma once

#include <openssl/types.h>

#include <chrono>
#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace cmq::net {

/// The identity of a node, as a URI among the alternative names of its certificate:
///
///     cmq://0123456789abcdef0123456789abcdef/node/65537
///           cluster                               node (and its incarnation)
struct PeerName {
    std::string cluster;     // 32 hex digits, lower case
    std::uint64_t node = 0;  // never 0

    std::string uri() const;
    /// Parses what uri() returns and nothing else. errors  invalid.
    static Result<PeerName> parse(std::string_view uri);

    friend auto operator<=>(const PeerName&, const PeerName&) = default;
};

/// The other end of a connection between nodes. Anyone with the key of the CA can make a
/// certificate for any name, so a node is identified by its own key too.
struct Peer {
    PeerName name;    // from its certificate
    std::string key;  // SHA-256 of its public key, in DER (key_digest)
    friend auto operator<=>(const Peer&, const Peer&) = default;
};

/// The whole validity of an issued certificate, including the week by which it is backdated.
/// Apple's systems refuse a server certificate with a longer one.
inline constexpr std::chrono::days certificate_life{825};

/// A certificate, or a chain, and its key. PEM.
struct Identity {
    std::string certificate;
    std::string key;
};
Result<Identity> make_authority(const std::string& name, Stamp now);
/// Returns a copy of the CA's certificate that is valid for 825 days from `now`. It verifies all
/// that the original does. errors  invalid: not a self-signed certificate and its key.
Result<std::string> extend_authority(const Identity& authority, Stamp now);
/// errors  invalid: not a certificate and its key, or certificates signed by it cannot be verified.
Status check_authority(const Identity& authority);
/// errors  invalid: one is neither a DNS name nor an IP address.
Status check_names(const std::vector<std::string>& names);
/// A server certificate. `names` are DNS names or IP addresses; valid for 825 days. The chain
/// includes the CA.
/// errors  invalid: no name, or not a name; `authority` is not a certificate and its key.
Result<Identity> issue_certificate(const Identity& authority, const std::vector<std::string>& names,
                                   Stamp now);
/// Returns a new chain for the key and the names of the first certificate in `chain`.
/// errors  invalid: as issue_certificate; `chain` is damaged.
Result<std::string> reissue_certificate(const Identity& authority, const std::string& chain,
                                        Stamp now);
/// Whether `issued` is a certificate of `authority` and its key.
bool has_issued(const std::string& authority, const Identity& issued);
/// Whether `chain` names another issuer than `authority`. False for what is merely damaged.
bool is_of_another(const std::string& authority, const std::string& chain);
/// Whether the first certificate in `chain` is for all of `names`.
bool is_for(const std::string& chain, const std::vector<std::string>& names);
/// The DNS names and IP addresses in the first certificate of `chain`; none if it is damaged.
std::vector<std::string> names_in(const std::string& chain);
/// For one node of one cluster, both ends of a connection; 825 days. The chain includes the CA.
/// errors  invalid: not a name; `authority` is not a certificate and its key.
Result<Identity> issue_node_certificate(const Identity& authority, const PeerName& name, Stamp now);

// The same for a key that never leaves its owner:
//
//     joining node: make_key, make_request ──request──► a member: sign_request ──chain──► back
//
// The request proves only that its sender has the key; the member must know who the sender is.
// Subject and extensions of the request are ignored.

Result<std::string> make_key();  // ECDSA P-256
/// errors  invalid: not a key, or one that cannot sign.
Result<std::string> make_request(const std::string& key);
/// SHA-256 of the key in `request`, in DER: 32 bytes. errors  invalid: as sign_request.
Result<std::string> key_digest(const std::string& request);
/// The chain of a node's certificate. errors  invalid: not a request, its signature or its kind of
/// key; not a name; `authority` is not a certificate and its key.
Result<std::string> sign_request(const Identity& authority, const std::string& request,
                                 const PeerName& name, Stamp now);

struct Validity {
    Stamp from, until;
    bool includes(Stamp now) const { return from <= now && now < until; }
};
/// Of the first certificate in `chain`. errors  invalid: not a certificate.
Result<Validity> validity(const std::string& chain);
/// Returns when the first certificate in `chain` expires, or one of its issuers there if that is
/// earlier. errors  invalid: not certificates.
Result<Stamp> chain_expires(const std::string& chain);

/// SHA-256 of the first certificate in `certificate`, in DER: 64 hex digits, as printed by
/// `openssl x509 -fingerprint` except for colons and case. errors  invalid: not a certificate.
Result<std::string> fingerprint(const std::string& certificate);

/// Verifies the chain of a handshake without parsing the system's whole bundle of CAs, which costs
/// several handshakes: the system's hashed directory serves as an index of the bundle. False is no
/// verdict; the caller must then verify the chain against the bundle.
bool leads_to_indexed_ca(X509_STORE_CTX* handshake);

}  // namespace cmq::net
