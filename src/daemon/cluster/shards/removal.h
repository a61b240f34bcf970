// cluster/shards/removal.h: removes a shard. Runs on the first shard's leader.
//
// An empty shard first logs a command to stop serving. It is then dropped, and its nodes become
// unassigned. A lost shard, which has no leader, is dropped together with its nodes.
//
// The client repeats its request as long as the answer is `removal_waits`. Each attempt advances
// the removal by one step, until the cluster can complete the removal by itself.
#pragma once

#include <optional>

#include "cluster/shards/coordinator.h"
#include "cluster/shards/recovery.h"
#include "cluster/shards/steward.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

/// Carries out one request to remove a shard. The object need not outlive the call of `begin`.
struct ShardRemoval {
    Surroundings& around;
    SharedDirectory directory;
    const Coordinator& coordinator;
    Recovery* recovery = nullptr;  // null unless this node's own shard is in disaster recovery
    broker::RemoveShard wish{};
    engine::Continuation done{};

    void begin() const;

private:
    void retire(NodeId leader) const;
    void give_up() const;
    void give_up_in_recovery() const;
    bool has_serving_parent() const;
    engine::Continuation conclusion() const;
};

/// Returns a shard that has stopped serving for good, but that the node registry lists as live.
std::optional<ShardId> retired_shard(const broker::DirectoryCopy& directory, const Reports& reports,
                                     Steady now);

}  // namespace cmq::cluster
