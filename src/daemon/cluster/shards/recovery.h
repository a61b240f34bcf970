// cluster/shards/recovery.h: lets a repaired shard find out which queues and topics it owns.
//
// Its leader polls every node (Census), and commits EndRecovery once it has heard from:
//
//     the first shard's leader     which knows all child shards; the first shard needs every leader
//     each child's leader          if any node knows that its split finished; the child then starts
//     most of a child's voters     if no node knows that; the child can then never start
//
// If the repaired shard is the first shard, it first commits the newest node registry it finds.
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

    /// Continues a repaired shard's recovery. `report` describes that shard, which this node leads.
    void advance(const broker::DirectoryCopy& directory, const broker::ShardReport& report);
    std::optional<Steady> next_wake() const;
    std::vector<NodeId> awaited() const;  // the nodes yet to answer, for status output

    /// Returns whether the recovery still waits for `shard`, although it has had time to answer.
    bool misses(ShardId shard) const;
    /// Stops waiting for `shard` to answer. After recovering, the first shard removes it as lost.
    void give_up(ShardId shard);

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
