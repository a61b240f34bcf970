// broker/queue/floors.h: changes to many messages of a queue at once: expiry, a clear, a rewind.
//
// The counts (chunk.h) change at once. The blocks are brought up to date later: when they are next
// changed, or by `sweep`, a few at a time.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/queue/messages.h"

namespace cmq::broker {

/// Removes all messages before `target`. `born`: none of them was born later.
void raise_floor(Store& store, Queue& queue, std::uint64_t target, Stamp born, Ending ending);
/// Call it before the queue's rewind attribute becomes `period`. Gives up what the present period
/// no longer covers, and all deleted messages if `period` is 0.
void leave_rewind_period(Store& store, Queue& queue, std::int64_t period, Stamp now);
/// Lets the sweep make all deleted messages added history, as a switch to automatic history needs.
/// RewindQueue cannot reach them until the sweep is done.
void add_all_history(Store& store, Queue& queue);
/// Lowers the rewind floor after the queue's attribute was raised, so that messages deleted from
/// now on are kept. Does nothing until everything below the floor is swept, or dropped messages
/// would return.
void lower_rewind_floor(Store& store, Queue& queue, Stamp now);
/// Returns Queue::complete_since as it will be if the rewind period is raised at `now`.
std::optional<Stamp> history_after_raise(Store& store, Queue& queue, Stamp now);
/// Returns the time of birth after which no message was lost to the rewind period, the retention, a
/// purge or a repair; `earliest` if that is later. Nothing: it is not known.
std::optional<Stamp> complete_history_since(const Queue& queue, Stamp earliest);

/// Returns the oldest undeleted message, if its retention is over.
std::optional<std::uint64_t> first_expired(Store& store, Queue& queue, Stamp now);
/// Raises both floors to where `now` and the attributes put them. With Queue::keeps_expired, the
/// retention floor waits until no expired message is left.
void advance_floors(Store& store, Queue& queue, Stamp now);
/// Raises both floors after attributes changed, even if that was not due yet.
void recheck_floors(Store& store, Queue& queue, Stamp now);

/// Updates Queue::ready_from. Call it before a rewind restores messages.
void note_ready_from(Store& store, Queue& queue);
/// Undoes the deletions from `from` on. Returns how many there were.
std::uint64_t rewind_to(Store& store, Queue& queue, std::uint64_t from);

/// Removes what is below the floors, for about `budget` messages' worth of work.
/// Returns what is left of the budget: 0 when there is more to do.
std::int64_t sweep(Store& store, Queue& queue, Stamp now, std::int64_t budget);
/// Whether `held` counts for its group (Groups::enter). An expired one does until it is swept.
bool counts_for_group(Store& store, Queue& queue, const Held& held);
bool needs_sweep(const Queue& queue);

/// If the queue remembers many rewinds: brings blocks up to date with them, so that the oldest can
/// be forgotten. Returns what is left of the budget.
std::int64_t settle_rewinds(Store& store, Queue& queue, std::int64_t budget);
bool has_many_rewinds(const Queue& queue);
/// The first part of `sweep`: removes held messages, which count against the queue's limit.
void sweep_held(Store& store, Queue& queue, std::int64_t& budget);

/// A queue as it will be at `now`, without changing it.
struct View {
    Floors floors;
    Tally tally;  // Its `done` includes lapsed messages until they are swept (count_lapsed).
};
View view_at(Store& store, Queue& queue, Stamp now);

}  // namespace cmq::broker
