#include "broker/apply/apply_results.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "api/limits.h"
#include "api/results.h"
#include "base/result.h"

namespace cmq::broker {
namespace {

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

Queue& make_ticket(Core& core, const Queue& queue, std::string_view name) {
    auto& ticket = core.create(space_of(queue.space, Kind::transaction), ticket_name(queue, name));
    auto attributes = usual_attributes();
    attributes.retention = forever;  // An entry must outlast its job; see expire_ticket.
    core.set_attributes(ticket, attributes);
    ticket.created = core.clock;
    ticket.due.age = core.clock + std::chrono::seconds(result_retention);
    core.reschedule(ticket);
    return ticket;
}

/// Call it before a ticket changes. It postpones the expiry.
void renew_ticket(Core& core, Queue& ticket) {
    CMQ_CHECK(ticket.role == QueueRole::ticket);
    core.store.flush.touch(ticket);
    ticket.modified = core.clock;
}

void end_ticket(Core& core, Queue& ticket, Ending ending) {
    CMQ_CHECK(ticket.role == QueueRole::ticket);
    raise_floor(core.store, ticket, ticket.next, core.clock, ending);
    core.end(ticket, core.clock);
}

struct TicketEntry {
    Queue& ticket;
    std::uint64_t place;  // a sequence of `ticket`
    Block& block;

