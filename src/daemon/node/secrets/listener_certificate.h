// node/secrets/listener_certificate.h: the server certificate that a node issues to itself if it
// has `cluster.secrets` and no `tls.certificate`, so that all nodes can have the same
// configuration.
#pragma once

#include "base/result.h"
#include "node/config/options.h"
#include "node/identity/secrets_file.h"
#include "store/files.h"

namespace cmq::node {

/// Issues this node's server certificate, if `options.issues_certificate` is set and the current
/// one is missing, invalid at `now`, lacks a host name or is from another CA. Renewal is left to
/// Secrets::renew_listener. Fails with `invalid` for a malformed host name, or on an I/O error.
Status keep_listener_certificate(store::Files& files, const Options& options,
                                 const HeldSecrets& secrets, Stamp now);

/// Returns whether the server certificate is issued by `options.ca_file`, and names `host`.
bool has_own_certificate(store::Files& files, const Options& options, const std::string& host);

}  // namespace cmq::node
