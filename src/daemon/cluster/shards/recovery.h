// cluster/shards/recovery.h: lets a shard find out which queues and topics it owns, after an
// offline repair or a restore from backup may have erased its record of a split.
//
// Its leader polls every node, and resumes service once it has heard from:
//   - the leader of shard 1, which holds the registry of all shards;
//   - the leader of each shard split off from it, if any node knows that the split finished;
//   - otherwise most of that new shard's voters, which can then never start it.
//
// Shard 1 itself waits for every shard's leader, and first commits the newest registry it finds.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Recovery {
public:
    explicit Recovery(Surroundings& surroundings);
    ~Recovery();

    /// Polls the nodes that have yet to answer. `report` describes the shard that this node leads.
    void advance(const broker::DirectoryCopy& directory, const broker::ShardReport& report);
    std::optional<Steady> next_wake() const;
    std::vector<NodeId> awaited() const;  // the nodes yet to answer, for status output

    /// Returns whether an answer from `shard` is still needed, and is overdue.
    bool misses(ShardId shard) const;
    /// Stops waiting for `shard` to answer, and removes it from the cluster when recovery ends.
    void give_up(ShardId shard);

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
