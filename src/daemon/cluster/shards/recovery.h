// cluster/shards/recovery.h: lets a shard find out which queues and topics it owns, after an
// offline repair or a restore from backup may have erased its record of a split.
//
// The recovering shard's leader polls every node, and resumes service once it has heard from:
//   - the leader of the first shard, which holds the cluster's registry;
//   - for each split that some node knows to have finished, the new shard's leader;
//   - for any other split, most of the new shard's voters, which then refuse to finish that split.
//
// The first shard itself waits for all leaders, and commits the newest registry before it resumes.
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

    /// Asks the remaining nodes which shard owns which queues. `report` describes the local shard.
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
