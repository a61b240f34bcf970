// node/empty_node.h: starts an empty node that lists seed nodes (cluster/join/bootstrap.h).
//
// Until it knows whether to create a cluster or to join one, the node has no id and runs no Raft
// group. It locks its data directory, contacts the seeds, and reports itself alive but not ready.
#pragma once

#include <functional>

#include "base/result.h"
#include "node/config/options.h"

namespace cmq::node {

/// Waits until a node without data has joined a cluster or has decided to create one, then returns
/// true. Returns true at once if there are no seed nodes, or the node already has an id or a log.
/// `pause` is called repeatedly to sleep briefly; if it returns false, this function does too.
/// Fails on an I/O error, if the data directory or a port is in use, if the cluster secrets or the
/// certificate are invalid, or if the data directory holds a checkpoint but no log.
Result<bool> find_cluster(const Options& options, const std::function<bool()>& pause);

}  // namespace cmq::node
