// broker/queue/lease.h: gives messages to consumers, and takes them back.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "api/limits.h"
#include "base/small_vector.h"
#include "broker/queue/messages.h"

namespace cmq::broker {

/// The messages of one receive.
using Leased = SmallVector<Held*, batch.most>;

/// A lease follows the API that received the message. Since version 13, under the rules of SQS:
///
///   - a receive takes all it can from one FIFO group before it turns to the next;
///   - a message in flight blocks only those behind it in its group;
///   - a lease that has ended can be resumed until the message is received again;
///   - outside FIFO queues, the handles of earlier leases still delete the message;
///   - since version 16, a message whose lease ends may go to the end of the line (`requeue`).
enum class LeaseRules : std::uint8_t { cmq, sqs };

/// Delays a new message until `due`. Delayed messages are held from the beginning.
void hold_until(Store& store, Queue& queue, std::uint64_t sequence, Stored stored, Stamp due);

/// Leases the next message for the queue's visibility timeout: the first in line
/// (LinePosition); in a ranked queue, of the chain whose turn it is. A queue with `in_order` goes
/// by sequence alone; check is_blocked before the first of several calls. Returns null if no
/// message is ready, or no more may be held.
Held* lease_next(Store& store, Queue& queue, Stamp now, LeaseRules rules = LeaseRules::cmq);

/// Leases a ready message out of turn. Returns null if no more may be held.
Held* lease_chosen(Store& store, Queue& queue, std::uint64_t sequence, Stamp now, LeaseRules rules);

/// How a receive treats the exhausted messages of a queue that has Attributes::sqs_redrive.
struct DeadLettering {
    /// Moves the message to the dead-letter queue. Returns false if that has no room; the message
    /// is then delivered once more.
    std::function<bool(Held&)> move{};
    std::int64_t budget = 0;  // each move takes 1; the receive ends when none is left
};

/// Leases up to `count` messages. Several of one group only if all are new: a message that is tried
/// again goes alone, unless `receive` has the rules of SQS.
Leased lease_some(Store& store, Queue& queue, const Receive& receive, LeaseRules rules,
                  DeadLettering& dead_lettering, Stamp now);

/// Whether `count` more messages may be in flight (or delayed) in a queue that has `held` of them.
bool may_hold(const Store& store, std::uint64_t held, std::uint64_t count);

/// Makes a record for a ready message, so that it can be deleted or moved without a receive; null:
/// it is not ready.
Held* take_ready(Store& store, Queue& queue, std::uint64_t sequence);
/// The ready message that a receive would get next without priorities, fairness and requeuing.
std::optional<std::uint64_t> first_ready(Store& store, Queue& queue);

/// The message whose latest lease `handle` is, if the lease has not ended at `now`.
Held* find_leased(Queue& queue, std::uint64_t handle, Stamp now);

/// Returns whether `handle` is of a run of the message `id` that was cancelled. A consumer that has
/// lost its lease may still be running the job, so every earlier lease of the message counts.
bool was_cancelled(Queue& queue, MessageId id, std::uint64_t handle, Stamp now);

/// The message whose latest lease `handle` is, even if that has ended (HeldSet::keep_lease).
Held* find_received(Queue& queue, std::uint64_t handle);

/// The message that has `handle` among its Held::earlier_leases.
Held* find_received_earlier(Queue& queue, std::uint64_t handle);

/// Whether the queue has as many messages in flight as it may.
bool is_at_cap(const Store& store, const Queue& queue);

/// Puts a message whose SQS lease has ended in flight again, with the same handle.
void resume(Store& store, Queue& queue, Held& held, Stamp until);

/// Ends the lease, or the delay: the message is ready, at its place.
void give_back(Store& store, Queue& queue, Held& held);
/// Takes a ready message that was received before out of the line, until `restore_withheld`. Both
/// calls belong to one command.
void withhold(Store& store, Queue& queue, Held& held);
void restore_withheld(Store& store, Queue& queue, Held& held);
/// Undoes a receive: its count goes down again.
void take_back(Store& store, Queue& queue, Held& held);
/// Makes the message ready again at `until`, at its old place. The receive counts.
void retry_at(Store& store, Queue& queue, Held& held, Stamp until);
void extend(Store& store, Queue& queue, Held& held, Stamp until);

/// Whether it was received as often as it may be.
bool is_spent(const Queue& queue, const Held& held);
/// The queue's retry delay for a message that has failed so often.
std::chrono::seconds retry_pause(const Queue& queue, const Held& held);
/// Right before come_back: puts the message behind those that are ready by `ready_at`, so that one
/// that keeps failing cannot starve them. It keeps its age, and its place within a FIFO group.
/// If one of its first leases `has_lapsed`, its consumer may have crashed, so it does not wait for
/// the backlog: it stays where it is, or in a FIFO queue lets only the nearest groups pass.
void requeue(Store& store, Queue& queue, Held& held, Stamp ready_at, bool has_lapsed);
/// A lease ended at `at`: the message is ready after `pause`.
void come_back(Store& store, Queue& queue, Held& held, Stamp at, std::chrono::seconds pause);

}  // namespace cmq::broker
