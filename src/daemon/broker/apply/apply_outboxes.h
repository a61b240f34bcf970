// broker/apply/apply_outboxes.h: links whose target is in another shard.
//
//     source ──way_to──► outbox ──ReadOutbox──► DeliverOutbox ──► target
//                           ▲──────── ConfirmOutbox ◄──────────────┘
//
// The position of a message is the id under which the outbox stores it. Such ids rise, also across
// a split and a repair. The target keeps the last position that it took, so every step may be
// repeated. What the target cannot take is dropped only if a link within one shard would drop it.
//
// Since version 16 an outbox stops when its target is full, missing or silent. Then the target is
// only probed, and gets no message until a ConfirmOutbox has started the outbox again. So the
// messages of a stopped outbox can go elsewhere, with a drain or a changed link, and arrive once.
// The exception is a silent target, which may have taken them.
//
// Legacy messages are those that version 15 stored. They keep its rules: they wait for room without
// a time limit, and do not follow a changed link. Version 16 does not tell them from others.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"
#include "broker/shards/outboxes.h"

namespace cmq::broker {

/// Whether this shard has the queue, or its name is valid and not served here. A link may be made
/// to such a name; the router has asked its owner.
bool may_exist(Core& core, Namespace space, std::string_view name);

/// Returns the queue into which `source` puts messages for `target`: the target itself, or an
/// outbox, which is made on demand. Returns null if the target is known not to exist.
/// target_space  of Kind::queue, or of Kind::subscription for a dead letter that returns there.
Queue* way_to(Core& core, const Queue& source, Namespace target_space, std::string_view target);
Queue* way_to(Core& core, const ScheduleView& schedule);
/// The same for a drain or redrive. An outbox gets the limits that `targets` has for its target.
Queue* way_of_move(Core& core, const Queue& source, Namespace target_space, std::string_view target,
                   const TargetCapacities& targets);
/// Carries out MoveMessages::concludes.
Moved conclude_move(Core& core, Queue& source, const TargetCapacities& targets);

inline bool is_outbox(const Queue& queue) { return queue.role == QueueRole::outbox; }
/// The name of `queue`, or of its target if it is an outbox.
std::string_view destination_of(const Queue& queue);
/// Returns why an outbox is stopped, for people; empty: it is not.
std::string_view obstacle_of(const Queue& outbox);
/// Returns the seconds after which the messages of an outbox are dropped, if its obstacle stays.
std::int64_t retention_of_outbox(Core& core, Queue& outbox);

/// Returns the outboxes whose messages count as those of `source`, oldest first.
std::vector<Queue*> outboxes_of(Core& core, const Queue& source);
/// Whether a message of `outbox` with this origin is on its way to a dead-letter queue.
bool is_dead_letter_in(const Queue& outbox, const Origin* origin);
/// Counts a dead letter that goes into `to`. One in an outbox counts when it has arrived.
void count_dead_letter(Core& core, Subscription& subscription, const Queue& to);
std::uint64_t count_under_way(Core& core, const Queue& source);
void purge_under_way(Core& core, const Queue& source);
/// Removes the messages that have outlived a source of this name. Returns whether there were any.
bool purge_orphans(Core& core, Namespace space, std::string_view source);
/// Call it before `source` ends. Removes the messages that wait for a missing target, and in
/// version 16 those that wait for a full one.
void end_refused(Core& core, const Queue& source, Ending ending);
/// Call it after a link of `source` may have changed: waiting messages follow the link.
void follow_links(Core& core, const Queue& source);
/// Call it when the format rises from 15 past 16.
void mark_legacy_messages(Core& core);
/// Makes what waits for a removed shard wait until its target exists again, whatever its link
/// otherwise does about a missing target.
void hold_outboxes_to(Core& core, ShardId removed);

Outcome on(Core& core, const Context& context, const DeliverOutbox& command);
Outcome on(Core& core, const Context& context, const ConfirmOutbox& command);
Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now);

// apply_sends.cpp

/// Appends a message that was published or scheduled, with the delay of `queue`.
void put_with_delay(Core& core, Queue& queue, const Arrival& arrival);

}  // namespace cmq::broker
