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
// Since format version 16, an outbox stops when its target is full, missing or unreachable. The
// target is then only probed, until a ConfirmOutbox restarts the outbox. So a drain or a changed
// link can send the messages of a stopped outbox elsewhere without duplicating them. The exception
// is an unreachable target, which may have accepted the messages already.
//
// Legacy messages are those stored under format version 15, and keep its rules: they wait for room
// without a time limit, and do not follow a changed link. Version 16 treats them like all others.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"
#include "broker/shards/outboxes.h"

namespace cmq::broker {

/// Returns whether this shard has the queue `name`, or the name is valid and not served here. Such
/// a name may be a delivery target, because the router has checked it with the owning shard.
bool may_exist(Core& core, Namespace space, std::string_view name);

/// Returns the queue into which `source` puts messages for `target`: the target itself, or an
/// outbox (a relay queue to another shard), made on demand. Null: the target is known not to exist.
/// target_space  of Kind::queue, or of Kind::subscription for a dead letter that returns there.
Queue* way_to(Core& core, const Queue& source, Namespace target_space, std::string_view target);
Queue* way_to(Core& core, const ScheduleView& schedule);
/// Returns the queue into which a drain or redrive puts messages: `target`, or an outbox that
/// relays them to its shard and takes its limits from `targets`. Null: the target is missing.
Queue* way_of_move(Core& core, const Queue& source, Namespace target_space, std::string_view target,
                   const TargetCapacities& targets);
/// Ends a move between shards: returns to `source` the messages that full targets have refused.
Moved conclude_move(Core& core, Queue& source, const TargetCapacities& targets);

inline bool is_outbox(const Queue& queue) { return queue.role == QueueRole::outbox; }
/// Returns the name of `queue`, or of its target if `queue` relays messages to another shard.
std::string_view destination_of(const Queue& queue);
/// Returns why `outbox` has stopped relaying messages to another shard; empty if it has not.
std::string_view obstacle_of(const Queue& outbox);
/// Returns the seconds after which `outbox` drops messages that it cannot relay to another shard.
std::int64_t retention_of_outbox(Core& core, Queue& outbox);

/// Returns the queues (outboxes) that relay messages of `source` to other shards, oldest first.
std::vector<Queue*> outboxes_of(Core& core, const Queue& source);
/// Returns whether a message with `origin` in this cross-shard outbox goes to a dead-letter queue.
bool is_dead_letter_in(const Queue& outbox, const Origin* origin);
/// Counts a dead letter of `subscription` entering `to`. One for another shard counts on arrival.
void count_dead_letter(Core& core, Subscription& subscription, const Queue& to);
std::uint64_t count_under_way(Core& core, const Queue& source);  // messages bound for other shards
void purge_under_way(Core& core, const Queue& source);
/// Drops the messages that the deleted `source` left for other shards. Returns true if it had any.
bool purge_orphans(Core& core, Namespace space, std::string_view source);
/// Drops the messages of `source` that wait for a missing queue in another shard, and up to format
/// version 16 also those that wait for a full queue. Call it before `source` is deleted.
void end_refused(Core& core, const Queue& source, Ending ending);
/// Redirects the messages of `source` that are stuck on their way to another shard. Call it after
/// the subscription target or dead-letter queue of `source` changes.
void follow_links(Core& core, const Queue& source);
/// Makes messages now waiting for other shards keep the delivery rules of format version 15. Call
/// it when an upgrade skips version 16.
void mark_legacy_messages(Core& core);
/// Stops relaying messages to queues of the `removed` shard. The messages wait until their target
/// queue exists again, even those that are otherwise dropped when their target is missing.
void hold_outboxes_to(Core& core, ShardId removed);

Outcome on(Core& core, const Context& context, const DeliverOutbox& command);
Outcome on(Core& core, const Context& context, const ConfirmOutbox& command);
Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now);

// Defined in apply_sends.cpp:

/// Appends a message that was published or scheduled, with the delay of `queue`.
void put_with_delay(Core& core, Queue& queue, const Arrival& arrival);

}  // namespace cmq::broker
