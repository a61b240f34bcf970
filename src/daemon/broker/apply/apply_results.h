// broker/apply/apply_results.h: the results of jobs, which wait under their sender's ticket.
//
// A ticket is a hidden queue, "QUEUE#TICKET" in the space of transactions. Sending a job appends an
// entry to it, so the entries are in the order of the sends:
//
//     collected | succeeded  failed  pending  succeeded  pending
//               ^ floor              ^ GetResults stops here
//
// An entry begins as a copy of the job. A worker's report replaces its body by the output, and the
// command that ends the job sets its outcome, once. All functions here ignore a message that is not
// a job with a pending entry.
//
// A named ticket has two entries for each job: its input, and then its result. Its floor does not
// rise. A retry queues the input again and makes the result pending again. A redrive does the same
// with the dead letter, whose body becomes the input.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Refuses jobs that `queue` does not take. Returns how many of them a named ticket has already.
tl::expected<std::size_t, Refusal> check_jobs(Core& core, const Context& context,
                                              const Queue& queue, const Send& send);
bool repeats_jobs(Core& core, Namespace space, const Send& send);
/// Adds entries for `jobs`, which are about to be appended to `queue`. Returns their Admission.
Admission add_jobs(Core& core, const Context& context, const Queue& queue, const Send& send,
                   const Arrival& jobs);

/// Returns what the worker that receives `held` must know; nothing: the queue has no results.
std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held);
/// Call it first in a command that may have a report. Nothing: the report is valid or absent.
std::optional<Refusal> admit_report(Core& core, const std::optional<Report>& report);

/// An attempt has ended, and failed unless `reason` is empty. Forgets the report of an earlier one.
void note_attempt(Core& core, const Queue& queue, const Held& held, std::string_view reason);
/// Keeps the report of that attempt.
void note_report(Core& core, const Context& context, const Queue& queue, const Held& held,
                 const Report& report);
/// Call it before `held` leaves `queue`.
void conclude_job(Core& core, Queue& queue, const Held& held, JobOutcome outcome);
/// Returns whether the receive with that number is the last one that `held` gets.
bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives);
/// Ends a failed job to which its ticket allows no further attempt, and returns the outcome. The
/// job becomes a dead letter if there is room for it; otherwise it is dropped.
std::optional<LeaseOutcome> fail_if_exhausted(Core& core, Queue& queue, Held& held);

/// Call it before `held` becomes the next message of `to`, so that a retry finds it there.
void note_dead_letter(Core& core, const Queue& queue, const Held& held, const Queue& to);
/// Call it before any message moves on. A retry names such a job or dead letter, and leaves it.
void note_moved_letter(Core& core, const Queue& from, const Held& held, const Queue& to);
/// Call it before a moved message is appended to `queue`. If a named ticket has it as a job that
/// ended badly, this makes the job pending again, and sets Arrival::admission.
void rejoin_ticket(Core& core, Queue& queue, Arrival& arrival);

void set_halt_limit(Core& core, const Queue& queue, const Send& send);
/// Whether `held` must not be delivered, because its ticket has halted, or it was cancelled while
/// it ran.
bool is_halted_job(Core& core, const Queue& queue, const Held& held);
void cancel_held_job(Core& core, Queue& queue, Held& held);
/// Goes on cancelling the waiting jobs, if `ticket` has halted. Returns what is left of `budget`.
std::int64_t cancel_halted_jobs(Core& core, Queue& ticket, std::int64_t budget);

/// Returns the ready messages that may go out while the namespace is beyond its quota of bytes: the
/// oldest one, and the first unfinished job of each ticket. Nothing: this rule does not apply.
std::optional<std::vector<std::uint64_t>> deliverable_beyond_quota(Core& core, Queue& queue);

std::vector<Queue*> tickets_of(Core& core, const Queue& queue);  // sorted by name
/// Call it when the retention of `queue` becomes shorter.
void recheck_tickets(Core& core, const Queue& queue);
/// Ends a ticket whose jobs have been over for its retention, or plans when to look again.
void expire_ticket(Core& core, Queue& ticket, Stamp now);
/// Call it before `queue` is deleted, or stops having results.
void end_tickets(Core& core, const Queue& queue);

Outcome on(Core& core, const Context& context, const DeleteResults& command);
Outcome on(Core& core, const Context& context, const ChangeTicket& command);
Outcome on(Core& core, const Context& context, const ReadTicket& question);
Outcome on(Core& core, const Context& context, const ListTickets& question);
Outcome read_results(Core& core, Namespace space, const GetResults& question, Stamp now);

}  // namespace cmq::broker
