// cluster/shards/courier.h: the outbox relay, with which a leader sends messages to other shards.
//
//     ReadOutbox here ──► DeliverOutbox at the target's owner ──► ConfirmOutbox here
//
// The relay takes no leases. The target skips messages that it has, so any step may be repeated.
#pragma once

#include <memory>
#include <optional>

#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Courier {
public:
    explicit Courier(Surroundings& surroundings);
    ~Courier();

    /// Delivers waiting outbox messages if this node leads its shard. `routed` is the version of
    /// the cluster directory that the router has.
    void advance(LogIndex routed);
    std::optional<Steady> next_wake() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
