// cluster/shards/courier.h: the outbox relay, with which a leader sends messages to other shards.
//
// The leader reads a batch from a local outbox, delivers it to the shard that owns the target
// queue, and then deletes it locally. That shard skips duplicates, so any step may be repeated.
#pragma once

#include <memory>
#include <optional>

#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Courier {
public:
    explicit Courier(Surroundings& surroundings);
    ~Courier();

    /// On a shard's leader, sends the messages that wait for other shards. `routed` is the version
    /// of the shard map by which they are routed. While the leader's own shard has an older map, a
    /// "queue not found" answer is not acted on, because the queue's shard may have been removed.
    void advance(LogIndex routed);
    std::optional<Steady> next_wake() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
