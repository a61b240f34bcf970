// node/empty_node.h: the start of a node that has seeds and no data (cluster/join/bootstrap.h).
//
// Until it knows whether to create a cluster or to join one, the node has no identity and no
// engine. It locks its data directory, contacts the seeds, and reports itself alive but not ready.
#pragma once

#include <functional>

#include "base/result.h"
#include "node/options.h"

namespace cmq::node {

/// Waits until an empty node has joined a cluster or is to create one, then returns true:
/// Node::open can follow. Returns true at once if there are no seeds or the node has data. `pause`
/// is called repeatedly to sleep briefly; if it returns false, this function does too.
/// errors  busy: the data directory or a port is taken; invalid: the secrets or the certificate;
///         exists: an earlier node has left its state there; io.
Result<bool> find_cluster(const Options& options, const std::function<bool()>& pause);

}  // namespace cmq::node
