// broker/apply/ticket.h: the operations on a ticket that jobs (apply_results.cpp) and the requests
// of clients (apply_tickets.cpp) share. A ticket is a hidden queue that stores the results of
// jobs; see apply_results.h.
#pragma once

#include "broker/apply/apply_results.h"

namespace cmq::broker {

/// The most jobs that one command visits when it scans a batch of jobs (ticket).
inline constexpr std::uint64_t jobs_per_command = 1'024;

/// Returns TICKET from "QUEUE#TICKET", the name of the hidden queue with a job batch's results.
inline std::string_view own_name_of(const Queue& ticket) {
    return std::string_view(ticket.name).substr(ticket.name.find(ticket_separator) + 1);
}

/// Returns whether a batch of jobs stores their inputs as well as their results. Only batches with
/// a client-chosen name do. `ticket` is the internal queue that stores the batch.
inline bool keeps_inputs(const Queue& ticket) { return !is_ticket(own_name_of(ticket)); }

inline std::uint64_t count_jobs(const Queue& ticket) {
    return ticket.next / (keeps_inputs(ticket) ? 2 : 1);
}

inline bool has_succeeded(const JobResult& result) {
    return result.outcome == JobOutcome::succeeded && !result.run.value_or(JobRun{}).is_cut;
}

Queue* find_ticket(Core& core, const Queue& queue, std::string_view ticket);
/// Returns whether the caller may use the named job batch `ticket`: as its owner, as the parent of
/// the owner's access key, or with the right to manage `queue`.
bool may_name_ticket(const Core& core, const Context& context, const Queue& queue,
                     const Queue& ticket);
/// Returns the job batch `name` (null if missing), or a refusal if the caller may not use it.
/// Anyone may use a batch whose name is random rather than chosen by a client.
tl::expected<Queue*, Refusal> open_ticket(Core& core, const Context& context, const Queue& queue,
                                          std::string_view name);
tl::expected<void, Refusal> check_new_ticket(Core& core, const Queue& queue, std::string_view name);
/// Returns the error for a client that has miscounted a batch of jobs. `jobs` is the true count.
tl::unexpected<Refusal> refuse_position(std::uint64_t jobs);
Queue& make_ticket(Core& core, const Context& context, const Queue& queue, std::string_view name);
/// Postpones the expiry of the job batch `ticket`. Call it before the batch changes.
void renew_ticket(Core& core, Queue& ticket);
/// Sets the failure limit and count of the job batch `ticket`. Starts cancelling its jobs if
/// `failed` reaches `limit`, and stops if it no longer does.
void update_halt(Core& core, Queue& ticket, std::uint64_t limit, std::uint64_t failed);
void end_ticket(Core& core, Queue& ticket, Ending ending);
/// Returns whether jobs of the batch `ticket` remain in `queue`. May wrongly return true, because
/// jobs that are removed in bulk, as by expiry, are not counted.
bool may_have_jobs(Core& core, Queue* queue, const Queue& ticket);
/// Returns the byte quota that limits the stored job results of `queue`, if there is one.
std::optional<std::int64_t> result_quota(const Core& core, const Queue& queue);

/// A reference to the stored input or result of one job.
struct TicketEntry {
    Queue& ticket;
    std::uint64_t place;  // the entry's position among the stored entries of its batch of jobs
    Block& block;

    JobResult& result() const { return block.results.at(place - block.base()); }
    Selected job() const { return {Sequence{result().sequence}, block.stored(place).id}; }
    /// Returns whether this job is stopped because its batch halted after too many failures. A job
    /// that was redriven after the halt began is spared, as somebody has asked for that job.
    bool is_halted() const {
        const auto& control = ticket.jobs.control;
        const bool is_spared = result().is_redriven && result().sequence > control.last_at_halt;
        return control.is_halted() && !is_spared;
    }
};

/// Returns the entry with the result of job number `job` (from 0) in the batch `ticket`.
std::optional<TicketEntry> result_entry(Core& core, Queue& ticket, std::uint64_t job);
std::optional<TicketEntry> input_entry(Core& core, const TicketEntry& result);
bool is_unfinished(Core& core, Queue& queue, const TicketEntry& entry);
/// Resets a job's result to pending, so that the job can be enqueued again as the next message of
/// `queue`. Returns that message's metadata: `admission` plus a reference to the result.
Admission reopen_job(Core& core, const Queue& queue, const TicketEntry& entry, BodyAt input,
                     Admission admission);

}  // namespace cmq::broker
