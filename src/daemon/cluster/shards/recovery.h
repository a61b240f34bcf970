// cluster/shards/recovery.h: a repaired shard finds out what it still owns.
//
// It asks every node for a Census, and commits EndRecovery once these have answered:
//
//     the first shard's leader     which knows all children; the first shard needs every leader
//     each child's leader          if anybody knows that its split finished; its founders then fork
//     a majority of its founders   if nobody does; they can then never fork
//
// The first shard adopts the newest directory before that.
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

    /// `report`: of this node's shard, which it leads.
    void advance(const broker::DirectoryCopy& directory, const broker::ShardReport& report);
    std::optional<Steady> next_wake() const;
    std::vector<NodeId> awaited() const;  // for people

    /// Whether it waits for `shard`, which has had time to answer.
    bool misses(ShardId shard) const;
    /// The first shard waits for it no longer, and drops it as lost once it has recovered.
    void give_up(ShardId shard);

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
