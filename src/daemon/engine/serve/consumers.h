// engine/serve/consumers.h: the clients that have received messages from this leader.
//
// This is soft state: it is neither logged nor replicated. An in-flight message stores only its
// consumer's id (broker::Held::holder), and this table maps that id to the client's details.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <utility>

#include "api/consumers.h"
#include "engine/serve/waiting.h"
#include "engine/serve/workers.h"

namespace cmq::engine {

/// The leader's in-memory table of the clients that have received messages from each queue.
class ConsumerTable {
public:
    /// Whether a request makes its consumer start or stop holding unacknowledged messages.
    enum class Holding { unchanged, begins, ends };

    /// Records a receive and returns the consumer's id, or 0 if the client is gone or unknown.
    broker::ConsumerId note(const Waiter& waiter, Holding holding, Stamp now);
    /// Records a consumer's request other than a receive. Ignores an unknown consumer.
    void note(broker::QueueId queue, broker::ConsumerId id, Holding holding, Stamp now);
    /// Remembers the latest lease that a worker got. A worker without a free slot still runs that
    /// job.
    void note_lease(const Waiter& waiter, broker::Handle handle);
    /// Records a request of the worker whose latest lease is among `handles`. This recognises a
    /// worker that goes on after its leases have ended, as after a purge.
    void note_check(broker::QueueId queue, std::span<const std::uint64_t> handles, Stamp now);

    // Adds each consumer's program name and address to the given status report. Idempotent.
    void name_holders(broker::Activity& activity) const;
    void name_holders(broker::QueueId queue, broker::Peeked& page) const;
    void complete(broker::QueueId queue, broker::ConsumerList& list, const Waiting& waiting,
                  Stamp now) const;
    /// Sets `is_gone` in a complete list. A worker that backs off makes no receive, so it may be
    /// silent for longer.
    void mark_gone(broker::QueueId queue, broker::ConsumerList& list, const WorkerTable& workers,
                   Stamp now, Steady steady_now) const;

private:
    struct Known {
        broker::ConsumerView view{};
        broker::WorkerId worker{};
        broker::Handle latest_lease{};
        bool may_hold = false;  // the consumer may have messages in flight, so it is evicted last
    };
    using ByQueue = std::map<std::pair<broker::QueueId, broker::ConsumerId>, Known>;

    void make_room(broker::QueueId queue);
    void forget_half(ByQueue::iterator from, ByQueue::iterator to);

    ByQueue known_;
};

}  // namespace cmq::engine
