// cluster/shards/overview.h: builds the status of a sharded cluster from the cluster's registry of
// nodes and shards, and from the status reports of nodes and leaders.
#pragma once

#include "api/cluster.h"
#include "cluster/shards/steward.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

/// Builds the cluster status. A node is down if it sends no reports and its leader cannot reach it.
/// `first`, unless null, is a fresher status of the first shard, and overrides `reports` for it.
broker::ClusterView overview_of(const broker::DirectoryCopy& directory, const Reports& reports,
                                Steady now, const broker::ClusterView* first = nullptr);

/// Builds the cluster status by asking every node in the node registry `directory`, for when the
/// first shard's leader is unavailable. The status has no disk statistics.
void survey_cluster(Surroundings& surroundings, const SharedDirectory& directory,
                    engine::Continuation done);

}  // namespace cmq::cluster
