// cluster/shards/overview.h: the status of a cluster with shards, put together from the directory
// and from what nodes and leaders report.
#pragma once

#include "api/cluster.h"
#include "cluster/shards/steward.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

/// Lists every node and shard. A node that neither reports nor is heard by its leader is down.
/// first  the first shard as its leader sees it now, which replaces its report; null: there is none
broker::ClusterView overview_of(const broker::DirectoryCopy& directory, const Reports& reports,
                                Steady now, const broker::ClusterView* first = nullptr);

/// Answers with a ClusterView without the first shard's leader, by asking every node in
/// `directory`. It says nothing about disks.
void survey_cluster(Surroundings& surroundings, const SharedDirectory& directory,
                    engine::Continuation done);

}  // namespace cmq::cluster
