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
    /// of the shard map used for routing. Until this shard has committed that version, "queue not
    /// found" only causes a retry: the queue may have moved because its shard was removed.
    void advance(LogIndex routed);
    std::optional<Steady> next_wake() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::cluster
