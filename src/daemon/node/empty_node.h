// node/empty_node.h: the start of a node that has seeds and no data (cluster/join/bootstrap.h).
//
// Until it knows whether to create a cluster or to join one, the node has no identity and no
// engine. It locks its data directory, contacts the seeds, and reports itself alive but not ready.
#pragma once

#include <functional>

#include "base/result.h"
#include "node/options.h"

namespace cmq::node {

/// Waits until a node without data has joined a cluster or has decided to create one, then returns
/// true. Returns true at once if there are no seed nodes or the node has data. `pause` is called
/// repeatedly to sleep briefly; if it returns false, this function does too.
/// Fails on an I/O error, if the data directory or a port is in use, if the cluster secrets or the
/// certificate are invalid, or if the data directory holds an earlier node's state.
Result<bool> find_cluster(const Options& options, const std::function<bool()>& pause);

}  // namespace cmq::node
