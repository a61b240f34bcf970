// cluster/shards/removal.h: what the first shard's leader does to remove another shard.
//
//     empty     RetireShard in its own log ──► its report ──► DropShard: its nodes become spares
//     lost      no leader of it reports ────────────────────► DropShard: its nodes are removed
//
// Each request advances the removal by one step, and may be repeated. It is refused with
// removal_waits until the cluster can complete the removal by itself.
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
    Recovery* recovery = nullptr;  // null unless the first shard is recovering after a repair
    broker::RemoveShard wish{};
    engine::Continuation done{};

    void begin() const;

private:
    void retire(NodeId leader) const;
    void give_up() const;
    void give_up_in_recovery() const;
    void unblock_upgrade() const;
    bool has_serving_parent() const;
    engine::Continuation conclusion() const;
};

/// Returns a shard that has stopped serving for good, but that the node registry lists as live.
std::optional<ShardId> retired_shard(const broker::DirectoryCopy& directory, const Reports& reports,
                                     Steady now);

}  // namespace cmq::cluster
