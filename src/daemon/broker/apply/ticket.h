// broker/apply/ticket.h: operations on a ticket, the hidden queue that stores the results of a
// batch of jobs (see apply_results.h). Both apply_results.cpp and apply_tickets.cpp use them.
#pragma once

#include "broker/apply/apply_results.h"

namespace cmq::broker {

/// The most jobs of a batch to scan while applying one Raft log command.
inline constexpr std::uint64_t jobs_per_command = 1'024;

/// Returns a job batch's name. `ticket` is the queue of its results, named "QUEUE#BATCH".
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
/// Returns whether the caller may use the job results stored in `ticket`. The caller must own them,
/// have issued the owner's temporary access key, or have the right to manage `queue`.
bool may_name_ticket(const Core& core, const Context& context, const Queue& queue,
                     const Queue& ticket);
/// Returns the job batch `name` (null if missing), or a refusal if the caller may not use it.
/// Anyone may use a batch whose name is random rather than chosen by a client.
tl::expected<Queue*, Refusal> open_ticket(Core& core, const Context& context, const Queue& queue,
                                          std::string_view name);
tl::expected<void, Refusal> check_new_ticket(Core& core, const Queue& queue, std::string_view name);
/// Returns the error for a request that assumes the wrong number of `jobs` in a batch so far.
tl::unexpected<Refusal> refuse_position(std::uint64_t jobs);
Queue& make_ticket(Core& core, const Context& context, const Queue& queue, std::string_view name);
/// Returns when the job batch `ticket` expires unless it changes, if its queue has this
/// retention `period`.
Stamp ticket_expiry(const Core& core, const Queue& ticket, std::int64_t period);
/// Postpones the expiry of the job batch `ticket`. Call it before the batch changes.
void renew_ticket(Core& core, Queue& ticket);
/// Sets a job batch's failure limit and failure count; `ticket` stores the batch's results. The
/// remaining jobs are cancelled in the background for as long as `failed` is at least `limit`.
void update_halt(Core& core, Queue& ticket, std::uint64_t limit, std::uint64_t failed);
void end_ticket(Core& core, Queue& ticket, Ending ending);
/// Returns whether `queue` may still hold jobs of the batch whose results `ticket` stores. It can
/// wrongly return true, because bulk removals, such as expiry, do not update `ticket`.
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
/// Resets the job result at `entry` to pending, so that the job can run again as the next message
/// of `queue`. `admission` is that message's metadata; it is returned with a link to `entry` added.
Admission reopen_job(Core& core, const Queue& queue, const TicketEntry& entry, BodyAt input,
                     Admission admission);

}  // namespace cmq::broker
