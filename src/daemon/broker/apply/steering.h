// broker/apply/steering.h: enforces a queue's pause, rate limit and limit on messages in flight.
//
// Consumers and pushes both use receives, so one check covers both. If a subscription delivers to a
// queue, a message counts against its rate when the message reaches that queue, in whichever shard.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "broker/apply/apply_outboxes.h"
#include "broker/apply/core.h"

namespace cmq::broker {

/// Returns how many more messages may be in flight.
inline std::int64_t free_slots(const Queue& queue) {
    const auto most = queue.attributes.max_in_flight;
    if (most == 0) return endless_permits;
    return most - std::min(most, static_cast<std::int64_t>(queue.tally.leased));
}

/// Returns how many messages the pause, rate and in-flight limit let `queue` deliver at `now`.
inline std::int64_t allowance(const Queue& queue, Stamp now) {
    return std::min(free_slots(queue), queue.throttle.permits(queue.attributes, now));
}

/// Returns whether a subscription's limits let it forward one more message. `waiting` is its
/// backlog, and `way` is the destination queue (null if it does not exist). If `way` is a relay
/// queue to another shard, the messages in `way` also count against the rate limit.
inline bool may_forward(const Queue& waiting, const Queue* way, Stamp now) {
    const auto allowed = allowance(waiting, now);
    if (allowed == endless_permits) return true;
    return std::cmp_greater(allowed, way != nullptr && is_outbox(*way) ? way->tally.undeleted : 0);
}

/// Returns the time of a subscription's next attempt to forward messages. `waiting` is its backlog.
inline Stamp next_forward(const Queue& waiting, Stamp now) {
    return allowance(waiting, now) == 0 ? waiting.throttle.opens : now + move_pause;
}

/// Takes `count` permits from the queue's rate limiter, and wakes whatever waits for the queue.
inline void update_throttle(Core& core, Queue& queue, std::int64_t count = 0) {
    core.store.flush.touch(queue);
    queue.throttle.take(count, queue.attributes, core.clock);
    if (count_under_way(core, queue) > 0) core.shards.outboxes.note_change();
    core.wake(queue);
    core.reschedule(queue);
}

inline void take_permits(Core& core, Queue& queue, std::int64_t count) {
    if (queue.attributes.rate > 0 && count > 0) update_throttle(core, queue, count);
}

/// Applies the rate limit, burst and pause in `changes`. Call it before other code overwrites the
/// attributes of `queue`, because the token bucket must first be refilled at the old rate.
void steer(Core& core, Queue& queue, const auto& changes) {
    if (!changes.rate && !changes.burst && !changes.pause) return;
    update_throttle(core, queue);
    queue.attributes.rate = changes.rate.value_or(queue.attributes.rate);
    queue.attributes.burst = changes.burst.value_or(queue.attributes.burst);
    if (const auto pause_for = changes.pause)
        queue.throttle.paused_until =
            *pause_for == forever ? never : core.clock + std::chrono::seconds(*pause_for);
    update_throttle(core, queue);
}

/// Returns the attributes of `queue` as clients see them, with the time that is left of its pause.
inline Attributes attributes_at(const Queue& queue, Stamp now) {
    auto attributes = queue.attributes;
    attributes.pause = queue.throttle.pause_left(now);
    return attributes;
}

}  // namespace cmq::broker
