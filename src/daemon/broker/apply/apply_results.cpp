#include "broker/apply/apply_results.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "api/limits.h"
#include "api/quotas.h"
#include "api/results.h"
#include "base/hash.h"
#include "base/result.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/quotas.h"

namespace cmq::broker {
namespace {

constexpr std::uint64_t jobs_per_command = 1'024;

std::string_view own_name_of(const Queue& ticket) {
    return std::string_view(ticket.name).substr(ticket.name.find(ticket_separator) + 1);
}

bool keeps_inputs(const Queue& ticket) { return !is_ticket(own_name_of(ticket)); }

std::uint64_t count_jobs(const Queue& ticket) {
    return ticket.next / (keeps_inputs(ticket) ? 2 : 1);
}

std::string ticket_name(const Queue& queue, std::string_view ticket) {
    return queue.name + ticket_separator + std::string(ticket);
}

Queue* find_ticket(Core& core, const Queue& queue, std::string_view ticket) {
    return core.find(space_of(queue.space, Kind::transaction), ticket_name(queue, ticket));
}

/// Returns null only if a repair has lost the queue.
Queue* queue_of_ticket(Core& core, const Queue& ticket) {
    return core.find(space_of(ticket.space, Kind::queue),
                     std::string_view(ticket.name).substr(0, ticket.name.find(ticket_separator)));
}

std::string ticket_owner_for(const Core& core, const Context& context) {
    if (core.format < successor_format) return {};
    const auto* row = core.tenants.find_key(context.key);
    return row != nullptr ? row->key.series() : std::string(context.key);
}

/// Returns the series of the key that made the temporary key `id`; empty: there is none.
std::string parent_series_of(const Core& core, std::string_view id) {
    const auto* row = core.format >= outcome_format ? core.tenants.find_key(id) : nullptr;
    if (row == nullptr) return {};
    const auto* parent = core.tenants.find_key(row->key.parent);
    return parent != nullptr ? parent->key.series() : row->key.parent;
}

/// A ticket from before version 18 has a parent only as long as its temporary key exists.
bool may_name_ticket(const Core& core, const Context& context, const Queue& queue,
                     const Queue& ticket) {
    const auto caller = ticket_owner_for(core, context);
    const auto& jobs = ticket.jobs;
    const bool is_parent = !caller.empty() && (caller == jobs.control.parent ||
                                               caller == parent_series_of(core, jobs.owner));
    return caller == jobs.owner || is_parent ||
           permits(rights_of(core, context), Verb::manage, queue.name);
}

/// Returns null if there is no such ticket. For an unnamed one, it suffices to know it.
tl::expected<Queue*, Refusal> open_ticket(Core& core, const Context& context, const Queue& queue,
                                          std::string_view name) {
    auto* ticket = find_ticket(core, queue, name);
    if (!ticket || !keeps_inputs(*ticket) || may_name_ticket(core, context, queue, *ticket))
        return ticket;
    return refuse(
        Reason::not_permitted,
        "the ticket belongs to another key, and this key lacks the right manage:" + queue.name);
}

tl::expected<void, Refusal> check_new_ticket(Core& core, const Queue& queue,
                                             std::string_view name) {
    const auto space = space_of(queue.space, Kind::transaction);
    if (!queue.attributes.results)
        return refuse(Reason::out_of_range, "ticket: the queue's attribute results is off");
    if (core.names.contains(QueueName{space, ticket_name(queue, name)}))
        return refuse(Reason::ticket_conflict, "the name of another ticket differs only in case");
    const auto others = core.queues_of.find(space);
    if (others == core.queues_of.end() || others->second.count < tickets_max) return {};
    return refuse(Reason::too_many_tickets);
}

tl::unexpected<Refusal> refuse_position(std::uint64_t jobs) {
    return refuse(Reason::ticket_conflict,
                  "it has " + std::to_string(jobs) + (jobs == 1 ? " job" : " jobs"));
}

std::chrono::seconds ticket_retention(const Queue* queue, const Queue& ticket) {
    return std::chrono::seconds(
        queue != nullptr && keeps_inputs(ticket) ? queue->attributes.retention : result_retention);
}

Queue& make_ticket(Core& core, const Context& context, const Queue& queue, std::string_view name) {
    auto& ticket = core.create(space_of(queue.space, Kind::transaction), ticket_name(queue, name));
    auto attributes = usual_attributes();
    attributes.retention = forever;  // An entry must outlast its job; see expire_ticket.
    core.set_attributes(ticket, attributes);
    ticket.created = core.clock;
    ticket.jobs.owner = ticket_owner_for(core, context);
    ticket.jobs.control.parent = parent_series_of(core, context.key);
    ticket.due.age = core.clock + ticket_retention(&queue, ticket);
    core.reschedule(ticket);
    return ticket;
}

/// Call it before a ticket changes. It postpones the expiry.
void renew_ticket(Core& core, Queue& ticket) {
    CMQ_CHECK(ticket.role == QueueRole::ticket);
    core.store.flush.touch(ticket);
    ticket.modified = core.clock;
    ticket.jobs.control.is_printed = ticket.jobs.control.is_read = false;
}

/// Sets the two numbers that decide whether `ticket` is halted, and starts or stops cancelling.
void update_halt(Core& core, Queue& ticket, std::uint64_t limit, std::uint64_t failed) {
    core.store.flush.touch(ticket);
    auto& control = ticket.jobs.control;
    const bool was_halted = control.is_halted();
    control.halt_after = limit;
    control.failed = failed;
    if (control.is_halted() == was_halted) return;
    control.cancel_from = was_halted ? std::nullopt : std::optional(ticket.floors.retention);
    if (!was_halted) control.last_at_halt = ticket.jobs.last;
    core.reschedule(ticket);
}

void end_ticket(Core& core, Queue& ticket, Ending ending) {
    CMQ_CHECK(ticket.role == QueueRole::ticket);
    raise_floor(core.store, ticket, ticket.next, core.clock, ending);
    core.store.flush.touch(ticket);
    ticket.jobs.control.cancel_from.reset();
    core.end(ticket, core.clock);
}

struct TicketEntry {
    Queue& ticket;
    std::uint64_t place;  // a sequence of `ticket`
    Block& block;

