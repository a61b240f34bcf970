#include "broker/apply/apply_results.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "api/limits.h"
#include "api/results.h"
#include "base/hash.h"
#include "base/result.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/quotas.h"
#include "broker/apply/ticket.h"

namespace cmq::broker {
namespace {

std::string ticket_name(const Queue& queue, std::string_view ticket) {
    return queue.name + ticket_separator + std::string(ticket);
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

/// Returns for how many seconds `ticket` is kept, if its queue has this `retention`.
std::int64_t ticket_retention(const Core& core, const Queue& ticket, std::int64_t retention) {
    if (keeps_inputs(ticket)) return retention;
    const bool keeps_results = core.format >= format_20 && ticket.tally.undeleted > 0;
    return keeps_results ? std::max(retention, result_retention) : result_retention;
}

TicketEntry entry_at(Core& core, Queue& ticket, std::uint64_t place) {
    return {ticket, place, core.store.blocks.get(ticket.id(), place / block_messages)};
}

/// Nothing: it was collected, or a repair gave it up.
std::optional<TicketEntry> find_entry(Core& core, Queue& ticket, std::uint64_t place) {
    if (place >= ticket.next || !next_fresh(core.store, ticket, place, place + 1))
        return std::nullopt;
    return entry_at(core, ticket, place);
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

void store_report(Core& core, const Context& context, const Queue& queue, const TicketEntry& entry,
                  const Report& report) {
    CMQ_CHECK(report.bodies.size() == 1);  // See admit_report.
    const auto bytes =
        static_cast<std::uint32_t>(report.bodies.front().size() + report.errors.size());
    const auto quota = result_quota(core, queue);
    core.store.flush.touch(entry.block);
    auto& result = entry.result();
    result.run = report.run;
    result.lacks_output =
        quota && bytes > 0 &&
        charged_usage(core, queue.space).stored_bytes > 2 * static_cast<std::uint64_t>(*quota);
    if (result.lacks_output)
        result.run->is_cut |= !report.bodies.front().empty();
    else
        replace_body(core.store, entry.ticket, entry.place, {context.index, context.slot}, bytes);
}

}  // namespace

Queue* find_ticket(Core& core, const Queue& queue, std::string_view ticket) {
    return core.find(space_of(queue.space, Kind::transaction), ticket_name(queue, ticket));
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

Queue& make_ticket(Core& core, const Context& context, const Queue& queue, std::string_view name) {
    auto& ticket = core.create(space_of(queue.space, Kind::transaction), ticket_name(queue, name));
    auto attributes = usual_attributes();
    attributes.retention = forever;  // An entry must outlast its job; see expire_ticket.
    core.set_attributes(ticket, attributes);
    ticket.created = core.clock;
    ticket.jobs.owner = ticket_owner_for(core, context);
    ticket.jobs.control.parent = parent_series_of(core, context.key);
    ticket.due.age = core.clock + std::chrono::seconds(
                                      ticket_retention(core, ticket, queue.attributes.retention));
    core.reschedule(ticket);
    return ticket;
}

Stamp ticket_expiry(const Core& core, const Queue& ticket, std::int64_t period) {
    const auto kept_for = ticket_retention(core, ticket, period);
    if (kept_for == forever && core.format >= format_20) return never;
    return core.store.time.aged(ticket.modified, std::chrono::seconds(kept_for));
}

void renew_ticket(Core& core, Queue& ticket) {
    CMQ_CHECK(ticket.role == QueueRole::ticket);
    core.store.flush.touch(ticket);
    ticket.modified = core.clock;
    ticket.jobs.control.is_printed = ticket.jobs.control.is_read = false;
}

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

bool may_have_jobs(Core& core, Queue* queue, const Queue& ticket) {
    return queue != nullptr &&
           first_undeleted(core.store, *queue).value_or(UINT64_MAX) <= ticket.jobs.last;
}

std::optional<std::int64_t> result_quota(const Core& core, const Queue& queue) {
    if (!queue.attributes.results || core.format < successor_format) return std::nullopt;
    return core.tenants.quotas_of(queue.space).stored_bytes;
}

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
    if (const auto entry = pending_entry(core, queue, held))
        store_report(core, context, queue, *entry, report);
}

bool note_late_report(Core& core, const Context& context, Queue& queue, MessageId id,
                      const Report& report) {
    const auto entry = find_bad_job(core, queue, id);
    if (!entry || entry->result().outcome != JobOutcome::cancelled) return false;
    renew_ticket(core, entry->ticket);
    store_report(core, context, queue, *entry, report);
    entry->result().reason = outcomes::cancelled;
    return true;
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

void note_purged_attempts(Core& core, const Queue& queue) {
    if (core.format < format_22 || !queue.attributes.results) return;
    for (const auto& [sequence, held] : queue.held.by_sequence()) {
        if (sequence < queue.floors.retention || held.receives == 0) continue;
        if (const auto entry = pending_entry(core, queue, held)) {
            core.store.flush.touch(entry->block);
            entry->result().attempts = held.receives;
        }
    }
}

bool is_last_attempt(Core& core, const Queue& queue, const Held& held, std::uint32_t receives) {
    const auto of_job = report_wanted(core, queue, held).value_or(ReportWanted{}).attempts_max;
    const auto of_queue = queue.attributes.max_receives;
    return (of_job > 0 && receives >= of_job) ||
           (of_queue > 0 && receives - held.earlier >= of_queue);
}

bool has_spare_redelivery(Core& core, const Queue& queue, const Held& held) {
    const auto entry = pending_entry(core, queue, held);
    return entry && queue.attributes.dead_letters.empty() &&
           entry->result().redeliveries < entry->result().redeliveries_max;
}

bool has_pending_result(Core& core, const Queue& queue, const Held& held) {
    return pending_entry(core, queue, held).has_value();
}

bool is_own_job(Core& core, const Context& context, const Queue& queue, const Held& held) {
    const auto entry = pending_entry(core, queue, held);
    return entry && may_name_ticket(core, context, queue, entry->ticket);
}

LeaseOutcome fail_job(Core& core, Queue& queue, Held& held) {
    const bool was_full = !has_room(queue, 1);
    core.track(queue, held.stored.id, Happening::dropped, "the job's last attempt failed");
    conclude_job(core, queue, held, JobOutcome::failed);
    finish(core.store, queue, held, Ending::final_answer,
           core.format >= format_20 ? Fate::gone : Fate::deleted);
    if (was_full) core.feed(queue);
    return LeaseOutcome{outcomes::failed};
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
    return fail_job(core, queue, held);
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
        if (core.format < format_20 && !keeps_inputs(*ticket)) continue;
        core.store.flush.touch(*ticket);
        ticket->due.age = core.clock;
        core.reschedule(*ticket);
    }
}

void expire_ticket(Core& core, Queue& ticket, Stamp now) {
    auto* queue = queue_of_ticket(core, ticket);
    const auto period = queue != nullptr ? queue->attributes.retention : result_retention;
    const auto expiry = [&] { return ticket_expiry(core, ticket, period); };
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

}  // namespace cmq::broker
