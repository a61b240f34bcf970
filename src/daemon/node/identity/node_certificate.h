// node/identity/node_certificate.h: the certificate that this node shows to the others, and the CA
// that issues it.
//
//     founder   the CA is in the operator's files; a certificate is issued at each start
//     joined    CA, certificate and key came with the join (node/identity/joined.h); the
//     certificate is
//               issued again before it ends, by this node itself (D13)
//
// A node never changes its key: the others know the digest, and admit no other.
#pragma once

#include <filesystem>

#include "base/result.h"
#include "net/tls/tls.h"
#include "store/files.h"

namespace cmq::node {

struct Issuing {
    net::PeerName name;                          // this node's
    std::filesystem::path data;                  // its directory
    std::filesystem::path ca_file, ca_key_file;  // the operator's; of a founder only
    /// If set, this CA takes the place of that in the files, and peers may have any in `trusted`.
    net::Identity issuer{};
    std::string trusted{};
};

/// Returns the cluster's CA. errors  invalid: a founder without `ca_file` or `ca_key_file`;
/// corrupt, io.
Result<net::Identity> authority(store::Files& files, const Issuing& issuing);

/// Returns a certificate that is valid at `now`. If the one on disk `needs_renewal`, a new one
/// replaces it, for the same key: so a single rename is enough. If that fails, one that is still
/// valid stays in use, with a warning. A founder without a key gets one.
/// errors  as `authority`; invalid: what is on disk is no certificate, or no key.
Result<net::PeerCredentials> peer_credentials(store::Files& files, const Issuing& issuing,
                                              Stamp now);

}  // namespace cmq::node
