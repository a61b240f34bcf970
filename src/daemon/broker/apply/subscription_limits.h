// broker/apply/subscription_limits.h: limits on the messages that wait for a subscription.
//
// The backlog is limited in number, total size and age. Beyond a limit the oldest messages are
// dropped and counted, unless the setting dead_letter_expired moves them to a dead-letter queue.
// In place of a limit that nobody named (no_backlog_limit), it has a capacity, at which a publish
// is refused. A temporary subscription must not stop publishers, so its capacity acts as a limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Appends `message` to the backlog of `subscription`, after dropping old messages to make room.
/// `bytes` is the message's size; it is used only if `message.sizes` is empty.
void append_waiting(Core& core, Subscription& subscription, const Arrival& message,
                    std::size_t bytes);

/// Returns a refusal if `messages` more, of `bytes` together, would exceed a capacity of the
/// backlog.
std::optional<Refusal> check_capacity(Core& core, const Subscription& subscription,
                                      std::uint64_t messages, std::uint64_t bytes);

/// Returns false if `queue` is a subscription's backlog and `bytes` more would exceed its size
/// limit or capacity. A redrive checks this, because the next publish trims an oversized backlog.
bool fits_backlog(const Core& core, const Queue& queue, std::uint64_t bytes);

/// Refuses to restore what was deleted in second `since` or later, from sequence `from` on, if that
/// would take the backlog `queue` beyond a named limit. The next publish would drop the oldest.
/// errors  would_drop.
tl::expected<void, Refusal> check_room_to_restore(Core& core, Queue& queue, Second since,
                                                  std::uint64_t from);

/// Removes expired messages. If `queue` is a subscription's backlog, counts them as dropped.
void expire_messages(Core& core, Queue& queue, Stamp now);

}  // namespace cmq::broker
