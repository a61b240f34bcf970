// node/empty_node.h: the start of a node that has seeds and no data (cluster/join/bootstrap.h).
//
// Until it knows whether to found a cluster or to join one, the node has no identity and no engine.
// It holds its data directory, greets the seeds, and answers health checks: alive, but not ready.
#pragma once

#include <functional>

#include "base/result.h"
#include "node/options.h"

namespace cmq::node {

/// Returns true once Node::open can follow: at once if there are no seeds or the node has data,
/// otherwise when it has joined a cluster or is to found one. `pause` is called again and again,
/// and waits for a moment; if it returns false, so does this.
/// errors  busy: the data directory or a port is taken; invalid: the secrets or the certificate;
///         exists: an earlier node has left its state there; io.
Result<bool> find_cluster(const Options& options, const std::function<bool()>& pause);

}  // namespace cmq::node
