// broker/apply/apply_results.h: stores the results of jobs until their sender collects them.
//
// Results are kept in a ticket: a hidden queue "QUEUE#TICKET" in the namespace of transactions.
// Sending a job appends an entry to the ticket, so the entries are in the order of the sends:
//
//     collected | succeeded  failed  pending  succeeded  pending
//               ^ floor              ^ GetResults stops here
//
// An entry begins as a copy of the job. A worker's report replaces its body by the output, and the
// command that ends the job sets its outcome, once. All functions here ignore a message that is not
// a job with a pending entry.
//
// A named ticket has two entries for each job, input and result, and its floor (low watermark) does
// not rise. A retry enqueues the input again and resets the result to pending. A redrive does so
// too, with the body of the dead letter as the new input.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Validates the jobs in `send`. Returns how many of them their named ticket already contains.
tl::expected<std::size_t, Refusal> check_jobs(Core& core, const Context& context,
                                              const Queue& queue, const Send& send);
/// Returns whether `send` starts with a job that its named ticket already contains.
bool repeats_jobs(Core& core, Namespace space, const Send& send);
/// Adds pending results to the ticket of `jobs`, before they enter `queue`. Returns the Admission.
Admission add_jobs(Core& core, const Context& context, const Queue& queue, const Send& send,
                   const Arrival& jobs);

/// Returns what a worker needs to report the result of job `held`; nothing if `queue` keeps none.
std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held);
/// Validates a worker's report, if any, and returns the refusal. Call it first in the command.
std::optional<Refusal> admit_report(Core& core, const std::optional<Report>& report);

/// Records that an attempt at job `held` ended, as a failure unless `reason` is empty. Discards the
/// report of any earlier attempt.
void note_attempt(Core& core, const Queue& queue, const Held& held, std::string_view reason);
/// Stores the worker's report on the latest attempt at job `held` in the job's ticket.
void note_report(Core& core, const Context& context, const Queue& queue, const Held& held,
                 const Report& report);
/// Records the final outcome of job `held` in its ticket. Call it before the job leaves `queue`.
void conclude_job(Core& core, Queue& queue, const Held& held, JobOutcome outcome);
/// Returns whether delivery number `receives` is the last attempt that job `held` is allowed.
bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives);
/// Ends a failed job to which its ticket allows no further attempt, and returns the outcome. The
/// job becomes a dead letter if there is room for it; otherwise it is dropped.
std::optional<LeaseOutcome> fail_if_exhausted(Core& core, Queue& queue, Held& held);

/// Records where job `held` is dead-lettered, for a retry. Call it just before the move to `to`.
void note_dead_letter(Core& core, const Queue& queue, const Held& held, const Queue& to);
/// Records in its ticket that a job or dead letter moves to `to`; a retry then reports that queue
/// and leaves the message there. Call it before moving any message.
void note_moved_letter(Core& core, const Queue& from, const Held& held, const Queue& to);
/// Makes a redriven job pending again, and sets Arrival::admission, if its named ticket lists the
/// job as unsuccessful. Call it before a moved message is appended to `queue`.
void rejoin_ticket(Core& core, Queue& queue, Arrival& arrival);

/// Sets the number of failed jobs at which the ticket of `send` halts, if `send` gives one.
void set_halt_limit(Core& core, const Queue& queue, const Send& send);
/// Whether `held` must not be delivered, because its ticket has halted, or it was cancelled while
/// it ran.
bool is_halted_job(Core& core, const Queue& queue, const Held& held);
void cancel_held_job(Core& core, Queue& queue, Held& held);
/// Cancels up to `budget` more waiting jobs if `ticket` has halted. Returns the unused budget.
std::int64_t cancel_halted_jobs(Core& core, Queue& ticket, std::int64_t budget);

/// Returns the ready messages that may be delivered while the namespace exceeds its byte quota: the
/// oldest one, and each ticket's first unfinished job. Returns nothing if no such limit applies.
std::optional<std::vector<std::uint64_t>> deliverable_beyond_quota(Core& core, Queue& queue);

std::vector<Queue*> tickets_of(Core& core, const Queue& queue);  // sorted by name
/// Schedules an expiry check of the named tickets of `queue`. Call it when its retention shrinks.
void recheck_tickets(Core& core, const Queue& queue);
/// Deletes a ticket whose jobs ended longer ago than its retention, or schedules the next check.
void expire_ticket(Core& core, Queue& ticket, Stamp now);
/// Deletes the tickets of `queue`. Call it before the queue is deleted or stops keeping results.
void end_tickets(Core& core, const Queue& queue);

Outcome on(Core& core, const Context& context, const DeleteResults& command);
Outcome on(Core& core, const Context& context, const ChangeTicket& command);
Outcome on(Core& core, const Context& context, const ReadTicket& question);
Outcome on(Core& core, const Context& context, const ListTickets& question);
Outcome read_results(Core& core, Namespace space, const GetResults& question, Stamp now);

}  // namespace cmq::broker
