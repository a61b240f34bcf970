// broker/apply/apply_results.h: stores the results of jobs until their sender collects them.
//
// The results of a batch of jobs are kept in a hidden queue "QUEUE#TICKET", called a ticket.
// Sending a job appends an entry to the ticket, so the entries are in the order of the sends:
//
//     collected | succeeded  failed  pending  succeeded  pending
//               ^ low watermark      ^ GetResults stops here
//
// An entry begins as a copy of the job. A worker's report replaces its body by the output, and its
// outcome is set once, when the job leaves its queue. All functions here ignore a message that is
// not a job with a pending entry.
//
// If the client chose the ticket's name, each job has two entries, input and result, and the low
// watermark does not rise. A retry enqueues the input again and resets the result to pending. A
// redrive does so too, with the body of the dead letter as the new input.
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
/// Creates a placeholder for the result of each of `jobs`. Call it before they enter `queue`.
/// Returns the metadata to store with the messages, by which their placeholders are found.
Admission add_jobs(Core& core, const Context& context, const Queue& queue, const Send& send,
                   const Arrival& jobs);

/// Returns what a worker needs to report on job `held`; nothing if `queue` stores no results.
std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held);
/// Returns a refusal if a worker's job report is invalid. Call it before changing any state.
std::optional<Refusal> admit_report(Core& core, const std::optional<Report>& report);

/// Records that an attempt at job `held` ended, as a failure unless `reason` is empty. Discards the
/// report of any earlier attempt.
void note_attempt(Core& core, const Queue& queue, const Held& held, std::string_view reason);
/// Stores the worker's report on the latest attempt at job `held` as the job's result.
void note_report(Core& core, const Context& context, const Queue& queue, const Held& held,
                 const Report& report);
/// Records the final outcome of job `held` in its result. Call it before the job leaves `queue`.
void conclude_job(Core& core, Queue& queue, const Held& held, JobOutcome outcome);
/// Returns whether delivery number `receives` is the last attempt that job `held` is allowed.
bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives);
/// Ends a failed job if it has used up its attempts, and returns the outcome; otherwise returns
/// nothing. The job is dead-lettered if there is room for it, or else dropped.
std::optional<LeaseOutcome> fail_if_exhausted(Core& core, Queue& queue, Held& held);

/// Records job `held`'s dead-letter queue `to`, for a later retry. Call it just before the move.
void note_dead_letter(Core& core, const Queue& queue, const Held& held, const Queue& to);
/// If message `held` is a job, records in the job's result that the message is now in queue `to`.
/// A later retry of the job tells the client so, and leaves it there. Call it before every move.
void note_moved_letter(Core& core, const Queue& from, const Held& held, const Queue& to);
/// If `arrival` is an unsuccessful job that is being redriven, resets the job's stored result to
/// pending and links the message to it. Call it before a moved message is appended to `queue`.
void rejoin_ticket(Core& core, Queue& queue, Arrival& arrival);

/// Sets how many failed jobs halt the batch (ticket) of `send`, if `send` gives such a limit.
void set_halt_limit(Core& core, const Queue& queue, const Send& send);
/// Returns whether job `held` must not be delivered, because its batch (ticket) has halted after
/// too many failures, or because the job was cancelled while it ran.
bool is_halted_job(Core& core, const Queue& queue, const Held& held);
void cancel_held_job(Core& core, Queue& queue, Held& held);
/// Cancels up to `budget` waiting jobs if the batch `ticket` has halted. Returns the budget left.
std::int64_t cancel_halted_jobs(Core& core, Queue& ticket, std::int64_t budget);

/// Returns the ready messages that may be delivered while the namespace exceeds its byte quota: the
/// oldest one, and the first unfinished job of each batch. Returns nothing if no limit applies.
std::optional<std::vector<std::uint64_t>> deliverable_beyond_quota(Core& core, Queue& queue);

std::vector<Queue*> tickets_of(Core& core, const Queue& queue);  // sorted by name
/// Schedules an expiry check of the job results of `queue`. Call it when that queue's retention
/// period shrinks. Covers only the batches of jobs whose name a client chose.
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
Outcome read_results(Core& core, Namespace space, const GetResults& question, Stamp now);

}  // namespace cmq::broker
