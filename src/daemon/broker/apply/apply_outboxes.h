// broker/apply/apply_outboxes.h: delivers messages to a queue in another shard (the target). They
// wait in a hidden queue, the outbox, until the target confirms that it has them:
//
//     source ──► outbox ──ReadOutbox──► DeliverOutbox ──► target
//                   ▲──────── ConfirmOutbox ◄──────────────┘
//
// Message ids in an outbox always rise, even after a shard split or a repair of damaged data. The
// target stores the last id that it accepted, so every step may be repeated. A message that the
// target rejects is dropped only if delivery within one shard would drop it, too.
//
// Since format version 16, an outbox stops when its target is full, missing or unreachable. The
// target is then only probed, until a ConfirmOutbox restarts the outbox. So the messages of a
// stopped outbox can be sent elsewhere without duplicating them. The exception is an unreachable
// target, which may have accepted the messages already.
//
// Since format version 20, the runs of a schedule wait in a stopped outbox, too. The schedule then
// misses its further runs, as it does within one shard.
//
// If a cluster is upgraded from format version 15 directly to 17 or later, the messages already in
// outboxes keep the old rules: they wait for room without a time limit, and never change their
// target. Format version 16 itself treats such messages like all others.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"
#include "broker/shards/outboxes.h"

namespace cmq::broker {

/// Returns whether the queue `name` exists in this shard, or is a valid name that another shard
/// owns. In the second case, the node that routed the request has checked that the queue exists.
bool may_exist(Core& core, Namespace space, std::string_view name);

/// Returns the queue into which `source` puts messages for `target`: the target itself, or an
/// outbox (a relay queue to another shard), made on demand. Null: the target is known not to exist.
/// `target` names a queue, or a subscription if dead letters are being redriven to it.
Queue* way_to(Core& core, const Queue& source, Namespace target_space, std::string_view target);
Queue* way_to(Core& core, const ScheduleView& schedule);
/// Returns whether the queue of `schedule` was full at its last try, and still is. Changes nothing.
bool lacks_room(Core& core, const ScheduleView& schedule);
/// Returns the queue to append to when a client moves messages to `target`: that queue itself, or a
/// relay to its shard. Returns null if `target` does not exist. `targets` gives its size limits.
Queue* way_of_move(Core& core, const Queue& source, Namespace target_space, std::string_view target,
                   const TargetCapacities& targets);
/// Ends a move of messages to other shards. Messages whose target queue is full return to `source`.
Moved conclude_move(Core& core, Queue& source, const TargetCapacities& targets);

inline bool is_outbox(const Queue& queue) { return queue.role == QueueRole::outbox; }
/// Returns the name of `queue`, or of its target if `queue` relays messages to another shard.
std::string_view destination_of(const Queue& queue);
/// Returns why `outbox` has stopped relaying messages to another shard; empty if it has not.
std::string_view obstacle_of(const Queue& outbox);
/// Returns the seconds after which `outbox` drops messages that it cannot relay to another shard.
std::int64_t retention_of_outbox(Core& core, Queue& outbox);

/// Returns whether the size limit of the subscribed queue holds for what the topic has accepted.
bool obeys_size_limit(const Core& core, const Subscription& subscription);
/// Returns whether messages wait while the subscribed queue is missing. If not, they go to the
/// redrive queue, or are dropped.
bool waits_for_missing_queue(Core& core, const Subscription& subscription);
/// Returns why `outbox` has stopped, if that is because its target is full or missing.
std::optional<Reason> refusal_of_target(const Queue& outbox);

/// Returns the queues (outboxes) that relay messages of `source` to other shards, oldest first.
std::vector<Queue*> outboxes_of(Core& core, const Queue& source);
/// Returns whether a message in `outbox`, a queue that relays to another shard, is being
/// dead-lettered. Pass that message's `origin` (where it last failed), or null if it has none.
bool is_dead_letter_in(const Queue& outbox, const Origin* origin);
/// Counts a dead letter of `subscription`, or defers the count if `to` sends it to another shard.
void count_dead_letter(Core& core, Subscription& subscription, const Queue& to);
std::uint64_t count_under_way(Core& core, const Queue& source);  // messages bound for other shards
void purge_under_way(Core& core, const Queue& source);
/// Drops a deleted queue's messages still bound for other shards. Returns whether it dropped any.
bool purge_orphans(Core& core, Namespace space, std::string_view source);
/// Drops the messages of `source` that are stuck because their target queue in another shard is
/// missing (or, before format version 17, full). Call it before `source` is deleted.
void end_refused(Core& core, const Queue& source, Ending ending);
/// Redirects messages that a queue in another shard cannot take to the queue that replaced it. Call
/// it after the subscription target or dead-letter queue of `source` has changed.
void follow_links(Core& core, const Queue& source);
/// Makes messages now bound for other shards keep the rules of format version 15: they never change
/// target, and wait indefinitely if it is full. Call it when an upgrade skips format version 16.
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
