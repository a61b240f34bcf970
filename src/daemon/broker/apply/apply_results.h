// broker/apply/apply_results.h: stores the results of jobs until their sender collects them.
//
// The results of a batch of jobs are kept in a hidden queue, called a ticket and named
// "QUEUE#BATCH". Sending a job appends an entry to the ticket, so entries are in sending order:
//
//     collected | succeeded  failed  pending  succeeded  pending
//               ^ first uncollected  ^ GetResults stops here
//
// An entry begins as a copy of the job. When a worker reports, the job's output replaces the
// entry's body. The entry's outcome is set once, when the job leaves its queue. All functions here
// ignore a message that is not a job with a pending entry.
//
// If the client named the batch, each job has two entries, input and result, and collected entries
// are kept. A retry enqueues the input again and resets the result to pending. A redrive does so
// too, with the body of the dead letter as the new input.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Validates the jobs in `send`. Returns how many of them are duplicates of jobs sent earlier.
tl::expected<std::size_t, Refusal> check_jobs(Core& core, const Context& context,
                                              const Queue& queue, const Send& send);
/// Returns whether the first job in `send` is a duplicate of a job sent earlier.
bool repeats_jobs(Core& core, Namespace space, const Send& send);
/// Creates a pending result for each of `jobs`. Call it before the jobs enter `queue`. Returns
/// metadata that links each job to its result; store the metadata with the jobs.
Admission add_jobs(Core& core, const Context& context, const Queue& queue, const Send& send,
                   const Arrival& jobs);

/// Returns what a worker needs to report on job `held`; nothing if `queue` stores no results.
std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held);
/// Returns a refusal if a worker's job report is invalid. Call it before changing any state.
std::optional<Refusal> admit_report(Core& core, const std::optional<Report>& report);

/// Records the end of one attempt to run the job `held`. A non-empty `reason` means that it failed.
/// Discards what a worker reported about any earlier attempt.
void note_attempt(Core& core, const Queue& queue, const Held& held, std::string_view reason);
/// Stores the worker's report on the latest attempt at job `held` as the job's result.
void note_report(Core& core, const Context& context, const Queue& queue, const Held& held,
                 const Report& report);
/// Stores a worker's report on the cancelled job `id`. Returns false unless a named ticket has it.
bool note_late_report(Core& core, const Context& context, Queue& queue, MessageId id,
                      const Report& report);
/// Records the final outcome of job `held` in its result. Call it before the job leaves `queue`.
void conclude_job(Core& core, Queue& queue, const Held& held, JobOutcome outcome);
/// Records the attempts of the jobs in `queue` that were delivered. Call it before a purge.
void note_purged_attempts(Core& core, const Queue& queue);
/// Returns whether delivery number `receives` is the last attempt that job `held` is allowed.
bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives);
/// Returns whether job `held` is delivered again, at no cost of an attempt, if its worker dies.
bool has_spare_redelivery(Core& core, const Queue& queue, const Held& held);
/// Returns whether `held` is a job whose result is still awaited.
bool has_pending_result(Core& core, const Queue& queue, const Held& held);
/// Ends the job `held` as failed, and drops its message.
LeaseOutcome fail_job(Core& core, Queue& queue, Held& held);
/// Ends a failed job if it has used up its attempts, and returns the outcome; otherwise returns
/// nothing. The job is dead-lettered if there is room for it, or else dropped.
std::optional<LeaseOutcome> fail_if_exhausted(Core& core, Queue& queue, Held& held);

/// Remembers, for a later retry, that the job `held` is dead-lettered to `to`. Call it beforehand.
void note_dead_letter(Core& core, const Queue& queue, const Held& held, const Queue& to);
/// If the message `held` is a job, records in the job's result that it moves to `to`. A retry of
/// the job then reports the moved message instead of deleting it. Call it before any message moves.
void note_moved_letter(Core& core, const Queue& from, const Held& held, const Queue& to);
/// If `arrival` is an unsuccessful job that is being redriven, resets the job's stored result to
/// pending and links the message to it. Call it before a moved message is appended to `queue`.
void rejoin_ticket(Core& core, Queue& queue, Arrival& arrival);

/// If `send` limits the number of failed jobs, stores the limit. The batch halts on reaching it.
void set_halt_limit(Core& core, const Queue& queue, const Send& send);
/// Returns whether the job in `held` must be withheld from workers: either its batch was stopped
/// after too many failures, or the job was cancelled while it ran.
bool is_halted_job(Core& core, const Queue& queue, const Held& held);
void cancel_held_job(Core& core, Queue& queue, Held& held);
/// If too many jobs of a batch have failed, cancels up to `budget` of its waiting jobs. `ticket` is
/// the hidden queue that holds the batch's results. Returns the budget left.
std::int64_t cancel_halted_jobs(Core& core, Queue& ticket, std::int64_t budget);

/// Returns the ready messages that may be delivered while the namespace exceeds its byte quota: the
/// oldest, and the first unfinished one of each submitted set of jobs. Nullopt means all of them.
std::optional<std::vector<std::uint64_t>> deliverable_beyond_quota(Core& core, Queue& queue);

std::vector<Queue*> tickets_of(Core& core, const Queue& queue);  // its queues of job results
/// Schedules an expiry check of the results stored for jobs that were sent to `queue`. Call it when
/// the queue's retention period shrinks.
void recheck_tickets(Core& core, const Queue& queue);
/// Deletes `ticket`, the stored results of a batch of jobs, if all the jobs have ended and nothing
/// has changed for a retention period. Otherwise sets the time at which to try again.
void expire_ticket(Core& core, Queue& ticket, Stamp now);
/// Deletes all job results of `queue`. Call it before the queue is deleted or stops storing them.
void end_tickets(Core& core, const Queue& queue);

Outcome on(Core& core, const Context& context, const DeleteResults& command);
Outcome on(Core& core, const Context& context, const ChangeTicket& command);
Outcome on(Core& core, const Context& context, const ReadTicket& question);
Outcome on(Core& core, const Context& context, const ListTickets& question);
Outcome on(Core& core, const Context& context, const ListJobDigests& question);
/// Returns whether `held` is a job of a ticket that the caller may use by its name.
bool is_own_job(Core& core, const Context& context, const Queue& queue, const Held& held);
Outcome read_results(Core& core, Namespace space, const GetResults& question, Stamp now);

}  // namespace cmq::broker
