// cluster/shards/courier.h: delivers the outboxes of the shard that this node leads.
//
//     ReadOutbox here ──► DeliverOutbox at the target's owner ──► ConfirmOutbox here
//
// It takes no leases. The target skips positions that it has, so any step may be repeated.
#pragma once

#include <memory>
#include <optional>

#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Courier {
public:
    explicit Courier(Surroundings& surroundings);
    ~Courier();

    /// Does nothing unless this node leads. `routed`: the version of the directory that routing
    /// has.
    void advance(LogIndex routed);
    std::optional<Steady> next_wake() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
