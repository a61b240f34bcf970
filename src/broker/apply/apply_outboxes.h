// broker/apply/apply_outboxes.h: links whose target is in another shard.
//
//     source ──way_to──► outbox ──ReadOutbox──► DeliverOutbox ──► target
//                           ▲──────── ConfirmOutbox ◄──────────────┘
//
// The position of a message is the id under which the outbox stores it. Such ids rise, also across
// a split and a repair. The target keeps the last position that it took, so every step may be
// repeated. What the target cannot take is dropped only if a link within one shard would drop it.
#pragma once

#include <chrono>
#include <string_view>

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

bool is_outbox(const Queue& queue);
/// The name of `queue`, or of its target if it is an outbox.
std::string_view destination_of(const Queue& queue);
/// How many messages of a subscription are on their way to its queue.
std::uint64_t count_under_way(Core& core, const Subscription& subscription);
void purge_under_way(Core& core, const Subscription& subscription);

Outcome on(Core& core, const Context& context, const DeliverOutbox& command);
Outcome on(Core& core, const Context& context, const ConfirmOutbox& command);
Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now);

// apply_sends.cpp

/// Appends a message that was published or scheduled, with the delay of `queue`.
void put_with_delay(Core& core, Queue& queue, const Arrival& arrival);

}  // namespace cmq::broker
