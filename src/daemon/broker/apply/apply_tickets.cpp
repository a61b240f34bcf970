// What clients ask of tickets: to list and read them, and to retry, cancel or delete their jobs.
#include <algorithm>
#include <memory>

#include "api/limits.h"
#include "api/outcomes.h"
#include "api/quotas.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/quotas.h"
#include "broker/apply/ticket.h"
#include "broker/running_jobs.h"

namespace cmq::broker {
namespace {

constexpr std::size_t leases_examined_max = 16'384;  // in search of a ticket's running jobs

/// Removes the dead letter of a job, and counts it in `changed`. Returns why it remains, or may
/// remain; null: none is left.
const char* remove_dead_letter(Core& core, const Rights& rights, const Queue& queue,
                               const JobResult& result, const Stored& input, Moved& changed) {
    if (result.dead_letters.empty()) {
        const bool is_old = result.outcome == JobOutcome::failed && !result.is_counted_failure;
        return is_old && !queue.attributes.dead_letters.empty() ? "olderRelease" : nullptr;
    }
    if (!may_exist(core, queue.space, result.dead_letters)) return nullptr;
    auto* target = core.find(queue.space, result.dead_letters);
    if (!target) return "otherShard";
    if (!result.dead_letter) return "moved";
    const auto sequence = *result.dead_letter;
    const Selected letter{{sequence}, input.id};
    if (!is_there(core.store, *target, letter)) return nullptr;
    if (!permits(rights, Verb::receive, target->name)) return "forbidden";
    const auto& block = core.store.blocks.get(target->id(), sequence / block_messages);
    if (block.stored(sequence).body != input.body) return "edited";
    auto& held = take_selected(core.store, *target, letter);
    if (held.phase == HeldPhase::leased && held.until > core.clock) return "leased";
    const bool was_full = !has_room(*target, 1);
    core.track(*target, input.id, Happening::deleted, "its job is retried");
    finish(core.store, *target, held, Ending::deleted);
    after_removal(core, *target, was_full);
    ++changed.removed_dead_letters;
    return nullptr;
}

/// Returns whether the job had ended badly, and is queued again. Clients see its old id.
tl::expected<bool, Refusal> retry_job(Core& core, const Rights& rights, Queue& queue,
                                      const TicketEntry& entry, Moved& changed) {
    auto& result = entry.result();
    const auto input = input_entry(core, entry);
    if (!input || has_succeeded(result) || is_unfinished(core, queue, entry)) return false;
    const auto& [ticket, place, block] = *input;
    const auto member = block.member(place);
    const auto grouping = member ? member->grouping() : Grouping{};
    const auto size = static_cast<std::uint32_t>(block.bytes_of(block.bit(place)));
    if (!takes(queue, grouping)) return refuse(Reason::queue_full);
    if (!quota_allows_bytes(core, queue.space, size))
        return refuse(Reason::queue_full, std::string(quota_field));
    const auto stored = block.stored(place);
    if (core.format >= outcome_format) {
        if (const auto* reason = remove_dead_letter(core, rights, queue, result, stored, changed))
            changed.remaining.push_back(
                {place / 2 + 1, stored.id.value,
                 result.dead_letters.empty() ? queue.attributes.dead_letters : result.dead_letters,
                 reason});
    }
    const auto admission = reopen_job(core, queue, entry, stored.body, block.admission(place));
    const auto id = core.next_id(1);
    core.track(queue, stored.id, Happening::arrived, "from ticket ", own_name_of(ticket));
    put(core, queue,
        {1,
         {stored.body, id, core.clock},
         id.value - stored.id.value,
         grouping,
         {},
         0,
         {&size, 1},
         admission});
    return true;
}

/// Returns whether the job has left its queue.
bool cancel_job(Core& core, Queue& queue, const TicketEntry& entry, TicketOperation operation) {
    if (!is_unfinished(core, queue, entry)) return false;
    auto& held = take_selected(core.store, queue, entry.job());
    if (held.phase == HeldPhase::leased && operation == TicketOperation::cancel) {
        core.store.flush.touch(entry.block);
        entry.result().is_cancelled = true;
        return false;
    }
    cancel_held_job(core, queue, held);
    return true;
}

/// An empty input has no ticket yet.
Outcome complete_ticket(Core& core, const Context& context, const Queue& queue, Queue* ticket,
                        const ChangeTicket& command) {
    if (!ticket) {
        if (command.after > 0) return refuse(Reason::ticket_missing);
        CMQ_TRY(check_new_ticket(core, queue, command.ticket));
        ticket = &make_ticket(core, context, queue, command.ticket);
    }
    if (count_jobs(*ticket) != command.after) return refuse_position(count_jobs(*ticket));
    if (core.format >= outcome_format && ticket->jobs.is_complete) return Moved{};
    renew_ticket(core, *ticket);
    ticket->jobs.is_complete = true;
    return Moved{};
}

/// Returns `counts` with the state of the ticket's batch.
TicketCounts with_control(const Queue& ticket, Stamp now, TicketCounts counts) {
    const auto& control = ticket.jobs.control;
    counts.halt_after = control.halt_after;
    counts.failed = control.failed;
    counts.cancelled = control.cancelled;
    counts.is_halted = control.is_halted();
    counts.is_printed = control.is_printed;
    counts.is_read = control.is_read || control.is_printed;
    counts.unchanged_for = std::chrono::floor<std::chrono::seconds>(now - ticket.modified).count();
    return counts;
}

TicketCounts describe_ticket(Core& core, Queue& queue, const Queue& ticket, Stamp now) {
    const auto jobs = count_jobs(ticket);
    const auto age = std::chrono::floor<std::chrono::seconds>(now - ticket.created);
    return with_control(
        ticket, now,
        {jobs, may_have_jobs(core, &queue, ticket) ? ticket.jobs.finished : jobs,
         ticket.jobs.succeeded, ticket.floors.retention, std::string(own_name_of(ticket)),
         ticket.jobs.owner, ticket.stored_bytes(), age.count(), ticket.jobs.is_complete});
}

/// Notes that a command has printed all results, if it has and no more will come.
Moved mark_as_printed(Core& core, Queue& queue, Queue& ticket, const ChangeTicket& command) {
    const auto counts = describe_ticket(core, queue, ticket, core.clock);
    if (command.after != counts.jobs || !counts.has_ended()) return {};
    core.store.flush.touch(ticket);
    auto& control = ticket.jobs.control;
    (command.operation == TicketOperation::mark_read ? control.is_read : control.is_printed) = true;
    return {1};
}

bool may_start_afresh(Core& core, Queue& queue, const Queue& ticket, TicketOperation operation) {
    if (operation == TicketOperation::rerun)
        return describe_ticket(core, queue, ticket, core.clock).has_ended();
    const auto& control = ticket.jobs.control;
    return control.is_printed || (control.is_read && operation == TicketOperation::restart_if_read);
}

/// Needs a ticket without unfinished jobs.
void delete_ticket(Core& core, Queue& queue, Queue& ticket) {
    end_ticket(core, ticket, Ending::deleted);
    sweep(core.store, ticket, core.clock, core.due_at_once());  // frees its bytes at once
    after_removal(core, queue, false);
}

/// Retries, cancels or removes a bounded number of jobs.
Outcome change_jobs(Core& core, const Context& context, Queue& queue, Queue& ticket,
                    const ChangeTicket& command) {
    const auto operation = command.operation;
    const auto rights = rights_of(core, context);
    const auto jobs = count_jobs(ticket);
    auto job = std::min(std::max(command.after, ticket.floors.retention), jobs);
    Moved changed;
    for (const auto end = std::min(jobs, job + jobs_per_command); job < end; ++job) {
        const auto entry = result_entry(core, ticket, job);
        if (!entry) continue;
        const auto is_changed = operation == TicketOperation::retry
                                    ? retry_job(core, rights, queue, *entry, changed)
                                    : cancel_job(core, queue, *entry, operation);
        if (!is_changed && changed.count == 0) return tl::unexpected(is_changed.error());
        if (!is_changed) break;  // The next request gets the refusal.
        changed.count += *is_changed ? 1 : 0;
    }
    if (job < jobs) {
        changed.next = job;
    } else if (operation == TicketOperation::remove) {
        delete_ticket(core, queue, ticket);
    }
    return changed;
}

/// A halt must first cancel all its jobs, or they would run ahead of those that are retried.
Outcome retry_ticket(Core& core, const Context& context, Queue& queue, Queue& ticket,
                     const ChangeTicket& command) {
    auto& control = ticket.jobs.control;
    if (command.after > 0)
        return control.is_halted() ? Moved{} : change_jobs(core, context, queue, ticket, command);
    if (control.cancel_from) {
        cancel_halted_jobs(core, ticket, core.due_at_once());
        return Moved{.next = 0};
    }
    auto changed = CMQ_TRY(change_jobs(core, context, queue, ticket, command));
    update_halt(core, ticket, command.halt_after.value_or(control.halt_after), 0);
    control.cancelled = 0;
    return changed;
}

JobState state_of_job(Core& core, Queue& queue, const TicketEntry& entry) {
    const auto& result = entry.result();
    if (!is_unfinished(core, queue, entry))
        return has_succeeded(result) ? JobState::succeeded : JobState::failed;
    // A worker that is stopped gives its job back without using up an attempt.
    const auto* held = queue.held.find(result.sequence);
    const bool has_begun =
        result.attempts + result.redeliveries > 0 || (held && held->phase != HeldPhase::delayed);
    return has_begun ? JobState::begun : JobState::waiting;
}

/// Collects results up to the size of an answer.
struct ResultPageBuilder {
    Core& core;
    Queue &queue, &ticket;
    Peeked page{};
    std::uint64_t bytes = 0;

