// cluster/shards/recovery.h: a repaired shard finds out what it still owns.
//
// It asks the leader of every other shard, and the founders of its planned children, for a Census.
// Once all have answered it commits EndRecovery; the first shard adopts the newest directory first.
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

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