    JobResult& result() const { return block.results.at(place - block.base()); }
    Selected job() const { return {Sequence{result().sequence}, block.stored(place).id}; }
    /// A halt spares a job that was redriven after it began, as somebody has asked for that job.
    bool is_halted() const {
        const auto& control = ticket.jobs.control;
        const bool is_spared = result().is_redriven && result().sequence > control.last_at_halt;
        return control.is_halted() && !is_spared;
    }
};

TicketEntry entry_at(Core& core, Queue& ticket, std::uint64_t place) {
    return {ticket, place, core.store.blocks.get(ticket.id(), place / block_messages)};
}

/// Nothing: it was collected, or a repair gave it up.
std::optional<TicketEntry> find_entry(Core& core, Queue& ticket, std::uint64_t place) {
    if (place >= ticket.next || !next_fresh(core.store, ticket, place, place + 1))
        return std::nullopt;
    return entry_at(core, ticket, place);
}

/// In this file, jobs count from 0.
std::optional<TicketEntry> result_entry(Core& core, Queue& ticket, std::uint64_t job) {
    return find_entry(core, ticket, keeps_inputs(ticket) ? 2 * job + 1 : job);
}

std::optional<TicketEntry> input_entry(Core& core, const TicketEntry& result) {
    return keeps_inputs(result.ticket) ? find_entry(core, result.ticket, result.place - 1)
                                       : std::nullopt;
}

bool is_unfinished(Core& core, Queue& queue, const TicketEntry& entry) {
    return entry.result().outcome == JobOutcome::pending &&
           is_there(core.store, queue, entry.job());
}

bool has_succeeded(const JobResult& result) {
    return result.outcome == JobOutcome::succeeded && !result.run.value_or(JobRun{}).is_cut;
}

/// Returns the first unfinished job, or the job at which it stopped looking.
std::uint64_t skip_finished(Core& core, Queue& queue, Queue& ticket) {
    auto job = std::max(ticket.jobs.ended_prefix, ticket.floors.retention);
    for (const auto end = std::min(count_jobs(ticket), job + jobs_per_command); job < end; ++job)
        if (const auto entry = result_entry(core, ticket, job);
            entry && is_unfinished(core, queue, *entry))
            break;
    return job;
}

std::optional<TicketEntry> pending_entry(Core& core, const Queue& queue, const Held& held) {
    if (!queue.attributes.results) return std::nullopt;
    const auto sequence = held.sequence();
    const auto job =
        core.store.blocks.get(queue.id(), sequence / block_messages).admission(sequence);
    auto* ticket = core.find(job.ticket);
    if (!ticket || ticket->role != QueueRole::ticket) return std::nullopt;
    const auto entry = result_entry(core, *ticket, sequence - job.ticket_offset);
    // A rewind can bring back a message that a retry has replaced.
    if (!entry || entry->job().id != held.stored.id || entry->result().sequence != sequence ||
        entry->result().outcome != JobOutcome::pending)
        return std::nullopt;
    return entry;
}

/// It errs towards true, as nothing counts the jobs that a rising floor removes.
bool may_have_jobs(Core& core, Queue* queue, const Queue& ticket) {
    return queue != nullptr &&
           first_undeleted(core.store, *queue).value_or(UINT64_MAX) <= ticket.jobs.last;
}

/// Returns the quota of bytes that limits the results of `queue`, if there is one.
std::optional<std::int64_t> result_quota(const Core& core, const Queue& queue) {
    if (!queue.attributes.results || core.format < successor_format) return std::nullopt;
    return core.tenants.quotas_of(queue.space).stored_bytes;
}

/// Appends the input and the result of jobs. Until a report comes, both have the same body.
void append_named(Core& core, Queue& ticket, const Arrival& jobs) {
    auto one = jobs;
    one.count = 1;
    for (std::uint32_t at = 0; at < jobs.count; ++at, ++one.first.id.value, ++one.first.body.slot) {
        one.sizes = jobs.sizes.subspan(at, 1);
        append(core.store, ticket, one);
        append(core.store, ticket, {.first = one.first});
    }
}

/// Returns the job of a named ticket that has the message `id`, if it has ended badly. A message
/// keeps its id wherever it has been.
std::optional<TicketEntry> find_bad_job(Core& core, Queue& queue, MessageId id) {
    for (auto* ticket : tickets_of(core, queue)) {
        if (!keeps_inputs(*ticket) || count_jobs(*ticket) <= ticket->jobs.succeeded) continue;
        const auto place = find_message(core.store, *ticket, ticket->floors, id);
        const auto entry = place ? result_entry(core, *ticket, *place / 2) : std::nullopt;
        if (!entry) continue;
        if (has_succeeded(entry->result()) || is_unfinished(core, queue, *entry)) break;
        return entry;
    }
    return std::nullopt;
}

/// Makes a job pending again, as the next message of `queue`. Returns the Admission for that.
Admission reopen_job(Core& core, const Queue& queue, const TicketEntry& entry, BodyAt input,
                     Admission admission) {
    auto& ticket = entry.ticket;
    auto& result = entry.result();
    renew_ticket(core, ticket);
    replace_body(core.store, ticket, entry.place, input, 0);
    if (result.outcome != JobOutcome::pending && ticket.jobs.finished > 0) --ticket.jobs.finished;
    ticket.jobs.last = queue.next;
    ticket.jobs.ended_prefix = std::min(ticket.jobs.ended_prefix, entry.place / 2);
    result = {.sequence = queue.next,
              .body_start = result.body_start,
              .attempts_max = result.attempts_max,
              .line = result.line,
              .digest = result.digest,
              .redeliveries_max = result.redeliveries_max,
              .dead_letters = result.dead_letters,
              .dead_letter = result.dead_letter};
    admission.ticket = ticket.id();
    admission.ticket_offset = queue.next - entry.place / 2;
    return admission;
}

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

/// Returns `counts` with the members that are new in version 18.
TicketCounts with_control(const Core& core, const Queue& ticket, Stamp now, TicketCounts counts) {
    if (core.format < outcome_format) return counts;
    const auto& control = ticket.jobs.control;
    counts.halt_after = control.halt_after;
    counts.failed = control.failed;
    counts.cancelled = control.cancelled;
    counts.is_halted = control.is_halted();
    counts.is_printed = control.is_printed;
    if (core.format >= format_19) counts.is_read = control.is_read || control.is_printed;
    counts.unchanged_for = std::chrono::floor<std::chrono::seconds>(now - ticket.modified).count();
    return counts;
}

TicketCounts describe_ticket(Core& core, Queue& queue, const Queue& ticket, Stamp now) {
    const auto jobs = count_jobs(ticket);
    const auto age = std::chrono::floor<std::chrono::seconds>(now - ticket.created);
    return with_control(
        core, ticket, now,
        {jobs, may_have_jobs(core, &queue, ticket) ? ticket.jobs.finished : jobs,
         ticket.jobs.succeeded, ticket.floors.retention, std::string(own_name_of(ticket)),
         ticket.jobs.owner, ticket.stored_bytes(), age.count(), ticket.jobs.is_complete});
}

/// Notes that a command has printed all results, if it has and no more will come.
Moved mark_as_printed(Core& core, Queue& queue, Queue& ticket, const ChangeTicket& command) {
    const auto counts = describe_ticket(core, queue, ticket, core.clock);
    if (command.after != counts.jobs || counts.finished < counts.jobs ||
        !(counts.is_complete || counts.is_halted))
        return {};
    core.store.flush.touch(ticket);
    auto& control = ticket.jobs.control;
    (command.operation == TicketOperation::mark_read ? control.is_read : control.is_printed) = true;
    return {1};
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
        if (result.outcome > JobOutcome::failed) {  // No attempt decided this.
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

tl::expected<std::size_t, Refusal> check_jobs(Core& core, const Context& context,
                                              const Queue& queue, const Send& send) {
    if (send.ticket.empty()) return 0;
    const bool is_named = send.first_job > 0;
    if (!(is_named ? is_ticket_name(send.ticket) : is_ticket(send.ticket)))
        return refuse(Reason::out_of_range, "ticket");
    if (!job_attempts.holds(send.attempts)) return refuse(Reason::out_of_range, "maxAttempts");
    if (!job_redeliveries.holds(send.redeliveries))
        return refuse(Reason::out_of_range, "maxRedeliveries");
    if (kind_of(queue.space) != Kind::queue)
        return refuse(Reason::out_of_range, "ticket: a transaction has no result");
    auto* ticket = CMQ_TRY(open_ticket(core, context, queue, send.ticket));
    if (!ticket || !queue.attributes.results) CMQ_TRY(check_new_ticket(core, queue, send.ticket));
    if (!is_named) return 0;
    if (!send.dedup_id.empty() || !send.stream.source.empty())
        return refuse(Reason::out_of_range, "ticket: a named ticket takes no dedupId or streamId");
    if (!send.lines.empty() && send.lines.size() != send.bodies.size())
        return refuse(Reason::out_of_range, "jobLine");
    const auto jobs = ticket != nullptr ? count_jobs(*ticket) : 0;
    auto job = send.first_job - 1;
    if (job > jobs) return refuse_position(jobs);
    std::size_t known = 0;
    for (; job < jobs && known < send.bodies.size(); ++job, ++known)
        if (const auto entry = result_entry(core, *ticket, job);
            entry && entry->result().digest != xxh3(send.bodies[known]))
            return refuse(Reason::ticket_conflict,
                          "job " + std::to_string(job + 1) + " differs from the stored one");
    return known;
}

bool repeats_jobs(Core& core, Namespace space, const Send& send) {
    const auto* queue = send.first_job > 0 ? core.find(space, send.queue) : nullptr;
    const auto* ticket = queue != nullptr ? find_ticket(core, *queue, send.ticket) : nullptr;
    return ticket != nullptr && send.first_job <= count_jobs(*ticket);
}

Admission add_jobs(Core& core, const Context& context, const Queue& queue, const Send& send,
                   const Arrival& jobs) {
    CMQ_CHECK(queue.role == QueueRole::queue);
    CMQ_CHECK(queue.attributes.results);
    CMQ_CHECK(jobs.count <= send.bodies.size());
    auto* found = find_ticket(core, queue, send.ticket);
    auto& ticket = found ? *found : make_ticket(core, context, queue, send.ticket);
    auto admission = jobs.admission;
    admission.ticket = ticket.id();
    auto job = count_jobs(ticket);
    admission.ticket_offset = queue.next - job;
    renew_ticket(core, ticket);
    ticket.jobs.is_complete = false;
    set_halt_limit(core, queue, send);
    if (auto& control = ticket.jobs.control; control.is_halted() && !control.cancel_from) {
        control.cancel_from = job;
        core.reschedule(ticket);
    }
    const bool is_named = keeps_inputs(ticket);
    if (is_named)
        append_named(core, ticket, jobs);
    else
        append(core.store, ticket, {.count = jobs.count, .first = jobs.first, .sizes = jobs.sizes});
    for (auto at = send.bodies.size() - jobs.count; at < send.bodies.size(); ++at, ++job) {
        const auto entry = entry_at(core, ticket, is_named ? 2 * job + 1 : job);
        ticket.jobs.last = job + admission.ticket_offset;
        entry.block.results.resize(entry.place + 1 - entry.block.base());
        auto& result = entry.result();
        result = {ticket.jobs.last, std::string(send.bodies[at].substr(0, body_start_bytes)),
                  send.attempts};
        result.redeliveries_max = send.redeliveries;
        if (!is_named) continue;
        result.line = send.lines.empty() ? job + 1 : send.lines[at];
        result.digest = xxh3(send.bodies[at]);
    }
    CMQ_CHECK(job == count_jobs(ticket));  // Each job has exactly one result.
    return admission;
}

std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held) {
    if (!queue.attributes.results) return std::nullopt;
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return ReportWanted{};
    const auto& result = entry->result();
    const auto most =
        queue.attributes.dead_letters.empty() ? result.attempts_max + result.redeliveries : 0;
    return ReportWanted{static_cast<std::uint32_t>(queue.attributes.max_message_bytes),
                        result.is_cancelled || entry->is_halted() ? 1 : most,
                        entry->place / (keeps_inputs(entry->ticket) ? 2 : 1) + 1,
                        result.is_redriven};
}

std::optional<Refusal> admit_report(Core& core, const std::optional<Report>& report) {
    if (!report) return std::nullopt;
    core.next_id(report->bodies.size());  // A repair expects an id for each slot of a log entry.
    if (report->bodies.size() != 1 || std::ssize(report->bodies[0]) > max_message_bytes.most)
        return Refusal{Reason::out_of_range, "output"};
    if (report->errors.size() > stderr_bytes_max) return Refusal{Reason::out_of_range, "stderr"};
    return std::nullopt;
}

void note_attempt(Core& core, const Queue& queue, const Held& held, std::string_view reason) {
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return;
    core.store.flush.touch(entry->block);
    entry->result().reason = reason;
    entry->result().run.reset();
}

void note_report(Core& core, const Context& context, const Queue& queue, const Held& held,
                 const Report& report) {
    CMQ_CHECK(report.bodies.size() == 1);  // See admit_report.
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return;
    const auto bytes =
        static_cast<std::uint32_t>(report.bodies.front().size() + report.errors.size());
    const auto quota = result_quota(core, queue);
    core.store.flush.touch(entry->block);
    auto& result = entry->result();
    result.run = report.run;
    result.lacks_output =
        quota && bytes > 0 &&
        charged_usage(core, queue.space).stored_bytes > 2 * static_cast<std::uint64_t>(*quota);
    if (result.lacks_output)
        result.run->is_cut |= !report.bodies.front().empty();
    else
        replace_body(core.store, entry->ticket, entry->place, {context.index, context.slot}, bytes);
}

void conclude_job(Core& core, Queue& queue, const Held& held, JobOutcome outcome) {
    CMQ_CHECK(outcome != JobOutcome::pending);
    const bool has_quota = result_quota(core, queue).has_value();
    if (has_quota) core.wake(queue);  // See deliverable_beyond_quota.
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return;
    core.store.flush.touch(entry->block);
    renew_ticket(core, entry->ticket);
    auto& result = entry->result();
    result.outcome = outcome;
    result.attempts = held.receives;
    ++entry->ticket.jobs.finished;
    if (has_succeeded(result)) ++entry->ticket.jobs.succeeded;
    if (has_quota) entry->ticket.jobs.ended_prefix = skip_finished(core, queue, entry->ticket);
    if (core.format < outcome_format) return;
    auto& control = entry->ticket.jobs.control;
    if (outcome == JobOutcome::cancelled) ++control.cancelled;
    result.is_counted_failure = outcome <= JobOutcome::failed && !has_succeeded(result);
    if (result.is_counted_failure)
        update_halt(core, entry->ticket, control.halt_after, control.failed + 1);
}

bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives) {
    const auto of_job = report_wanted(core, queue, held).value_or(ReportWanted{}).attempts_max;
    const auto of_queue = queue.attributes.max_receives;
    return (of_job > 0 && receives >= of_job) ||
           (of_queue > 0 && receives - held.earlier >= of_queue);
}

std::optional<LeaseOutcome> fail_if_exhausted(Core& core, Queue& queue, Held& held) {
    if (const auto entry = pending_entry(core, queue, held);
        entry && !entry->result().run &&
        entry->result().redeliveries < entry->result().redeliveries_max) {
        core.store.flush.touch(entry->block);
        ++entry->result().redeliveries;
    }
    const auto most = report_wanted(core, queue, held).value_or(ReportWanted{}).attempts_max;
    if (most == 0 || held.receives < most) return std::nullopt;
    if (core.format >= format_19 && !queue.attributes.dead_letters.empty() &&
        dead_letter(core, queue, held, core.clock))
        return dead_letter_outcome(core, queue);
    const bool was_full = !has_room(queue, 1);
    core.track(queue, held.stored.id, Happening::dropped, "the job's last attempt failed");
    conclude_job(core, queue, held, JobOutcome::failed);
    finish(core.store, queue, held, Ending::final_answer, Fate::deleted);
    if (was_full) core.feed(queue);
    return LeaseOutcome{outcomes::failed};
}

void note_dead_letter(Core& core, const Queue& queue, const Held& held, const Queue& to) {
    if (core.format < outcome_format) return;
    const auto entry = pending_entry(core, queue, held);
    if (!entry || !keeps_inputs(entry->ticket)) return;
    core.store.flush.touch(entry->block);
    entry->result().dead_letters = destination_of(to);
    entry->result().dead_letter = is_outbox(to) ? std::nullopt : std::optional(to.next);
}

void note_moved_letter(Core& core, const Queue& from, const Held& held, const Queue& to) {
    if (core.format < outcome_format) return;
    const auto sequence = held.sequence();
    const auto origin =
        core.store.blocks.get(from.id(), sequence / block_messages).origin(sequence);
    auto* queue = origin ? core.find(from.space, origin->queue) : nullptr;
    const auto entry =
        queue ? find_bad_job(core, *queue, held.stored.id) : pending_entry(core, from, held);
    if (!entry || !keeps_inputs(entry->ticket)) return;
    auto& result = entry->result();
    if (queue && (result.dead_letters != from.name || result.dead_letter != sequence)) return;
    core.store.flush.touch(entry->block);
    result.dead_letters = destination_of(to);
    result.dead_letter.reset();
}

void rejoin_ticket(Core& core, Queue& queue, Arrival& arrival) {
    if (core.format < outcome_format || arrival.origin) return;
    const auto entry = find_bad_job(core, queue, {arrival.first.id.value - arrival.earlier});
    if (!entry) return;
    auto& result = entry->result();
    core.store.flush.touch(entry->ticket);
    auto& control = entry->ticket.jobs.control;
    if (result.outcome == JobOutcome::cancelled && control.cancelled > 0) --control.cancelled;
    if (result.is_counted_failure && control.failed > 0 && !control.cancel_from)
        update_halt(core, entry->ticket, control.halt_after, control.failed - 1);
    if (const auto input = input_entry(core, *entry))
        replace_body(core.store, entry->ticket, input->place, arrival.first.body, arrival.sizes[0]);
    arrival.admission = reopen_job(core, queue, *entry, arrival.first.body, arrival.admission);
    result.is_redriven = true;
    if (!result.dead_letter) result.dead_letters.clear();  // This is the one that moved.
}

void set_halt_limit(Core& core, const Queue& queue, const Send& send) {
    if (!send.halt_after) return;
    if (auto* ticket = find_ticket(core, queue, send.ticket))
        update_halt(core, *ticket, *send.halt_after, ticket->jobs.control.failed);
}

bool is_halted_job(Core& core, const Queue& queue, const Held& held) {
    if (core.format < outcome_format) return false;
    const auto entry = pending_entry(core, queue, held);
    return entry &&
           (entry->is_halted() || (core.format >= format_19 && entry->result().is_cancelled));
}

void cancel_held_job(Core& core, Queue& queue, Held& held) {
    const bool was_full = !has_room(queue, 1);
    core.track(queue, held.stored.id, Happening::cancelled);
    conclude_job(core, queue, held, JobOutcome::cancelled);
    finish(core.store, queue, held, Ending::deleted);
    after_removal(core, queue, was_full);
}

std::int64_t cancel_halted_jobs(Core& core, Queue& ticket, std::int64_t budget) {
    constexpr std::int64_t job_cost = 2;  // It changes the ticket and the queue.
    auto& from = ticket.jobs.control.cancel_from;
    if (!from) return budget;
    core.store.flush.touch(ticket);
    auto* queue = queue_of_ticket(core, ticket);
    const auto end = queue != nullptr ? count_jobs(ticket) : 0;
    auto job = std::max(*from, ticket.floors.retention);
    for (; job < end && budget > 0; ++job, budget -= job_cost) {
        const auto entry = result_entry(core, ticket, job);
        if (!entry || !entry->is_halted() || !is_unfinished(core, *queue, *entry)) continue;
        auto& held = take_selected(core.store, *queue, entry->job());
        if (held.phase != HeldPhase::leased) cancel_held_job(core, *queue, held);
    }
    from = job < end ? std::optional(job) : std::nullopt;
    core.reschedule(ticket);
    return std::max<std::int64_t>(budget, 0);
}

std::optional<std::vector<std::uint64_t>> deliverable_beyond_quota(Core& core, Queue& queue) {
    if (!result_quota(core, queue) || quota_allows_bytes(core, queue.space, 0)) return std::nullopt;
    const auto oldest = first_undeleted(core.store, queue);
    if (!oldest || is_reordering(queue)) return std::nullopt;
    std::set<std::uint64_t> firsts;
    for (auto* ticket : tickets_of(core, queue)) {
        if (ticket->jobs.finished >= count_jobs(*ticket) || ticket->jobs.last < *oldest) continue;
        firsts.insert(*oldest);  // Whatever the tickets say, the queue must not stand still.
        if (const auto entry = result_entry(core, *ticket, skip_finished(core, queue, *ticket));
            entry && is_unfinished(core, queue, *entry))
            firsts.insert(entry->result().sequence);
    }
    if (firsts.empty()) return std::nullopt;
    std::vector<std::uint64_t> ready;
    for (const auto sequence : firsts)
        if (const auto* held = queue.held.find(sequence);
            (!held || held->phase == HeldPhase::returned) &&
            !waits_for_group(core.store, queue, sequence))
            ready.push_back(sequence);
    return ready;
}

std::vector<Queue*> tickets_of(Core& core, const Queue& queue) {
    std::vector<Queue*> found;
    if (!queue.attributes.results) return found;
    const std::pair first(space_of(queue.space, Kind::transaction), ticket_name(queue, {}));
    for (auto at = core.tickets.lower_bound(first); at != core.tickets.end(); ++at) {
        if (at->second->space != first.first || !at->second->name.starts_with(first.second)) break;
        found.push_back(at->second);
    }
    return found;
}

void recheck_tickets(Core& core, const Queue& queue) {
    for (auto* ticket : tickets_of(core, queue)) {
        if (!keeps_inputs(*ticket)) continue;
        core.store.flush.touch(*ticket);
        ticket->due.age = core.clock;
        core.reschedule(*ticket);
    }
}

void expire_ticket(Core& core, Queue& ticket, Stamp now) {
    auto* queue = queue_of_ticket(core, ticket);
    const auto expiry = [&] {
        return core.store.time.aged(ticket.modified, ticket_retention(queue, ticket));
    };
    if (expiry() <= now && keeps_inputs(ticket)) {
        if (ticket.jobs.finished >= count_jobs(ticket) || !may_have_jobs(core, queue, ticket))
            return end_ticket(core, ticket, Ending::deleted);
        renew_ticket(core, ticket);
    } else if (expiry() <= now) {
        if (ticket.jobs.finished >= ticket.next) {
            // The drops count with the queue, which outlives the ticket.
            if (queue)
                count_ended_outside(core.store, *queue, Ending::uncollected_result,
                                    ticket.tally.undeleted);
            return end_ticket(core, ticket, Ending::moved);
        }
        // Jobs may have gone only a moment ago, so their sender gets the whole time once more.
        renew_ticket(core, ticket);
        if (!may_have_jobs(core, queue, ticket)) ticket.jobs.finished = ticket.next;
    }
    ticket.due.age = expiry();
}

void end_tickets(Core& core, const Queue& queue) {
    if (!queue.attributes.results) return;
    const auto prefix = ticket_name(queue, {});
    for (auto& [id, other] : core.queues)
        if (other.space == space_of(queue.space, Kind::transaction) && !other.ended &&
            other.name.starts_with(prefix))
            end_ticket(core, other, Ending::purged);
}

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
    if (command.closes && ticket->tally.undeleted == 0) end_ticket(core, *ticket, Ending::deleted);
    core.reschedule(*ticket);
    return Done{};
}

Outcome on(Core& core, const Context& context, const ChangeTicket& command) {
    using enum TicketOperation;
    auto& queue = *CMQ_TRY(core.reach(context, command.queue));
    const auto operation = command.operation;
    if (operation > restart_if_read) return refuse(Reason::out_of_range, "operation");
    if (operation != retry && command.halt_after.has_value() != (operation == set_halt))
        return refuse(Reason::out_of_range, "haltAfter");
    if ((operation <= retry || operation >= mark_printed) && !is_ticket_name(command.ticket))
        return refuse(Reason::out_of_range, "ticket: only a named ticket keeps its inputs");
    auto* ticket = CMQ_TRY(open_ticket(core, context, queue, command.ticket));
    if (operation == end_input) return complete_ticket(core, context, queue, ticket, command);
    if (operation == restart || operation == restart_if_read) {
        if (!ticket) return Moved{};
        const auto& control = ticket->jobs.control;
        if (!control.is_printed && !(control.is_read && operation == restart_if_read))
            return Moved{};
        delete_ticket(core, queue, *ticket);
        return Moved{1};
    }
    if (!ticket) return refuse(Reason::ticket_missing);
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
    std::ranges::sort(tickets, {}, &Queue::id);
    TicketList list{.can_halt = core.format >= outcome_format};
    for (const auto* ticket : tickets) {
        if (ticket->id().value < question.from || !may_name_ticket(core, context, queue, *ticket))
            continue;
        if (list.tickets.size() == result_page_max) {
            list.next = ticket->id().value;
            break;
        }
        list.tickets.push_back(describe_ticket(core, queue, *ticket, context.now));
    }
    return list;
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
        core, *ticket, now,
        {ticket->next, ticket->jobs.finished, ticket->jobs.succeeded, ticket->floors.retention});
    builder.add_in_order(0);
    builder.page.lost_jobs.clear();  // Its clients tell them from the numbers of the others.
    return std::move(builder.page);
}

}  // namespace cmq::broker
