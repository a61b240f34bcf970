// cli/cluster/cluster_view.h: turns a client's description of a cluster into the input of the
// diagnosis rules (diagnosis/diagnosis.h).
#pragma once

#include "api/cluster.h"
#include "client/messages.h"

namespace cmq::cmd {

broker::NodeView node_view(const client::ClusterNode& node);
broker::ClusterView cluster_view(const client::ClusterDetails& cluster);

}  // namespace cmq::cmd
