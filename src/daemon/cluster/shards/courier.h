// cluster/shards/courier.h: the outbox relay, with which a leader sends messages to other shards.
//
//     ReadOutbox here ──► DeliverOutbox at the target's owner ──► ConfirmOutbox here
//
// The target skips messages that it already has, so any request may be repeated without locking.
#pragma once

#include <memory>
#include <optional>

#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Courier {
public:
    explicit Courier(Surroundings& surroundings);
    ~Courier();

    /// Sends the messages that wait for other shards, if this node is its shard's leader. `routed`
    /// is the version of the cluster's node registry that this node's request router uses.
    void advance(LogIndex routed);
    std::optional<Steady> next_wake() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
