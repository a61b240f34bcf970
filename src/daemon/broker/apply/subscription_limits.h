// broker/apply/subscription_limits.h: limits on the messages that wait for a subscription.
//
// The backlog is limited in number, total size and age. Beyond a limit the oldest messages are
// dropped and counted, unless the setting dead_letter_expired moves them to a dead-letter queue.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Appends a message of size `bytes` to the backlog of `subscription`, after dropping old messages
/// to make room. If `message` carries its own size, that overrides `bytes`.
void append_waiting(Core& core, Subscription& subscription, const Arrival& message,
                    std::size_t bytes);

/// Returns whether a redriven message of `bytes` fits the backlog limits, if `queue` belongs to a
/// subscription. Without this check, the next publish would drop redriven messages.
bool fits_backlog(const Core& core, const Queue& queue, std::uint64_t bytes);

/// Removes the messages of `queue` that are past retention. A subscription counts them as dropped.
void expire_messages(Core& core, Queue& queue, Stamp now);

}  // namespace cmq::broker
