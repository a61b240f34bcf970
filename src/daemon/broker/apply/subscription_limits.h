// broker/apply/subscription_limits.h: limits on the messages that wait for a subscription.
//
// Their number, total size and age are limited. Beyond a limit the oldest messages are dropped, and
// counted; but see dead_letter_expired. The size of each waiting message is in its block, and their
// sum in its chunk.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Appends a message of `bytes` to those that wait for `subscription`, after making room for it.
/// The size in `message`, if it has one, replaces `bytes`.
void append_waiting(Core& core, Subscription& subscription, const Arrival& message,
                    std::size_t bytes);

/// Returns whether a redriven message of `bytes` fits into `queue`, if that is a subscription's.
/// Otherwise the next publish would drop what the redrive has brought.
bool fits_backlog(const Core& core, const Queue& queue, std::uint64_t bytes);

/// Calls advance_floors, and counts the expired messages as dropped if `queue` is a subscription's.
void expire_messages(Core& core, Queue& queue, Stamp now);

}  // namespace cmq::broker