    /// Returns false if the job has not ended, or the page is full.
    bool add(std::uint64_t job) {
        const auto entry = result_entry(core, ticket, job);
        if (!entry) {
            page.lost_jobs.push_back(job + 1);
            return true;
        }
        if (bytes >= answer_bytes_max || is_unfinished(core, queue, *entry)) return false;
        auto result = entry->result();
        if (result.outcome == JobOutcome::pending) result.outcome = JobOutcome::gone;
        // No attempt decided this, so only the report on a run that a cancel has ended is shown.
        if (result.outcome > JobOutcome::failed && result.reason != outcomes::cancelled) {
            result.reason.clear();
            result.run.reset();
        }
        if (const auto input = input_entry(core, *entry)) add_body(job, *input);
        add_body(job, *entry).result = std::make_shared<const JobResult>(std::move(result));
        return true;
    }
    void add_in_order(std::uint64_t from) {
        auto job = std::min(std::max(from, ticket.floors.retention), count_jobs(ticket));
        const auto end = std::min(count_jobs(ticket), job + result_page_max);
        while (job < end && add(job)) ++job;
        page.next = job;
    }
    /// Adds the jobs that are in flight at `now`, the longest running first. They are pending.
    void add_running(Stamp now) {
        std::size_t examined = 0, added = 0;
        for (const auto& [lease, held] : queue.held.by_lease()) {
            if (++examined > leases_examined_max || bytes >= answer_bytes_max) return;
            if (held->phase != HeldPhase::leased || held->until <= now) continue;
            const auto sequence = held->sequence();
            const auto& block = core.store.blocks.get(queue.id(), sequence / block_messages);
            const auto link = block.admission(sequence);
            if (link.ticket != ticket.id()) continue;
            const auto job = sequence - link.ticket_offset;
            const auto entry = result_entry(core, ticket, job);
            if (!entry || entry->result().sequence != sequence) continue;
            if (!is_unfinished(core, queue, *entry)) continue;
            if (const auto input = input_entry(core, *entry)) add_body(job, *input);
            auto result = entry->result();
            result.run.reset();  // It is the report on an earlier attempt.
            auto& item = add_body(job, *entry);
            item.result = std::make_shared<const JobResult>(std::move(result));
            if (const auto since = held->last_received())
                item.in_flight_for = std::chrono::floor<std::chrono::seconds>(now - *since);
            if (++added == result_page_max) return;
        }
    }
    Peeked::Item& add_body(std::uint64_t job, const TicketEntry& entry) {
        bytes += entry.block.bytes_of(entry.block.bit(entry.place));
        const auto stored = entry.block.stored(entry.place);
        auto& item = page.items.emplace_back();
        item.sequence = Sequence{job};
        item.id = stored.id;
        item.body = stored.body;
        return item;
    }
};

}  // namespace

Outcome on(Core& core, const Context& context, const DeleteResults& command) {
    const auto queue = core.reach(context, command.queue);
    if (!queue) return tl::unexpected(queue.error());
    auto* ticket = find_ticket(core, **queue, command.ticket);
    if (!ticket || keeps_inputs(*ticket)) return Done{};
    if (result_quota(core, **queue)) after_removal(core, **queue, false);
    if (core.format < outcome_format ||
        std::min(command.through, ticket->next) > ticket->floors.retention)
        renew_ticket(core, *ticket);
    core.store.flush.touch(*ticket);
    raise_floor(core.store, *ticket, std::min(command.through, ticket->next), context.now,
                Ending::deleted);
    sweep(core.store, *ticket, context.now, core.due_at_once());  // frees their bytes at once
    if (core.format >= format_20)                                 // Without results it ends sooner.
        ticket->due.age = ticket_expiry(core, *ticket, (*queue)->attributes.retention);
    if (command.closes && ticket->tally.undeleted == 0) end_ticket(core, *ticket, Ending::deleted);
    core.reschedule(*ticket);
    return Done{};
}

Outcome on(Core& core, const Context& context, const ChangeTicket& command) {
    using enum TicketOperation;
    auto& queue = *CMQ_TRY(core.reach(context, command.queue));
    const auto operation = command.operation;
    if (operation > rerun) return refuse(Reason::out_of_range, "operation");
    if (operation != retry && command.halt_after.has_value() != (operation == set_halt))
        return refuse(Reason::out_of_range, "haltAfter");
    if ((operation <= retry || operation >= mark_printed) && !is_ticket_name(command.ticket))
        return refuse(Reason::out_of_range, "ticket: only a named ticket keeps its inputs");
    auto* ticket = CMQ_TRY(open_ticket(core, context, queue, command.ticket));
    if (operation == end_input) return complete_ticket(core, context, queue, ticket, command);
    if (operation == rerun || operation == restart || operation == restart_if_read) {
        if (!ticket || !may_start_afresh(core, queue, *ticket, operation)) return Moved{};
        delete_ticket(core, queue, *ticket);
        return Moved{1};
    }
    if (!ticket) return refuse(Reason::ticket_missing);
    if (command.older_than && operation == remove) {
        const auto counts = describe_ticket(core, queue, *ticket, context.now);
        if (counts.finished < counts.jobs || counts.unchanged_for < command.older_than)
            return Moved{};
        delete_ticket(core, queue, *ticket);
        return Moved{1};
    }
    if (operation == mark_printed || operation == mark_read)
        return mark_as_printed(core, queue, *ticket, command);
    if (operation == retry) return retry_ticket(core, context, queue, *ticket, command);
    if (operation != set_halt) return change_jobs(core, context, queue, *ticket, command);
    update_halt(core, *ticket, command.halt_after.value_or(0), ticket->jobs.control.failed);
    return Moved{};
}

Outcome on(Core& core, const Context& context, const ListTickets& question) {
    auto& queue = *CMQ_TRY(core.look_up(context.space, question.queue));
    auto tickets = tickets_of(core, queue);
    std::erase_if(tickets, [&](const Queue* ticket) {
        return ticket->id().value < question.from ||
               !may_name_ticket(core, context, queue, *ticket);
    });
    const auto sorted = std::min<std::size_t>(tickets.size(), result_page_max + 1);
    std::ranges::partial_sort(tickets, tickets.begin() + static_cast<std::ptrdiff_t>(sorted), {},
                              &Queue::id);
    TicketList list{.can_halt = true};
    if (sorted > result_page_max) list.next = tickets[result_page_max]->id().value;
    tickets.resize(std::min<std::size_t>(sorted, result_page_max));
    for (const auto* ticket : tickets)
        list.tickets.push_back(describe_ticket(core, queue, *ticket, context.now));
    return list;
}

Outcome on(Core& core, const Context& context, const ListJobDigests& question) {
    auto& queue = *CMQ_TRY(core.look_up(context.space, question.queue));
    auto* ticket = CMQ_TRY(open_ticket(core, context, queue, question.ticket));
    if (!ticket || !keeps_inputs(*ticket)) return refuse(Reason::ticket_missing);
    JobDigests page{count_jobs(*ticket)};
    for (auto job = question.after; job < page.jobs && page.digests.size() < jobs_per_command;
         ++job) {
        const auto entry = result_entry(core, *ticket, job);  // A repair may have given it up.
        const auto state = entry ? state_of_job(core, queue, *entry) : JobState::failed;
        page.digests.push_back(std::to_string(entry ? entry->result().digest : 0));
        page.states += job_state_letters[static_cast<std::size_t>(state)];
    }
    return page;
}

Outcome on(Core& core, const Context& context, const ReadTicket& question) {
    auto& queue = *CMQ_TRY(core.look_up(context.space, question.queue));
    auto* ticket = CMQ_TRY(open_ticket(core, context, queue, question.ticket));
    if (!ticket) return refuse(Reason::ticket_missing);
    if (question.jobs.size() > result_page_max ||
        std::ranges::adjacent_find(question.jobs, std::greater_equal<>()) != question.jobs.end())
        return refuse(Reason::out_of_range, "job");
    ResultPageBuilder builder{core, queue, *ticket};
    builder.page.ticket = describe_ticket(core, queue, *ticket, context.now);
    if (question.jobs.empty()) builder.add_in_order(question.after);
    if (question.jobs == std::vector{running_jobs}) builder.add_running(context.now);
    for (const auto number : question.jobs)
        if (number > ticket->floors.retention && number <= count_jobs(*ticket))
            builder.add(number - 1);
    return std::move(builder.page);
}

Outcome read_results(Core& core, Namespace space, const GetResults& question, Stamp now) {
    const auto queue = core.look_up(space, question.queue);
    if (!queue) return tl::unexpected(queue.error());
    auto* ticket = find_ticket(core, **queue, question.ticket);
    if (!ticket || keeps_inputs(*ticket)) return refuse(Reason::ticket_missing);
    ResultPageBuilder builder{core, **queue, *ticket};
    builder.page.ticket = with_control(
        *ticket, now,
        {ticket->next, ticket->jobs.finished, ticket->jobs.succeeded, ticket->floors.retention});
    builder.add_in_order(0);
    builder.page.lost_jobs.clear();  // Its clients tell them from the numbers of the others.
    return std::move(builder.page);
}

}  // namespace cmq::broker
