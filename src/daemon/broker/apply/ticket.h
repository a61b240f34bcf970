// broker/apply/ticket.h: the operations on a ticket that jobs (apply_results.cpp) and the requests
// of clients (apply_tickets.cpp) share. A ticket is a hidden queue that stores the results of
// jobs; see apply_results.h.
#pragma once

#include "broker/apply/apply_results.h"

namespace cmq::broker {

inline constexpr std::uint64_t jobs_per_command =
    1'024;  // the most that one scan of a ticket visits

/// Returns the part TICKET of the name "QUEUE#TICKET".
inline std::string_view own_name_of(const Queue& ticket) {
    return std::string_view(ticket.name).substr(ticket.name.find(ticket_separator) + 1);
}

/// Returns whether `ticket` is a named one, which stores each job's input beside its result.
inline bool keeps_inputs(const Queue& ticket) { return !is_ticket(own_name_of(ticket)); }

inline std::uint64_t count_jobs(const Queue& ticket) {
    return ticket.next / (keeps_inputs(ticket) ? 2 : 1);
}

inline bool has_succeeded(const JobResult& result) {
    return result.outcome == JobOutcome::succeeded && !result.run.value_or(JobRun{}).is_cut;
}

Queue* find_ticket(Core& core, const Queue& queue, std::string_view ticket);
/// Returns whether the caller may use a named ticket: as its owner, the parent of the owner's key,
/// or a manager.
bool may_name_ticket(const Core& core, const Context& context, const Queue& queue,
                     const Queue& ticket);
/// Returns the ticket if the caller may use it; null: there is none. Anyone may use an unnamed one.
tl::expected<Queue*, Refusal> open_ticket(Core& core, const Context& context, const Queue& queue,
                                          std::string_view name);
tl::expected<void, Refusal> check_new_ticket(Core& core, const Queue& queue, std::string_view name);
/// Refuses a request that expects another number of jobs than the ticket has.
tl::unexpected<Refusal> refuse_position(std::uint64_t jobs);
Queue& make_ticket(Core& core, const Context& context, const Queue& queue, std::string_view name);
/// Postpones the expiry of `ticket`. Call it before a ticket changes.
void renew_ticket(Core& core, Queue& ticket);
/// Sets the failure limit and count of `ticket`, and starts or stops cancelling jobs for a halt.
void update_halt(Core& core, Queue& ticket, std::uint64_t limit, std::uint64_t failed);
void end_ticket(Core& core, Queue& ticket, Ending ending);
/// Returns whether jobs of `ticket` remain in `queue`. Errs towards true, as nothing counts the
/// jobs that a rising floor (low watermark) removes.
bool may_have_jobs(Core& core, Queue* queue, const Queue& ticket);
/// Returns the quota of bytes that limits the results of `queue`, if there is one.
std::optional<std::int64_t> result_quota(const Core& core, const Queue& queue);

/// The input or the result of one job, in its ticket.
struct TicketEntry {
    Queue& ticket;
    std::uint64_t place;  // a sequence of `ticket`
    Block& block;

    JobResult& result() const { return block.results.at(place - block.base()); }
    Selected job() const { return {Sequence{result().sequence}, block.stored(place).id}; }
    /// Returns whether the ticket's halt applies to this job. A job that was redriven after the
    /// halt began is spared, as somebody has asked for that job.
    bool is_halted() const {
        const auto& control = ticket.jobs.control;
        const bool is_spared = result().is_redriven && result().sequence > control.last_at_halt;
        return control.is_halted() && !is_spared;
    }
};

/// Returns the entry with the result of `job`, which counts from 0.
std::optional<TicketEntry> result_entry(Core& core, Queue& ticket, std::uint64_t job);
std::optional<TicketEntry> input_entry(Core& core, const TicketEntry& result);
bool is_unfinished(Core& core, Queue& queue, const TicketEntry& entry);
/// Makes a job pending again, as the next message of `queue`. Returns the Admission for that.
Admission reopen_job(Core& core, const Queue& queue, const TicketEntry& entry, BodyAt input,
                     Admission admission);

}  // namespace cmq::broker