    JobResult& result() const { return block.results.at(place - block.base()); }
};

TicketEntry entry_at(Core& core, Queue& ticket, std::uint64_t place) {
    return {ticket, place, core.store.blocks.get(ticket.id(), place / block_messages)};
}

std::optional<TicketEntry> pending_entry(Core& core, const Queue& queue, const Held& held) {
    if (!queue.attributes.results) return std::nullopt;
    const auto sequence = held.sequence();
    const auto job =
        core.store.blocks.get(queue.id(), sequence / block_messages).admission(sequence);
    auto* ticket = core.find(job.ticket);
    const auto place = sequence - job.ticket_offset;
    if (!ticket || ticket->role != QueueRole::ticket ||
        !is_there(core.store, *ticket, {Sequence{place}, held.stored.id}))
        return std::nullopt;
    const auto entry = entry_at(core, *ticket, place);
    if (entry.result().outcome != JobOutcome::pending) return std::nullopt;
    return entry;
}

/// It errs towards true, as nothing counts the jobs that a rising floor removes.
bool may_have_jobs(Core& core, Queue* queue, const Queue& ticket) {
    return queue != nullptr &&
           first_undeleted(core.store, *queue).value_or(UINT64_MAX) <= ticket.jobs.last;
}

}  // namespace

std::optional<Refusal> check_jobs(Core& core, const Queue& queue, const Send& send) {
    if (send.ticket.empty()) return std::nullopt;
    if (!is_ticket(send.ticket)) return Refusal{Reason::out_of_range, "ticket"};
    if (!job_attempts.holds(send.attempts)) return Refusal{Reason::out_of_range, "maxAttempts"};
    if (kind_of(queue.space) != Kind::queue)
        return Refusal{Reason::out_of_range, "ticket: a transaction has no result"};
    if (!queue.attributes.results)
        return Refusal{Reason::out_of_range, "ticket: the queue's attribute results is off"};
    const auto others = core.queues_of.find(space_of(queue.space, Kind::transaction));
    if (others != core.queues_of.end() && others->second.count >= tickets_max &&
        !find_ticket(core, queue, send.ticket))
        return Refusal{Reason::too_many_tickets, {}};
    return std::nullopt;
}

Admission add_jobs(Core& core, const Queue& queue, const Send& send, const Arrival& jobs) {
    CMQ_CHECK(queue.role == QueueRole::queue);
    CMQ_CHECK(queue.attributes.results);
    CMQ_CHECK(jobs.count <= send.bodies.size());
    auto* found = find_ticket(core, queue, send.ticket);
    auto& ticket = found ? *found : make_ticket(core, queue, send.ticket);
    auto admission = jobs.admission;
    admission.ticket = ticket.id();
    admission.ticket_offset = queue.next - ticket.next;
    renew_ticket(core, ticket);
    auto place = ticket.next;
    append(core.store, ticket, {.count = jobs.count, .first = jobs.first, .sizes = jobs.sizes});
    for (const auto body : std::span(send.bodies).last(jobs.count)) {
        const auto entry = entry_at(core, ticket, place++);
        ticket.jobs.last = entry.place + admission.ticket_offset;
        entry.block.results.resize(place - entry.block.base());
        entry.result() = {ticket.jobs.last, std::string(body.substr(0, body_start_bytes)),
                          send.attempts};
    }
    CMQ_CHECK(place == ticket.next);  // Each job has exactly one entry.
    return admission;
}

std::optional<ReportWanted> report_wanted(Core& core, const Queue& queue, const Held& held) {
    if (!queue.attributes.results) return std::nullopt;
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return ReportWanted{};
    return ReportWanted{static_cast<std::uint32_t>(queue.attributes.max_message_bytes),
                        queue.attributes.dead_letters.empty() ? entry->result().attempts_max : 0,
                        entry->place + 1};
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
    replace_body(core.store, entry->ticket, entry->place, {context.index, context.slot},
                 static_cast<std::uint32_t>(report.bodies.front().size() + report.errors.size()));
    entry->result().run = report.run;
}

void conclude_job(Core& core, const Queue& queue, const Held& held, JobOutcome outcome) {
    CMQ_CHECK(outcome != JobOutcome::pending);
    const auto entry = pending_entry(core, queue, held);
    if (!entry) return;
    core.store.flush.touch(entry->block);
    renew_ticket(core, entry->ticket);
    auto& result = entry->result();
    result.outcome = outcome;
    result.attempts = held.receives;
    ++entry->ticket.jobs.finished;
    if (outcome == JobOutcome::succeeded && !result.run.value_or(JobRun{}).is_cut)
        ++entry->ticket.jobs.succeeded;
}

bool fail_if_exhausted(Core& core, Queue& queue, Held& held) {
    const auto most = report_wanted(core, queue, held).value_or(ReportWanted{}).attempts_max;
    if (most == 0 || held.receives < most) return false;
    const bool was_full = !has_room(queue, 1);
    core.track(queue, held.stored.id, Happening::dropped, "the job's last attempt failed");
    conclude_job(core, queue, held, JobOutcome::failed);
    finish(core.store, queue, held, Ending::final_answer, Fate::deleted);
    if (was_full) core.feed(queue);
    return true;
}

void expire_ticket(Core& core, Queue& ticket, Stamp now) {
    const auto expiry = [&] {
        return core.store.time.aged(ticket.modified, std::chrono::seconds(result_retention));
    };
    if (expiry() <= now) {
        auto* queue = queue_of_ticket(core, ticket);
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
    if (!ticket) return Done{};
    renew_ticket(core, *ticket);
    raise_floor(core.store, *ticket, std::min(command.through, ticket->next), context.now,
                Ending::deleted);
    sweep(core.store, *ticket, context.now, core.due_at_once());  // frees their bytes at once
    if (command.closes && ticket->tally.undeleted == 0) end_ticket(core, *ticket, Ending::deleted);
    core.reschedule(*ticket);
    return Done{};
}

Outcome read_results(Core& core, Namespace space, const GetResults& question) {
    const auto queue = core.look_up(space, question.queue);
    if (!queue) return tl::unexpected(queue.error());
    auto* ticket = find_ticket(core, **queue, question.ticket);
    if (!ticket) return refuse(Reason::ticket_missing);
    auto place = ticket->floors.retention;
    Peeked page;
    page.ticket = {ticket->next, ticket->jobs.finished, ticket->jobs.succeeded, place};
    const auto end = std::min(ticket->next, place + result_page_max);
    for (std::uint64_t bytes = 0; place < end && bytes < answer_bytes_max; ++place) {
        if (!next_fresh(core.store, *ticket, place, place + 1)) continue;  // A repair gave it up.
        const auto entry = entry_at(core, *ticket, place);
        const auto stored = entry.block.stored(place);
        auto result = entry.result();
        if (result.outcome == JobOutcome::pending) {
            if (is_there(core.store, **queue, {Sequence{result.sequence}, stored.id})) break;
            result.outcome = JobOutcome::gone;
        }
        if (result.outcome > JobOutcome::failed) {  // No attempt decided this.
            result.reason.clear();
            result.run.reset();
        }
        bytes += entry.block.bytes_of(entry.block.bit(place));
        auto& item = page.items.emplace_back();
        item.sequence = Sequence{place};
        item.id = stored.id;
        item.body = stored.body;
        item.result = std::make_shared<const JobResult>(std::move(result));
    }
    page.next = place;
    return page;
}

}  // namespace cmq::broker
