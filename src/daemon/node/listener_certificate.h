// node/listener_certificate.h: the server certificate that a node issues to itself if it has
// `cluster.secrets` and no `tls.certificate`, so that all nodes can have the same configuration.
#pragma once

#include "base/result.h"
#include "node/identity/secrets_file.h"
#include "node/options.h"
#include "store/files.h"

namespace cmq::node {

/// Does nothing unless `options.issues_certificate` is set. Replaces a certificate that is not
/// valid at `now`, lacks a name or is not of the CA in use; Secrets::renew_listener renews a valid
/// one. errors  invalid: a name; io.
Status keep_listener_certificate(store::Files& files, const Options& options,
                                 const HeldSecrets& secrets, Stamp now);

/// Returns whether the server certificate is issued by `options.ca_file`, and names `host`.
bool has_own_certificate(store::Files& files, const Options& options, const std::string& host);

}  // namespace cmq::node
