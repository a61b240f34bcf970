// broker/apply/apply_outboxes.h: delivers messages to a queue in another shard, through a hidden
// queue, the outbox. A link is a subscription, schedule or dead-letter setting with a target.
//
//     source ──way_to──► outbox ──ReadOutbox──► DeliverOutbox ──► target
//                           ▲──────── ConfirmOutbox ◄──────────────┘
//
// A message's position is its id in the outbox. Positions rise, even across a split or a repair.
// The target stores the last position that it accepted, so every step may be repeated. A message
// that the target rejects is dropped only if a link within one shard would drop it, too.
//
// Since format 16, an outbox stops when its target is full, missing or unreachable. The target is
// then only probed, until a ConfirmOutbox restarts the outbox. So a drain or a changed link can
// send the messages of a stopped outbox elsewhere without duplicating them. The exception is an
// unreachable target, which may have accepted the messages already.
//
// Legacy messages are those stored under format 15, and keep its rules: they wait for room without
// a time limit, and do not follow a changed link. Format 16 does not distinguish them from others.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"
#include "broker/shards/outboxes.h"

namespace cmq::broker {

/// Returns whether this shard has the queue, or the name is valid and not served by this shard. A
/// link may point to such a name, because the router has checked it with the owning shard.
bool may_exist(Core& core, Namespace space, std::string_view name);

/// Returns the queue into which `source` puts messages for `target`: the target itself, or an
/// outbox, which is made on demand. Returns null if the target is known not to exist.
/// target_space  of Kind::queue, or of Kind::subscription for a dead letter that returns there.
Queue* way_to(Core& core, const Queue& source, Namespace target_space, std::string_view target);
Queue* way_to(Core& core, const ScheduleView& schedule);
/// Returns the queue into which a drain or redrive puts messages for `target`: the target, or an
/// outbox that gets the target's limits from `targets`. Returns null if the target is missing.
Queue* way_of_move(Core& core, const Queue& source, Namespace target_space, std::string_view target,
                   const TargetCapacities& targets);
/// Ends a move between shards: returns to `source` the messages that full targets have refused.
Moved conclude_move(Core& core, Queue& source, const TargetCapacities& targets);

inline bool is_outbox(const Queue& queue) { return queue.role == QueueRole::outbox; }
/// Returns the name of `queue`, or the name of its target if `queue` is an outbox.
std::string_view destination_of(const Queue& queue);
/// Returns a readable reason why an outbox has stopped delivering; empty if it has not stopped.
std::string_view obstacle_of(const Queue& outbox);
/// Returns the seconds after which an outbox that stays stopped drops its messages.
std::int64_t retention_of_outbox(Core& core, Queue& outbox);

/// Returns the outboxes whose messages count as those of `source`, oldest first.
std::vector<Queue*> outboxes_of(Core& core, const Queue& source);
/// Whether a message of `outbox` with this origin is on its way to a dead-letter queue.
bool is_dead_letter_in(const Queue& outbox, const Origin* origin);
/// Counts a dead letter of `subscription` that enters `to`; if that is an outbox, only on arrival.
void count_dead_letter(Core& core, Subscription& subscription, const Queue& to);
std::uint64_t count_under_way(Core& core, const Queue& source);  // messages in outboxes
void purge_under_way(Core& core, const Queue& source);
/// Removes the outbox messages of a deleted source named `source`. Returns whether there were any.
bool purge_orphans(Core& core, Namespace space, std::string_view source);
/// Removes the outbox messages of `source` that wait for a missing target, and in format 16 also
/// those that wait for a full target. Call it before `source` is deleted.
void end_refused(Core& core, const Queue& source, Ending ending);
/// Redirects the outbox messages of `source` to its current link targets. Call it after a change.
void follow_links(Core& core, const Queue& source);
/// Marks existing outbox messages as subject to format 15's rules, when the format jumps past 16.
void mark_legacy_messages(Core& core);
/// Stops the outboxes whose target was in the `removed` shard. Their messages wait until the target
/// exists again, even if their link would otherwise drop messages for a missing target.
void hold_outboxes_to(Core& core, ShardId removed);

Outcome on(Core& core, const Context& context, const DeliverOutbox& command);
Outcome on(Core& core, const Context& context, const ConfirmOutbox& command);
Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now);

// Defined in apply_sends.cpp:

/// Appends a message that was published or scheduled, with the delay of `queue`.
void put_with_delay(Core& core, Queue& queue, const Arrival& arrival);

}  // namespace cmq::broker
