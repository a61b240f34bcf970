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
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Nothing: `send` has no ticket, or `queue` takes its jobs.
std::optional<Refusal> check_jobs(Core& core, const Queue& queue, const Send& send);
/// Adds entries for `jobs`, which are about to be appended to `queue`. Returns their Admission.
Admission add_jobs(Core& core, const Queue& queue, const Send& send, const Arrival& jobs);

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
void conclude_job(Core& core, const Queue& queue, const Held& held, JobOutcome outcome);
/// Ends a job whose last attempt has failed, unless there is a dead-letter queue to decide that.
/// Returns whether it did.
bool fail_if_exhausted(Core& core, Queue& queue, Held& held);

/// Ends a ticket whose jobs have been over for result_retention, or plans when to look again.
void expire_ticket(Core& core, Queue& ticket, Stamp now);
/// Call it before `queue` is deleted, or stops having results.
void end_tickets(Core& core, const Queue& queue);

Outcome on(Core& core, const Context& context, const DeleteResults& command);
Outcome read_results(Core& core, Namespace space, const GetResults& question);

}  // namespace cmq::broker
