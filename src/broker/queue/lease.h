// broker/queue/lease.h: gives messages to consumers, and takes them back.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/queue/messages.h"

namespace cmq::broker {

/// Delays a new message until `due`. Delayed messages are held from the beginning.
void hold_until(Store& store, Queue& queue, std::uint64_t sequence, Stored stored, Stamp due);

/// Leases the next message for the queue's visibility timeout: the first by eligible time, then
/// sequence; in a ranked queue, of the chain whose turn it is. A queue with `in_order` goes by
/// sequence alone; check is_blocked before the first of several calls. Returns null if no message
/// is ready, or no more may be held.
Held* lease_next(Store& store, Queue& queue, Stamp now);

/// Leases up to `count` messages. Several of one group only if all are new: a message that is tried
/// again goes alone, unless `receive` has the rules of SQS.
std::vector<Held*> lease_some(Store& store, Queue& queue, const Receive& receive, Stamp now);

/// Whether `count` more messages may be in flight (or delayed) in a queue that has `held` of them.
bool may_hold(const Store& store, std::uint64_t held, std::uint64_t count);

/// Makes a record for a ready message, so that it can be deleted or moved without a receive; null:
/// it is not ready.
Held* take_ready(Store& store, Queue& queue, std::uint64_t sequence);
/// The ready message that a receive would get next if the queue had no priorities or fairness.
std::optional<std::uint64_t> first_ready(Store& store, Queue& queue);

/// The message whose latest lease `handle` is, if the lease has not ended at `now`.
Held* find_leased(Queue& queue, std::uint64_t handle, Stamp now);

/// The same, and also if the lease has ended, as long as it is the latest (HeldSet::keep_lease).
Held* find_received(Queue& queue, std::uint64_t handle);

/// Ends the lease, or the delay: the message is ready, at its place.
void give_back(Store& store, Queue& queue, Held& held);
/// Undoes a receive: its count goes down again.
void take_back(Store& store, Queue& queue, Held& held);
/// Makes the message ready again at `until`, at its old place. The receive counts.
void retry_at(Store& store, Queue& queue, Held& held, Stamp until);
void extend(Store& store, Queue& queue, Held& held, Stamp until);

/// Whether it was received as often as it may be.
bool is_spent(const Queue& queue, const Held& held);
/// The queue's retry delay for a message that has failed so often.
std::chrono::seconds retry_pause(const Queue& queue, const Held& held);
/// A lease ended at `at`: the message is ready after `pause`.
void come_back(Store& store, Queue& queue, Held& held, Stamp at, std::chrono::seconds pause);

}  // namespace cmq::broker
