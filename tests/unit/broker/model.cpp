#include "model.h"

#include <chrono>
#include <deque>
#include <set>
#include <tuple>
#include <utility>

namespace cmq::broker::test {
namespace {

using std::chrono::seconds;

constexpr std::int64_t message_cost = 3'600'000;
std::int64_t burst_of(const Attributes& queue) {
    if (queue.burst > 0) return queue.burst * message_cost;
    return queue.rate == 0 ? 0 : std::max(queue.rate * 1'000, message_cost);
}

tl::unexpected<Refusal> refusal(Reason reason) { return tl::unexpected(Refusal{reason, {}}); }

std::string text(Stamp stamp) { return std::to_string(milliseconds_of(stamp)); }
std::string text(BodyAt body) {
    return std::to_string(body.index.value) + "." + std::to_string(body.slot);
}
std::string text(const LeaseOutcome& lease) {
    return " <" + lease.outcome + " " + std::to_string(lease.delay) + " " + lease.dead_letters +
           " " + lease.ended_by + ">";
}
std::string text(const TicketCounts& ticket) {
    return " limit " + std::to_string(ticket.halt_after) + " failed " +
           std::to_string(ticket.failed) + " cancelled " + std::to_string(ticket.cancelled) +
           " unchanged " + std::to_string(ticket.unchanged_for.value_or(-1)) +
           (ticket.is_halted ? " halted" : "") + (ticket.is_printed ? " printed" : "");
}

struct Describe {
    std::string operator()(const Done&) const { return "done"; }
    std::string operator()(const QueueCreated& created) const {
        return "created " + std::to_string(created.id.value);
    }
    std::string operator()(const Sent& sent) const {
        return "sent " + std::to_string(sent.first.value) + " " + std::to_string(sent.count) +
               (sent.duplicate ? " again" : "");
    }
    std::string operator()(const Received& received) const {
        std::string line = "received";
        for (const auto& one : received.deliveries) {
            line += " [" + std::to_string(one.id.value) + " " + text(one.body) + " " +
                    text(one.enqueued) + " " + text(one.next_visible) + " " +
                    text(one.first_received) + " " + std::to_string(one.receives) + "]";
            if (one.report && one.report->is_redriven) line += " redriven";
            if (one.attempt.is_redelivery) line += " redelivered";
            if (one.attempt.is_last) line += " last";
            if (one.attempt.follows_timeout) line += " after a timeout";
            line += " rewound " + std::to_string(one.attempt.rewound_receives);
        }
        return line;
    }
    std::string operator()(const Deleted& deleted) const {
        std::string line = "deleted but";
        for (const auto handle : deleted.failed) line += " " + std::to_string(handle);
        for (const auto& lease : deleted.outcomes) line += text(lease);
        return line;
    }
    std::string operator()(const Moved& moved) const {
        auto line = "moved " + std::to_string(moved.count);
        if (moved.removed_dead_letters > 0)
            line += " removed " + std::to_string(moved.removed_dead_letters);
        for (const auto& letter : moved.remaining)
            line += " [" + std::to_string(letter.job) + " " + std::to_string(letter.id) + " " +
                    letter.queue + " " + letter.reason + "]";
        return line;
    }
    std::string operator()(const VisibilityChanged& changed) const {
        return "visible " + text(changed.next_visible) + text(changed.lease);
    }
    std::string operator()(const AttributesSet& set) const {
        const auto& given = set.attributes;
        return "set " + std::to_string(set.id.value) + " " + std::to_string(given.retention) + " " +
               std::to_string(given.rewind) + " " + std::to_string(given.visibility_timeout);
    }
    std::string operator()(const QueueView& view) const {
        return view.name + " " + text(view.created) + " " + text(view.modified) + " active " +
               std::to_string(view.ready) + " inactive " + std::to_string(view.in_flight) +
               " delayed " + std::to_string(view.delayed) + " retrying " +
               std::to_string(view.retrying.value_or(0)) + " rewindable " +
               std::to_string(view.rewindable) + " oldest " + text(view.oldest) +
               (view.attributes.pause > 0 ? " paused" : "");
    }
    std::string operator()(const QueueList& list) const {
        return "list " + std::to_string(list.total);
    }
    std::string operator()(const Peeked& peeked) const {
        std::string line = "peeked";
        if (peeked.ticket) line += text(*peeked.ticket);
        for (const auto& item : peeked.items) {
            line += " [" + std::to_string(item.sequence.value) + " " +
                    std::to_string(item.id.value) + " " + text(item.body) + " " +
                    std::to_string(static_cast<int>(item.phase)) + " " + text(item.enqueued) + " " +
                    text(item.until) + " " + std::to_string(item.receives) + "]";
            if (const auto& result = item.result)
                line += " outcome " + std::to_string(static_cast<int>(result->outcome)) +
                        " after " + std::to_string(result->attempts) + " status " +
                        (result->run ? std::to_string(result->run->status) : "none");
            if (const auto& origin = item.origin)
                line += " from " + origin->queue + " " + std::to_string(origin->receives) + " " +
                        origin->reason;
        }
        return line;
    }
    std::string operator()(const NodeAdded& added) const {
        return "added " + std::to_string(added.node.value);
    }
    std::string operator()(const NodeList& list) const {
        std::string line = "nodes";
        for (const auto& node : list.nodes) {
            line += " [" + std::to_string(node.node.value) + " " + node.peer_address + " " +
                    node.endpoint + " " + node.zone + "]";
        }
        return line;
    }
    /// What the model knows nothing of.
    template <class Other>
    std::string operator()(const Other&) const {
        return "something else";
    }
    std::string operator()(const RewindPeeked& peeked) const {
        return "rewind to " + text(peeked.to) + " " + std::to_string(peeked.count);
    }
};

std::vector<ModelMessage>::iterator find_selected(ModelQueue& queue, const Selected& selected) {
    return std::ranges::find_if(queue.messages, [&](const ModelMessage& message) {
        return message.sequence == selected.sequence.value && message.id == selected.id &&
               message.phase != ModelMessage::Phase::done;
    });
}

struct QueueOf {
    template <class Command>
    std::string_view operator()(const Command& command) const {
        if constexpr (requires { command.queue; }) return command.queue;
        if constexpr (std::is_same_v<Command, Publish> || std::is_same_v<Command, SetSubscription>)
            return model_backlog;
        return {};
    }
};

}  // namespace

std::string describe(const Outcome& outcome) {
    if (!outcome) return "refused " + std::to_string(static_cast<int>(outcome.error().reason));
    return std::visit(Describe{}, *outcome);
}

std::string_view queue_of(const Action& action) { return std::visit(QueueOf{}, action); }

Stamp ModelQueue::rewindable_from(Stamp now) const {
    return std::chrono::floor<seconds>(now - seconds(attributes.rewind));
}

std::size_t ModelQueue::count(Phase phase) const {
    return static_cast<std::size_t>(
        std::count_if(messages.begin(), messages.end(),
                      [phase](const auto& message) { return message.phase == phase; }));
}

std::size_t ModelQueue::ready() const {
    if (is_regrouping) return 0;
    if (!attributes.fifo) return std::min(allowed(), count(Phase::fresh) + count(Phase::returned));
    return std::min(allowed(), free_groups().size());
}

std::size_t ModelQueue::allowed() const {
    std::int64_t most = clock < paused_until ? 0 : INT64_MAX;
    if (attributes.rate > 0) most = std::min(most, (burst_of(attributes) - spent) / message_cost);
    if (attributes.max_in_flight > 0)
        most = std::min(most,
                        attributes.max_in_flight - static_cast<std::int64_t>(count(Phase::leased)));
    return static_cast<std::size_t>(std::max<std::int64_t>(most, 0));
}

/// A message that SQS received blocks only those behind it.
std::map<std::string, std::deque<const ModelMessage*>> ModelQueue::free_groups() const {
    std::map<std::string, std::deque<const ModelMessage*>> groups;
    for (const auto& message : messages)
        if (!is_regrouping && message.phase != Phase::done)
            groups[message.group].push_back(&message);
    const auto blocks_all = [](const ModelMessage* one) { return !one->ready() && !one->by_sqs; };
    std::erase_if(groups, [&](const auto& group) {
        return !group.second.front()->ready() || std::ranges::any_of(group.second, blocks_all);
    });
    return groups;
}

bool ModelQueue::moves_at_receive(const ModelMessage& message) const {
    return attributes.sqs_redrive && message.phase == Phase::returned && is_dead(message);
}

bool ModelQueue::is_dead(const ModelMessage& message) const {
    return attributes.max_receives > 0 &&
           message.receives - message.earlier >= attributes.max_receives;
}

ModelJob* ModelQueue::pending(const ModelMessage& message) {
    for (auto& job : jobs)
        if (job.result.sequence == message.sequence && job.result.outcome == JobOutcome::pending)
            return &job;
    return nullptr;
}

void ModelQueue::note_run(const ModelMessage& message, const std::optional<Report>& report,
                          LogIndex index) {
    auto* job = pending(message);
    if (job) job->result.run.reset();
    if (!job || !report) return;
    job->result.run = report->run;
    job->body = {index, 0};
    job->bytes = report->bodies[0].size() + report->errors.size();
}

void ModelTicket::count(std::optional<std::uint64_t> limit, std::uint64_t failures) {
    const bool was_halted = is_halted();
    halt_after = limit.value_or(halt_after);
    failed = failures;
    if (is_halted() != was_halted) is_cancelling = is_halted();
    if (is_halted() && !was_halted) ++halts;
}

void ModelTicket::renew(Stamp now) {
    changed = now;
    is_printed = is_read = false;
}

bool ModelQueue::conclude(const ModelMessage& message, JobOutcome outcome) {
    auto* job = pending(message);
    if (!job) return false;
    job->result.outcome = outcome;
    job->result.attempts = message.receives;
    ticket.renew(clock);
    if (has_outcomes && outcome == JobOutcome::cancelled) ++ticket.cancelled;
    job->result.is_counted_failure = has_outcomes && outcome == JobOutcome::failed;
    if (job->result.is_counted_failure) ticket.count({}, ticket.failed + 1);
    return true;
}

void ModelQueue::add_job(const ModelMessage& message, const Send& send) {
    ticket.renew(clock);
    ticket.count(send.halt_after, ticket.failed);
    ticket.is_cancelling = ticket.is_halted();
    ticket.is_complete = false;
    jobs.push_back({jobs_sent++,
                    message.id,
                    message.body,
                    message.bytes,
                    {message.sequence, {}, send.attempts}});
    jobs.back().result.redeliveries_max = send.redeliveries;
    if (send.first_job == 0) return;
    jobs.back().input = message;
    jobs.back().bytes = 0;
}

bool ModelQueue::is_halted(const ModelMessage& message) {
    if (const auto* own = pending(message); has_format_19 && own && own->result.is_cancelled)
        return true;
    const auto* job = ticket.is_halted() ? pending(message) : nullptr;
    return job && !(job->result.is_redriven && job->halts == ticket.halts);
}

ModelMessage& ModelQueue::at(std::uint64_t sequence) {
    return *std::ranges::find(messages, sequence, &ModelMessage::sequence);
}

ModelMessage* ModelQueue::message_of(const ModelJob& job) {
    if (job.result.outcome != JobOutcome::pending) return nullptr;
    const auto found = std::ranges::find(messages, job.result.sequence, &ModelMessage::sequence);
    return found == messages.end() ? nullptr : &*found;
}

void ModelQueue::cancel(const ModelMessage& message) {
    conclude(message, JobOutcome::cancelled);
    messages.erase(messages.begin() + (&message - messages.data()));
    ++ledger[Ending::deleted];
}

DeliveryAttempt ModelQueue::attempt_of(const ModelMessage& message) {
    const auto* job = pending(message);
    const bool ends_job = job && attributes.dead_letters.empty() &&
                          message.receives >= job->result.attempts_max + job->result.redeliveries;
    const bool is_again = message.receives > message.earlier + 1;
    const bool has_spare = job && attributes.dead_letters.empty() &&
                           job->result.redeliveries < job->result.redeliveries_max;
    return {is_again, ends_job || is_dead(message) || (job && job->result.is_cancelled),
            is_again && message.reason == "timeout" && !has_spare, message.earlier};
}

bool ModelQueue::cancel_received(MessageId message_id) {
    const ModelMessage* found = nullptr;
    for (const auto& message : messages) {
        const bool has_lease = message.held() && message.handle != 0;
        if (message.id != message_id || message.phase == Phase::done ||
            (message.is_moved && !has_lease))
            continue;
        if (!found || (found->is_moved && message.lease < found->lease)) found = &message;
    }
    if (!found || found->receives == 0) return false;
    for (auto& receipt : receipts) receipt.is_cancelled |= receipt.id == message_id;
    cancel(*found);
    return true;
}

void ModelQueue::cancel_halted() {
    if (!std::exchange(ticket.is_cancelling, false)) return;
    for (const auto& job : jobs)
        if (const auto* message = message_of(job);
            message && message->phase != Phase::leased && is_halted(*message))
            cancel(*message);
}

void ModelQueue::reopen(ModelJob& job, Stamp now) {
    job.result = {.sequence = next,
                  .attempts_max = job.result.attempts_max,
                  .redeliveries_max = job.result.redeliveries_max,
                  .dead_letter = job.result.dead_letter};
    job.body = job.input->body;
    job.bytes = 0;
    ticket.renew(now);
    add_moved(*job.input, {}, now);
}

void ModelQueue::redrive(const ModelMessage& letter, Stamp now) {
    const auto job = std::ranges::find(jobs, letter.id, &ModelJob::id);
    if (!has_outcomes || job == jobs.end() || !job->input || message_of(*job) ||
        job->result.outcome == JobOutcome::succeeded)
        return add_moved(letter, {}, now);
    if (job->result.is_counted_failure && !ticket.is_cancelling)
        ticket.count({}, ticket.failed - 1);
    if (job->result.outcome == JobOutcome::cancelled && ticket.cancelled > 0) --ticket.cancelled;
    job->input = letter;
    reopen(*job, now);
    job->result.is_redriven = true;
    job->halts = ticket.halts;
}

/// A purged job counts only once no message up to the ticket's last one is left.
bool ModelQueue::have_all_jobs_ended() const {
    std::uint64_t last = 0;
    for (const auto& job : jobs) last = std::max(last, job.result.sequence);
    const auto is_pending = [](const auto& job) {
        return job.result.outcome == JobOutcome::pending;
    };
    return std::ranges::none_of(jobs, is_pending) ||
           std::ranges::none_of(messages, [last](const auto& message) {
               return message.phase != Phase::done && message.sequence <= last;
           });
}

void ModelQueue::drop_ticket() {
    jobs.clear();
    jobs_sent = 0;
    ticket = {};
}

Outcome ModelQueue::results() const {
    if (jobs_sent == 0) return refusal(Reason::ticket_missing);
    Peeked page;
    page.ticket = TicketCounts{.halt_after = ticket.halt_after,
                               .failed = ticket.failed,
                               .cancelled = ticket.cancelled,
                               .is_halted = ticket.is_halted(),
                               .is_printed = ticket.is_printed,
                               .unchanged_for = (clock - ticket.changed) / seconds(1)};
    std::uint64_t count = 0;
    for (auto job : jobs) {
        auto& result = job.result;
        const bool is_pending = result.outcome == JobOutcome::pending;
        if (count++ == result_page_max ||
            (is_pending &&
             std::ranges::count(messages, result.sequence, &ModelMessage::sequence) > 0))
            break;
        if (is_pending) result.outcome = JobOutcome::gone;
        if (is_pending || result.outcome == JobOutcome::cancelled) result.run.reset();
        if (job.input)
            page.items.push_back({Sequence{job.place}, job.id, job.input->body, {}, {}, {}});
        page.items.push_back({Sequence{job.place}, job.id, job.body, {}, {}, {}});
        page.items.back().result = std::make_shared<const JobResult>(result);
    }
    return page;
}

void ModelQueue::note_lease_end(std::uint64_t handle, const char* ended_by, LeaseOutcome outcome) {
    outcome.ended_by = ended_by;
    for (auto& [its_handle, known] : lease_outcomes)
        if (its_handle == handle) known = outcome;
}

LeaseOutcome ModelQueue::fail(ModelMessage& message) {
    conclude(message, JobOutcome::failed);
    mark_deleted(message);
    message.has_failed_for_good = has_format_20;
    ++ledger[Ending::final_answer];
    return {outcomes::failed};
}

LeaseOutcome ModelQueue::come_back(ModelMessage& message, Stamp at,
                                   std::optional<std::int64_t> wait, bool has_lapsed) {
    if (message.is_superseded) return {outcomes::cancelled};
    auto* job = pending(message);
    if (job && !job->result.run && job->result.redeliveries < job->result.redeliveries_max)
        ++job->result.redeliveries;
    if (job && (job->result.is_cancelled || is_halted(message) ||
                (attributes.dead_letters.empty() &&
                 message.receives >= job->result.attempts_max + job->result.redeliveries))) {
        if (has_format_19 && !attributes.dead_letters.empty())
            return {outcomes::dead_lettered, 0, attributes.dead_letters};
        return fail(message);
    }
    if (is_dead(message) && !attributes.sqs_redrive)
        return {outcomes::dead_lettered, 0, attributes.dead_letters};
    if (!wait) {
        wait = attributes.retry_delay;
        for (auto failed = message.earlier + 1; failed < message.receives; ++failed)
            wait = std::min(*wait * 2, attributes.max_retry_delay);
    }
    message.phase = *wait == 0 ? Phase::returned : Phase::delayed;
    message.until = at + seconds(*wait);
    LeaseOutcome outcome{outcomes::retry, *wait};
    if (is_dead(message)) outcome = {outcomes::at_next_receive, *wait, attributes.dead_letters};
    if (!message.by_sqs) return outcome;
    if (!has_lapsed || message.receives - message.earlier >= 3)
        message.requeued.emplace(message.until, next - 1, message.lease);
    else if (attributes.fifo)
        message.requeued.emplace(message.until, std::min(next - 1, message.sequence + 100),
                                 message.lease);
    if (attributes.sqs_redrive && message.receives - message.earlier == attributes.max_receives)
        message.requeued.reset();
    return outcome;
}

std::vector<ModelMessage> ModelQueue::pass(Stamp now) {
    if (spent > 0) spent -= std::min(spent, (now - clock).count() * attributes.rate);
    clock = now;
    cleared = std::max(cleared, now - seconds(attributes.retention));
    std::vector<ModelMessage> dead;
    ledger[Ending::expired] += remove_if(
        [&](const auto& message) { return message.born + seconds(attributes.retention) <= now; });
    while (true) {
        ModelMessage* first = nullptr;
        for (auto& message : messages) {
            const bool waits = message.phase == Phase::leased || message.phase == Phase::delayed;
            if (waits && message.until <= now && (!first || message.until < first->until))
                first = &message;
        }
        if (!first) break;
        if (first->phase == Phase::delayed) {
            first->phase = Phase::returned;
            continue;
        }
        note_run(*first);
        if (has_outcomes || !attributes.dead_letters.empty()) first->reason = "timeout";
        const auto outcome = come_back(*first, first->until, {}, true);
        note_lease_end(first->handle, lease_ends::timeout, outcome);
        if (outcome.outcome == outcomes::cancelled) cancel(*first);
        if (outcome.outcome != outcomes::dead_lettered) continue;
        dead.emplace_back(*first).ends_job = conclude(*first, JobOutcome::failed);
        messages.erase(messages.begin() + (first - messages.data()));
    }
    age_history();
    std::erase_if(dedup, [now](const auto& entry) { return entry.second.expires <= now; });
    return dead;
}

bool ModelQueue::rewindable(const ModelMessage& message, Stamp now) const {
    return message.born + seconds(attributes.rewind) > now;
}

bool ModelQueue::is_added(const ModelMessage& message) const {
    return message.phase == Phase::done && (message.is_old || name == model_backlog);
}

/// The caller then calls age_history, which removes the message if the queue does not keep it.
void ModelQueue::mark_deleted(ModelMessage& message) {
    message.phase = Phase::done;
    message.is_old = false;
    message.deleted = std::chrono::floor<seconds>(has_format_20 ? clock : message.born);
    if (attributes.rewind > 0) message.deleted = std::max(message.deleted, horizon);
    message.missed_before = has_format_20 ? message.deleted + seconds(1) : message.born;
}

std::size_t ModelQueue::remove_if(const std::function<bool(const ModelMessage&)>& is_gone) {
    const auto before = present();
    std::erase_if(messages, [&](const ModelMessage& message) {
        if (!is_gone(message)) return false;
        if (message.phase != Phase::done) return true;
        lost_until = std::max(lost_until, message.missed_before);
        lost_born = std::max(lost_born, message.born);
        return true;
    });
    return before - present();
}

void ModelQueue::age_history() {
    std::erase_if(messages, [](const auto& message) { return message.has_failed_for_good; });
    const bool adds_history = has_format_20 && attributes.rewind > 0;
    if (adds_history) horizon = std::max(horizon, rewindable_from(clock));
    for (auto& message : messages)
        message.is_old |= attributes.rewind_auto || !rewindable(message, clock);
    remove_if([&](const ModelMessage& message) {
        return is_added(message) && (!adds_history || message.deleted < horizon);
    });
}

void ModelQueue::end_added_history() {
    horizon = std::max<Stamp>(horizon, std::chrono::floor<seconds>(clock)) + seconds(1);
    age_history();
}

void ModelQueue::trim_history(Stamp before) {
    horizon = std::max(horizon, before);
    age_history();
}

void ModelQueue::restore(ModelMessage& message) {
    message.phase = Phase::fresh;
    message.eligible = message.born;
    message.requeued.reset();
    message.first_received.reset();
    ++ledger.restored;
    is_regrouping = attributes.fifo || is_ranked(attributes);
}

tl::expected<std::vector<std::uint64_t>, Refusal> ModelQueue::deleted_since(Stamp since) const {
    if (attributes.rewind == 0) return refusal(Reason::cannot_rewind);
    if (since == PeekRewind::oldest) since = rewindable_from(clock);
    if (since > clock || since < rewindable_from(clock)) return refusal(Reason::rewind_time);
    std::vector<std::uint64_t> found;
    for (const auto& message : messages)
        if (message.phase == Phase::done && message.deleted + seconds(1) > since)
            found.push_back(message.sequence);
    return found;
}

ModelMessage* ModelQueue::leased(std::uint64_t handle) {
    for (auto& message : messages) {
        if (message.phase == Phase::leased && message.handle == handle) return &message;
    }
    return nullptr;
}

ModelMessage* ModelQueue::received(std::uint64_t handle) {
    for (auto& message : messages)
        if (message.held() && handle != 0 && message.handle == handle) return &message;
    return nullptr;
}

ModelMessage* ModelQueue::received_earlier(std::uint64_t handle) {
    for (auto& message : messages)
        if (message.held() && std::ranges::count(message.earlier_handles, handle) > 0)
            return &message;
    return nullptr;
}

std::deque<std::uint64_t> ModelQueue::next_in_groups(const Receive& receive,
                                                     std::size_t leased_max) const {
    auto groups = free_groups();
    std::deque<std::uint64_t> taken;
    auto room = std::min<std::size_t>(receive.count, leased_max - count(Phase::leased));
    std::optional<std::string> begun;  // the group of the last message in the answer
    while (room > 0 && !groups.empty()) {
        auto chosen = receive.sqs_rules && begun ? groups.find(*begun) : groups.end();
        if (chosen == groups.end())
            chosen = std::ranges::min_element(groups, {}, [](const auto& group) {
                const auto [time, after, number] = group.second.front()->position();
                return std::pair{after, number};
            });
        auto& rest = chosen->second;
        const auto& message = *rest.front();
        taken.push_back(message.sequence);
        rest.pop_front();
        bool goes_on = !rest.empty() && rest.front()->ready();
        if (!moves_at_receive(message)) {
            --room;
            begun = message.group;
            const bool is_new =
                message.phase == Phase::fresh || message.receives == message.earlier;
            if (goes_on && !receive.sqs_rules)
                goes_on = is_new && rest.front()->phase == Phase::fresh;
        }
        if (!goes_on) groups.erase(chosen);
    }
    return taken;
}

/// Without ranks, the first message that has come back is moved even if a fresh one is older.
ModelMessage* ModelQueue::next_for_receive(std::size_t leased_max) {
    auto* ready = next_ready(leased_max);
    if (ready == nullptr || is_ranked(attributes)) return ready;
    ModelMessage* first = nullptr;
    for (auto& message : messages)
        if (message.phase == Phase::returned && (!first || message.position() < first->position()))
            first = &message;
    return first && moves_at_receive(*first) ? first : ready;
}

std::vector<std::uint64_t> ModelQueue::withheld_from(
    const Receive& receive, std::optional<std::deque<std::uint64_t>>& only) {
    std::vector<std::uint64_t> withheld;
    if (receive.peers.empty() || (attributes.fifo && is_regrouping)) return withheld;
    std::deque<std::uint64_t> others;
    std::set<std::string> groups;
    int examined = 0;
    for (const auto& message : messages) {
        if (message.phase == Phase::done) continue;
        const bool is_first = !attributes.fifo || groups.insert(message.group).second;
        if (message.phase != Phase::returned || message.workers.empty() || ++examined > 64 ||
            !is_first)
            continue;
        const auto rank = [&message](const Worker& worker) {
            return std::tuple(worker.standing == Standing::broken,
                              std::ranges::count(message.workers, worker.id) > 0, worker.standing);
        };
        const auto* job = pending(message);
        const auto next_receive = message.receives + 1;
        const bool is_last =
            (attributes.max_receives > 0 &&
             next_receive - message.earlier >= attributes.max_receives) ||
            (job && (job->result.is_cancelled || is_halted(message) ||
                     (attributes.dead_letters.empty() &&
                      next_receive >= job->result.attempts_max + job->result.redeliveries)));
        const bool may_wait = !receive.just_failed || is_last ||
                              std::ranges::count(*receive.just_failed, message.id) > 0;
        if (may_wait && rank(std::ranges::min(receive.peers, {}, rank)) < rank(receive.worker))
            withheld.push_back(message.sequence);
        else
            others.push_back(message.sequence);
    }
    if (examined > 64 && !withheld.empty()) only = others;
    return withheld;
}

void ModelQueue::lease(ModelMessage& message, bool by_sqs, Stamp now) {
    constexpr std::size_t handles_max = 8;
    auto& handles = message.earlier_handles;
    if (!by_sqs || !message.by_sqs || message.phase == Phase::fresh || attributes.fifo) {
        handles.clear();
    } else if (message.handle != 0) {
        handles.push_back(message.handle);
    }
    if (handles.size() > handles_max) handles.erase(handles.begin());
    if (message.phase == Phase::fresh) message.workers.clear();
    message.by_sqs = by_sqs;
    if (message.phase == Phase::fresh) message.earlier = message.receives;
    message.phase = Phase::leased;
    message.until = now + seconds(attributes.visibility_timeout);
    ++message.receives;
    turns[lane_of(message)] = ++leases + 1;
    message.lease = leases;
    if (!message.first_received) message.first_received = now;
    message.last_received.reset();
    if (has_format_20 || message.receives == message.earlier + 1) message.last_received = now;
}

ModelQueue::Lane ModelQueue::lane_of(const ModelMessage& message) const {
    return {attributes.priorities ? message.priority : 0, attributes.fair ? message.group : ""};
}

/// A new lane takes its turn before the one that was served last.
void ModelQueue::add(const ModelMessage& message) {
    const auto is_alike = [&](const auto& other) { return lane_of(other) == lane_of(message); };
    if (attributes.fair && std::ranges::none_of(messages, is_alike))
        turns[lane_of(message)] = leases;
    messages.push_back(message);
    ++ledger.entered;
}

void ModelQueue::add_moved(const ModelMessage& message, const std::string& origin, Stamp now) {
    ModelMessage moved{next++, message.id, message.body, now, now};
    moved.group = message.group;
    moved.priority = message.priority;
    moved.origin = origin;
    moved.origin_reason = message.reason;
    moved.tried = message.receives;
    moved.is_moved = true;
    moved.bytes = message.bytes;
    add(moved);
}

std::optional<ModelQueue::Lane> ModelQueue::next_lane() const {
    std::map<std::string, std::size_t> in_flight;
    std::map<std::pair<Lane, Phase>, const ModelMessage*> offers;  // a fresh and a returned one
    for (const auto& message : messages) {
        if (message.phase == Phase::leased && attributes.fair) ++in_flight[message.group];
        if (!message.ready()) continue;
        auto& offer = offers[{lane_of(message), message.phase}];
        if (!offer || message.position() < offer->position()) offer = &message;
    }
    std::set<std::tuple<int, std::size_t, std::uint64_t, std::uint64_t, Lane>> ranks;
    for (const auto& [key, offer] : offers) {
        const auto& lane = key.first;
        ranks.emplace(-lane.first, in_flight[lane.second], attributes.fair ? turns.at(lane) : 0,
                      offer->sequence, lane);
    }
    if (ranks.empty()) return std::nullopt;
    return std::get<Lane>(*ranks.begin());
}

ModelMessage* ModelQueue::next_ready(std::size_t leased_max) {
    if (count(Phase::leased) >= leased_max || is_regrouping) return nullptr;
    const auto lane = is_ranked(attributes) ? next_lane() : std::nullopt;
    ModelMessage* best = nullptr;
    for (auto& message : messages) {
        if (!message.ready() || (lane && lane_of(message) != *lane)) continue;
        if (best == nullptr || message.position() < best->position()) best = &message;
    }
    return best;
}

QueueView ModelQueue::view(Stamp now) const {
    QueueView view;
    view.name = name;
    view.attributes.pause = now < paused_until ? 1 : 0;
    view.created = created;
    view.modified = modified;
    view.ready = count(Phase::fresh) + count(Phase::returned);
    view.in_flight = count(Phase::leased);
    view.delayed = count(Phase::delayed);
    view.retrying = std::ranges::count_if(messages, [](const ModelMessage& message) {
        return message.phase == Phase::delayed && message.receives > 0;
    });
    view.rewindable = count(Phase::done);
    view.oldest = now;
    for (const auto& message : messages) {
        if (message.phase != Phase::done) view.oldest = std::min(view.oldest, message.born);
    }
    return view;
}

void Model::raise_format(FormatVersion to, Stamp now) {
    for (auto& [name, queue] : queues_) {
        if (format_ < ledger_format) queue.ledger = {.entered = queue.present()};
        queue.has_outcomes = to >= outcome_format;
        queue.has_format_19 = to >= format_19;
        queue.has_format_20 = to >= format_20;
        queue.uncertain_until = std::chrono::ceil<seconds>(
            std::max(queue.modified, now - seconds(queue.attributes.rewind)));
    }
    format_ = to;
}

std::optional<Outcome> Model::apply_to_all(const Action& action, Stamp now, const Outcome& actual) {
    if (const auto* create = std::get_if<CreateQueue>(&action)) return on(*create, now);
    if (const auto* run = std::get_if<RunSchedule>(&action)) return on(*run, now, index_);
    if (!queue_of(action).empty()) return std::nullopt;
    if (std::holds_alternative<Tick>(action))
        for (auto& [name, queue] : queues_) {
            pass(queue, now);
            queue.cancel_halted();
            queue.is_regrouping = false;
        }
    if (std::holds_alternative<EndAddedHistory>(action))
        for (auto& [name, queue] : queues_) {
            pass(queue, now);
            if (queue.count(ModelMessage::Phase::done) > 0) queue.end_added_history();
        }
    if (const auto* trim = std::get_if<TrimHistory>(&action))
        for (const auto& cut : trim->cuts)
            for (auto& [name, queue] : queues_)
                if (queue.id == cut.queue) queue.trim_history(stamp_of(cut.before * 1'000LL));
    if (const auto* raise = std::get_if<RaiseFormat>(&action)) raise_format(raise->to, now);
    if (const auto* set = std::get_if<SetNamespace>(&action); set && set->quotas.stored_bytes)
        bytes_max_ = static_cast<std::uint64_t>(*set->quotas.stored_bytes);
    if (const auto* command = std::get_if<Subscribe>(&action)) subscribe(*command, now);
    if (std::holds_alternative<CreateTopic>(action)) ++next_queue_;
    if (const auto* become = std::get_if<BecomeShard>(&action)) {
        next_message_ = become->shard.value << shard_shift | counter_in(next_message_);
        next_queue_ |= become->shard.value << shard_shift;
    }
    return actual ? actual : Outcome{Done{}};  // None of these may be refused.
}

void Model::subscribe(const Subscribe& command, Stamp now) {
    (void)on(CreateQueue{model_backlog, {.retention = topic_retention}}, now);
    queues_.at(model_backlog).attributes.max_messages = command.attributes.max_messages.value();
}

Outcome Model::apply(const Action& action, Stamp now, LogIndex index, const Outcome& actual) {
    index_ = index;
    if (std::holds_alternative<DeleteMessages>(action) ||
        std::holds_alternative<EditMessage>(action) ||
        std::holds_alternative<ChangeVisibility>(action))
        next_message_ += bodies_of(action).size();
    if (auto outcome = apply_to_all(action, now, actual)) return *std::move(outcome);
    const auto found = queues_.find(std::string(queue_of(action)));
    if (found == queues_.end()) return refusal(Reason::queue_missing);
    if (std::holds_alternative<AddSchedule>(action)) {
        schedules_[next_queue_++].queue = found->first;
        return Done{};
    }
    auto& queue = found->second;
    pass(queue, now);
    if (const auto* cancel = std::get_if<CancelMessage>(&action)) return on(queue, *cancel, now);
    if (const auto* jobs = std::get_if<ChangeTicket>(&action)) return on(queue, *jobs, now);
    if (const auto* edit = std::get_if<EditMessage>(&action)) return on(queue, *edit);
    if (const auto* move = std::get_if<MoveMessages>(&action)) return on(queue, *move, now);
    if (const auto* some = std::get_if<DeleteSelected>(&action)) return on(queue, *some);
    if (const auto* some = std::get_if<ReleaseSelected>(&action)) return on(queue, *some, now);
    if (const auto* some = std::get_if<RedriveSelected>(&action)) return on(queue, *some, now);
    if (const auto* set = std::get_if<SetQueueAttributes>(&action)) return on(queue, *set, now);
    if (const auto* send = std::get_if<Send>(&action)) return on(queue, *send, now, index);
    if (const auto* receive = std::get_if<Receive>(&action)) return on(queue, *receive, actual);
    if (const auto* remove = std::get_if<DeleteMessages>(&action))
        return on(queue, *remove, actual);
    if (const auto* change = std::get_if<ChangeVisibility>(&action)) {
        return on(queue, *change, now);
    }
    if (const auto* back = std::get_if<Unreceive>(&action)) return on(queue, *back);
    if (const auto* rewind_ = std::get_if<RewindQueue>(&action)) return on(queue, *rewind_, now);
    if (const auto* restore = std::get_if<RestoreMessages>(&action)) return on(queue, *restore);
    if (const auto* publish = std::get_if<Publish>(&action)) return on(queue, *publish, now);
    if (const auto* set = std::get_if<SetSubscription>(&action)) {
        const AttributeChanges changes{.retention = set->attributes.retention,
                                       .rewind = set->attributes.rewind};
        CMQ_TRY(on(queue, SetQueueAttributes{queue.name, changes}, now));
    }
    if (const auto* collected = std::get_if<DeleteResults>(&action)) {
        const auto is_taken = [&](const auto& job) { return job.place < collected->through; };
        if (std::erase_if(queue.jobs, is_taken) > 0 || !queue.has_outcomes) queue.ticket.renew(now);
        if (collected->closes && queue.jobs.empty()) queue.drop_ticket();
    }
    if (std::holds_alternative<ClearQueue>(action)) {
        for (const auto& message : queue.messages)
            if (auto* job = queue.pending(message); job && format_ >= format_22)
                job->result.attempts = message.receives;
        queue.ledger[Ending::purged] += queue.remove_if([](const auto&) { return true; });
        queue.cleared = now;
        if (format_ >= FormatVersion{2}) queue.dedup.clear();
    }
    if (std::holds_alternative<DeleteQueue>(action)) queues_.erase(found);
    return Done{};
}

std::uint64_t Model::stored_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [name, queue] : queues_)
        for (const auto& message : queue.messages)
            if (!queue.is_added(message)) bytes += message.bytes;
    for (const auto& [name, queue] : queues_)
        for (const auto& job : queue.jobs) bytes += job.bytes + (job.input ? job.input->bytes : 0);
    return bytes;
}

Outcome Model::on(const CreateQueue& command, Stamp now) {
    if (queues_.contains(std::string(command.queue))) return refusal(Reason::queue_exists);
    const auto usual = usual_attributes(command.queue, command.attributes);
    const auto attributes = changed(usual, command.attributes);
    if (!attributes) return tl::unexpected(attributes.error());
    auto& queue = queues_[std::string(command.queue)];
    queue.id = QueueId{next_queue_++};
    queue.name = command.queue;
    queue.has_outcomes = format_ >= outcome_format;
    queue.has_format_19 = format_ >= format_19;
    queue.has_format_20 = format_ >= format_20;
    queue.attributes = *attributes;
    queue.created = queue.modified = now;
    return QueueCreated{queue.id};
}

Outcome Model::on(const RunSchedule& command, Stamp now, LogIndex index) {
    auto& [name, next] = schedules_.at(command.id);
    if (next != command.due) return Done{};
    next = command.next;
    const auto queue = queues_.find(name);
    if (command.bodies.empty() || queue == queues_.end()) return Done{};
    pass(queue->second, now);
    (void)on(queue->second, Send{name, 0, {}, command.bodies}, now, index);
    return Done{};
}

Outcome Model::on(ModelQueue& queue, const SetQueueAttributes& command, Stamp now) {
    const auto attributes = changed(queue.attributes, command.attributes);
    if (!attributes) return tl::unexpected(attributes.error());
    const auto is_cut_off = [&](const ModelMessage& message) {
        return message.phase == ModelMessage::Phase::delayed && message.receives == 0 &&
               message.until >= message.born + seconds(attributes->retention);
    };
    if (format_ >= ledger_format && std::ranges::any_of(queue.messages, is_cut_off))
        return refusal(Reason::delay_out_of_range);
    if (queue.has_format_20 && queue.attributes.rewind > 0 && attributes->rewind == 0)
        queue.end_added_history();
    queue.attributes = *attributes;
    queue.spent = std::min(queue.spent, burst_of(*attributes));
    if (const auto length = command.attributes.pause) queue.paused_until = now + seconds(*length);
    if (!attributes->results) queue.drop_ticket();
    queue.modified = now;
    queue.pass(now);
    return AttributesSet{queue.id, queue.attributes};
}

Outcome Model::on(ModelQueue& queue, const Send& send, Stamp now, LogIndex index) {
    if (queue.attributes.fifo && send.delay > 0) return refusal(Reason::delay_out_of_range);
    if (format_ >= content_format && send.delay >= queue.attributes.retention)
        return refusal(Reason::delay_out_of_range);
    if (!send.ticket.empty() && !queue.attributes.results) return refusal(Reason::out_of_range);
    if (send.first_job > queue.jobs_sent + 1) return refusal(Reason::ticket_conflict);
    if (send.first_job > 0 && send.first_job + send.bodies.size() <= queue.jobs_sent + 1) {
        queue.ticket.count(send.halt_after, queue.ticket.failed);
        return Sent{{}, 0, true};
    }
    const std::string dedup_id(send.dedup_id);
    auto content = std::to_string(send.delay);
    for (const auto body : send.bodies) content += '/' + std::string(body);
    if (!dedup_id.empty() && queue.dedup.contains(dedup_id)) {
        const auto& earlier = queue.dedup.at(dedup_id);
        if (!earlier.content.empty() && earlier.content != content)
            return refusal(Reason::dedup_id_used);
        auto sent = earlier.sent;
        sent.duplicate = true;
        return sent;
    }
    const auto delayed = static_cast<std::int64_t>(queue.count(ModelMessage::Phase::delayed));
    const auto count = static_cast<std::int64_t>(send.bodies.size());
    if (send.delay > 0 && delayed + count > options_.held_per_queue_max) {
        return refusal(Reason::too_many_held);
    }
    auto bytes = bytes_max_ == UINT64_MAX ? 0 : stored_bytes();
    for (const auto body : send.bodies) bytes += body.size();
    if (bytes > bytes_max_) return refusal(Reason::queue_full);
    const Sent sent{MessageId{next_message_}, static_cast<std::uint32_t>(count), false};
    for (std::uint32_t i = 0; i < sent.count; ++i) {
        ModelMessage message{queue.next++, MessageId{next_message_++}, BodyAt{index, i}, now,
                             now + seconds(send.delay)};
        if (send.delay > 0) message.phase = ModelMessage::Phase::delayed;
        message.group = send.properties.group;
        message.until = message.eligible;
        message.priority = send.properties.priority;
        if (format_ >= tenant_format) message.bytes = send.bodies[i].size();
        queue.add(message);
        if (send.ticket.empty()) continue;
        if (queue.jobs_sent == 0) ++next_queue_;
        queue.add_job(message, send);
    }
    if (format_ < FormatVersion{2}) content.clear();
    if (!dedup_id.empty()) queue.dedup[dedup_id] = {sent, now + seconds(dedup_seconds), content};
    return sent;
}

/// A full backlog drops its oldest message, and the history before that one.
Outcome Model::on(ModelQueue& queue, const Publish& publish, Stamp now) {
    const auto sent = CMQ_TRY(on(queue, Send{queue.name, 0, {}, publish.bodies}, now, index_));
    while (std::cmp_greater(queue.present(), queue.attributes.max_messages)) {
        const auto oldest = std::ranges::find_if(queue.messages, [](const auto& message) {
                                return message.phase != ModelMessage::Phase::done;
                            })->sequence;
        queue.ledger[Ending::backlog_limit] +=
            queue.remove_if([oldest](const auto& message) { return message.sequence <= oldest; });
        queue.cleared = now;
    }
    return sent;
}

tl::expected<std::vector<std::uint64_t>, Refusal> Model::lease(ModelQueue& queue, Receive receive) {
    using Phase = ModelMessage::Phase;
    receive.count =
        static_cast<std::uint32_t>(std::min<std::size_t>(receive.count, queue.allowed()));
    const auto leased_max = static_cast<std::size_t>(options_.held_per_queue_max);
    const auto is_at_cap = [&] { return queue.count(Phase::leased) >= leased_max; };
    std::optional<std::deque<std::uint64_t>> only;
    const auto withheld = queue.withheld_from(receive, only);
    const bool is_restricted = only.has_value();
    for (const auto sequence : withheld) queue.at(sequence).phase = Phase::delayed;
    if (queue.attributes.fifo && !only) only = queue.next_in_groups(receive, leased_max);
    std::vector<std::uint64_t> leased;
    while (leased.size() < receive.count) {
        auto* message = only ? nullptr : queue.next_for_receive(leased_max);
        if (only && !only->empty()) {
            message = &queue.at(only->front());
            only->pop_front();
        }
        if (message == nullptr) break;
        if (queue.moves_at_receive(*message)) {
            bury(queue, *message, queue.clock);
        } else if (!is_restricted || !is_at_cap()) {
            queue.lease(*message, receive.sqs_rules, queue.clock);
            leased.push_back(message->sequence);
        }
    }
    for (const auto sequence : withheld) queue.at(sequence).phase = Phase::returned;
    if (!leased.empty()) return leased;
    return refusal(queue.ready() > 0 && !is_restricted && is_at_cap() ? Reason::too_many_held
                                                                      : Reason::no_message);
}

Outcome Model::on(ModelQueue& queue, const Receive& receive, const Outcome& actual) {
    const auto* given = actual ? std::get_if<Received>(&*actual) : nullptr;
    std::vector<Delivery> deliveries;
    while (deliveries.empty()) {
        const auto leased = CMQ_TRY(lease(queue, receive));
        for (const auto sequence : leased) {
            auto& message = queue.at(sequence);
            if (queue.is_halted(message)) {
                --message.receives;
                queue.cancel(message);
                continue;
            }
            const bool known = given != nullptr && deliveries.size() < given->deliveries.size();
            message.handle = known ? given->deliveries[deliveries.size()].handle.value : 0;
            if (queue.attributes.rate > 0) queue.spent += message_cost;
            auto& workers = message.workers;
            if (!workers.empty() || receive.worker.id != WorkerId{})
                workers.push_back(receive.worker.id);
            if (workers.size() > 8) workers.erase(workers.begin());
            queue.lease_outcomes.emplace_back(message.handle, LeaseOutcome{outcomes::gone});
            if (queue.lease_outcomes.size() > recent_handles_max) queue.lease_outcomes.pop_front();
            deliveries.push_back({message.id, Handle{message.handle}, message.body, message.born,
                                  message.until, *message.first_received, message.receives});
            deliveries.back().attempt = queue.attempt_of(message);
            queue.receipts.push_back({message.id, message.handle});
            if (queue.receipts.size() > recent_handles_max) queue.receipts.pop_front();
            if (const auto* job = queue.pending(message))
                deliveries.back().report = ReportWanted{.is_redriven = job->result.is_redriven};
        }
    }
    return Received{deliveries};
}

Outcome Model::on(ModelQueue& queue, const DeleteMessages& command, const Outcome& actual) {
    const bool has_failed = command.report && command.report->run.status != 0;
    Deleted deleted;
    for (const auto handle : command.handles) {
        auto* message = command.may_be_late ? queue.received(handle) : queue.leased(handle);
        if (message == nullptr && command.may_be_late) message = queue.received_earlier(handle);
        if (message != nullptr) {
            queue.note_run(*message, command.report, index_);
            const bool is_job =
                queue.conclude(*message, has_failed ? JobOutcome::failed : JobOutcome::succeeded);
            message->has_failed_for_good = is_job && has_failed && queue.has_format_20;
        }
        if (message == nullptr) {
            deleted.failed.push_back(handle);
        } else {
            queue.mark_deleted(*message);
        }
    }
    queue.age_history();
    queue.ledger[Ending::deleted] += command.handles.size() - deleted.failed.size();
    if (!actual) return deleted;
    const auto& given = std::get<Deleted>(*actual).outcomes;
    for (std::size_t at = 0; at < deleted.failed.size(); ++at) {
        auto& outcome = deleted.outcomes.emplace_back(LeaseOutcome{outcomes::not_held});
        if (at < given.size() && given[at] == outcome) continue;  // A restart forgets the rest.
        for (const auto& [handle, known] : queue.lease_outcomes)
            if (handle == deleted.failed[at]) outcome = known;
    }
    return deleted;
}

Outcome Model::on(ModelQueue& queue, const ChangeVisibility& change, Stamp now) {
    auto* message = queue.received(change.handle);
    if (message && !message->by_sqs) message = queue.leased(change.handle);
    if (message == nullptr) return refusal(Reason::handle_invalid);
    if (change.delay && change.timeout > 0) return refusal(Reason::delay_out_of_range);
    const bool fails_job = change.dead_letter && queue.attributes.dead_letters.empty();
    if (fails_job && !(queue.has_format_20 && queue.pending(*message)))
        return refusal(Reason::dead_letters);
    const bool is_dead =
        change.dead_letter || (queue.is_dead(*message) && !queue.attributes.sqs_redrive);
    if (format_ >= ledger_format && !is_dead &&
        now + seconds(change.delay.value_or(0)) >=
            message->born + seconds(queue.attributes.retention))
        return refusal(Reason::delay_out_of_range);
    if (message->phase != ModelMessage::Phase::leased) {
        const auto leased = static_cast<std::int64_t>(queue.count(ModelMessage::Phase::leased));
        if (const auto most = queue.attributes.max_in_flight;
            change.timeout > 0 && most > 0 && leased >= most)
            return refusal(Reason::handle_invalid);
        if (change.timeout > 0 && leased >= options_.held_per_queue_max)
            return refusal(Reason::too_many_held);
        message->phase = ModelMessage::Phase::leased;
        queue.turns[queue.lane_of(*message)] = queue.leases + 1;
    }
    const auto until = now + seconds(change.timeout);
    message->until = until;
    const auto answer = [](Stamp visible, const LeaseOutcome& outcome) {
        return VisibilityChanged{visible, 0, outcome};
    };
    if (change.timeout != 0) return answer(until, {outcomes::extended});
    queue.note_run(*message, change.report, index_);
    if (queue.has_outcomes || !queue.attributes.dead_letters.empty())
        message->reason = change.reason.empty() ? "released" : change.reason;
    const auto outcome = message->is_superseded ? LeaseOutcome{outcomes::cancelled}
                         : fails_job            ? queue.fail(*message)
                         : change.dead_letter   ? LeaseOutcome{outcomes::dead_lettered, 0,
                                                             queue.attributes.dead_letters}
                                                : queue.come_back(*message, now, change.delay);
    queue.note_lease_end(change.handle, lease_ends::release, outcome);
    if (outcome.outcome == outcomes::dead_lettered) bury(queue, *message, now);
    if (outcome.outcome == outcomes::cancelled) queue.cancel(*message);
    // This drops a failed job, unless a rewind can bring it back.
    if (outcome.outcome == outcomes::failed) queue.pass(now);
    return answer(now + seconds(outcome.delay), outcome);
}

Outcome Model::on(ModelQueue& queue, const Unreceive& command) {
    LeaseOutcome last{outcomes::not_held};
    for (const auto handle : command.handles) {
        auto* message = queue.leased(handle);
        const bool is_cancelled = message && (message->is_superseded || queue.is_halted(*message));
        last = {!message       ? outcomes::not_held
                : is_cancelled ? outcomes::cancelled
                               : outcomes::retry};
        if (message == nullptr) continue;
        queue.note_lease_end(handle, lease_ends::take_back, last);
        message->phase = ModelMessage::Phase::returned;
        message->handle = 0;
        if (!message->workers.empty()) message->workers.pop_back();
        if (--message->receives == message->earlier) message->first_received.reset();
        if (is_cancelled) queue.cancel(*message);
    }
    return VisibilityChanged{queue.clock, 0, last};
}

Outcome ModelQueue::peek_rewind(MessageId to, Stamp now) const {
    if (attributes.rewind == 0) return refusal(Reason::cannot_rewind);
    const auto found = std::find_if(messages.begin(), messages.end(), [to](const auto& message) {
        return message.id == to && !message.is_moved;
    });
    if (found == messages.end()) return refusal(Reason::message_missing);
    if (found->born < rewindable_from(now)) return refusal(Reason::rewind_time);
    const auto from_then = [&](const auto& message) {
        return message.phase == Phase::done && rewindable(message, now) &&
               message.born >= found->born;
    };
    return RewindPeeked{found->born, static_cast<std::uint64_t>(std::count_if(
                                         messages.begin(), messages.end(), from_then))};
}

void Model::pass(ModelQueue& queue, Stamp now) { bury(queue, queue.pass(now), now); }

void Model::bury(ModelQueue& queue, std::vector<ModelMessage> dead, Stamp now) {
    for (auto& message : dead) {
        auto& target = queues_.at(queue.attributes.dead_letters);
        ++next_message_;
        if ((message.ends_job || queue.conclude(message, JobOutcome::failed)) && queue.has_outcomes)
            std::ranges::find(queue.jobs, message.id, &ModelJob::id)->result.dead_letter =
                target.next;
        target.add_moved(message, queue.name, now);
        ++queue.ledger[Ending::moved];
    }
}

void Model::bury(ModelQueue& queue, const ModelMessage& message, Stamp now) {
    bury(queue, std::vector{message}, now);
    queue.messages.erase(queue.messages.begin() + (&message - queue.messages.data()));
}

Outcome Model::on(ModelQueue& queue, const CancelMessage& command, Stamp now) {
    if (command.superseded) {
        const auto old = find_selected(queue, {Sequence{*command.superseded}, command.id});
        if (old == queue.messages.end()) return refusal(Reason::not_delayed);
        old->is_superseded = true;
        if (old->phase != ModelMessage::Phase::leased) queue.cancel(*old);
        return Done{};
    }
    if (command.may_be_running && queue.cancel_received(command.id)) return Done{};
    const auto found = std::ranges::find(queue.messages, command.id, &ModelMessage::id);
    const bool is_delayed =
        found != queue.messages.end() && found->phase == ModelMessage::Phase::delayed;
    const bool may_go = is_delayed || (found != queue.messages.end() && found->ready() &&
                                       !command.delay && !found->is_moved);
    if (!may_go || found->receives > 0) return refusal(Reason::not_delayed);
    const auto due = now + seconds(command.delay.value_or(0));
    if (!command.delay) {
        queue.cancel(*found);
        return Done{};
    }
    if (format_ >= content_format && due >= found->born + seconds(queue.attributes.retention))
        return refusal(Reason::delay_out_of_range);
    found->until = found->eligible = due;
    return VisibilityChanged{due};
}

/// All ready ones go back to where they were dead letters.
Outcome Model::on(ModelQueue& queue, const MoveMessages& command, Stamp now) {
    std::uint64_t moved = 0;
    for (auto at = queue.messages.begin(); at != queue.messages.end() && moved < command.count;) {
        if (!at->ready() || at->origin.empty()) {
            ++at;
            continue;
        }
        auto& target = queues_.at(at->origin);
        ++next_message_;
        ++moved;
        ++queue.ledger[Ending::moved];
        target.redrive(*at, now);
        at = queue.messages.erase(at);
    }
    return Moved{moved, 0, {}, {}};
}

void Model::remove_dead_letter(const ModelQueue& queue, const ModelJob& job, Moved& answer) {
    if (!queue.has_outcomes || queue.attributes.dead_letters.empty()) return;
    auto& target = queues_.at(queue.attributes.dead_letters);
    const auto remains = [&](const char* reason) {
        answer.remaining.push_back({job.place + 1, job.id.value, target.name, reason});
    };
    const auto& result = job.result;
    if (result.outcome == JobOutcome::failed && !result.is_counted_failure)
        return remains("olderRelease");
    const auto letter = find_selected(target, {{result.dead_letter.value_or(UINT64_MAX)}, job.id});
    if (letter == target.messages.end()) return;
    if (letter->body != job.input->body) return remains("edited");
    if (letter->phase == ModelMessage::Phase::leased && letter->until > queue.clock)
        return remains("leased");
    target.cancel(*letter);
    ++answer.removed_dead_letters;
}

Moved Model::retry_jobs(ModelQueue& queue, const ChangeTicket& command) {
    Moved retried;
    if (queue.ticket.is_cancelling) {
        queue.cancel_halted();
        return retried;
    }
    for (auto& job : queue.jobs) {
        if (queue.message_of(job) || job.result.outcome == JobOutcome::succeeded) continue;
        remove_dead_letter(queue, job, retried);
        queue.reopen(job, queue.clock);
        ++next_message_;
        ++retried.count;
    }
    queue.ticket.count(command.halt_after, 0);
    queue.ticket.cancelled = 0;
    return retried;
}

Outcome Model::on(ModelQueue& queue, const ChangeTicket& command, Stamp now) {
    using enum TicketOperation;
    auto& ticket = queue.ticket;
    if (queue.jobs_sent == 0 && command.operation != rerun && command.operation != restart &&
        command.operation != restart_if_read)
        return refusal(Reason::ticket_missing);
    Moved changed;
    switch (command.operation) {
        case retry:
            return retry_jobs(queue, command);
        case set_halt:
            ticket.count(command.halt_after, ticket.failed);
            break;
        case end_input:
            if (command.after != queue.jobs_sent) return refusal(Reason::ticket_conflict);
            if (!std::exchange(ticket.is_complete, true) || !queue.has_outcomes) ticket.renew(now);
            break;
        case mark_printed:
        case mark_read:
            if (command.after != queue.jobs_sent || !queue.have_all_jobs_ended() ||
                !(ticket.is_complete || ticket.is_halted()))
                break;
            ticket.is_printed |= command.operation == mark_printed;
            ticket.is_read = true;
            return Moved{1};
        case rerun:
            if (!queue.have_all_jobs_ended() || !(ticket.is_complete || ticket.is_halted())) break;
            queue.drop_ticket();
            return Moved{1};
        case restart:
        case restart_if_read:
            if (!(command.operation == restart ? ticket.is_printed : ticket.is_read)) break;
            queue.drop_ticket();
            return Moved{1};
        case cancel:
        case remove:
            for (auto& job : queue.jobs) {
                const auto* message = queue.message_of(job);
                if (!message) continue;
                job.result.is_cancelled = true;
                if (message->phase == ModelMessage::Phase::leased && command.operation == cancel)
                    continue;
                queue.cancel(*message);
                ++changed.count;
            }
            if (command.operation == remove) queue.drop_ticket();
    }
    return changed;
}

Outcome Model::on(ModelQueue& queue, const DeleteSelected& command) {
    Moved deleted;
    for (const auto& selected : command.messages) {
        const auto found = find_selected(queue, selected);
        if (found == queue.messages.end() || (command.consumes && !found->ready())) continue;
        queue.note_run(*found);
        queue.conclude(*found, command.consumes ? JobOutcome::succeeded : JobOutcome::cancelled);
        if (command.consumes)
            queue.mark_deleted(*found);
        else
            queue.messages.erase(found);
        ++deleted.count;
        ++queue.ledger[Ending::deleted];
    }
    queue.age_history();
    return deleted;
}

Outcome Model::on(ModelQueue& queue, const EditMessage& edit) {
    const auto found = find_selected(queue, edit.message);
    if (found == queue.messages.end()) return refusal(Reason::message_missing);
    if (found->phase == ModelMessage::Phase::leased || found->body != edit.replaced)
        return refusal(Reason::cannot_edit);
    const auto bytes = edit.bodies.front().size();
    if (bytes > found->bytes && stored_bytes() + bytes - found->bytes > bytes_max_)
        return refusal(Reason::queue_full);
    found->body = {index_, 0};
    found->bytes = bytes;
    return Done{};
}

Outcome Model::on(ModelQueue& queue, const ReleaseSelected& command, Stamp now) {
    const auto wait = command.delay.value_or(0);
    std::map<std::uint64_t, Selected> chosen;
    for (const auto& selected : command.messages) {
        const auto found = find_selected(queue, selected);
        if (found == queue.messages.end() || found->ready()) continue;
        const bool is_leased = found->phase == ModelMessage::Phase::leased;
        if (command.only_delayed ? is_leased : found->receives == 0) continue;
        const auto at = static_cast<std::size_t>(&selected - command.messages.data());
        if (!command.attempts.empty() &&
            (is_leased == command.only_delayed || found->receives != command.attempts[at]))
            continue;
        if (now + seconds(wait) >= found->born + seconds(queue.attributes.retention))
            return refusal(Reason::delay_out_of_range);
        chosen[found->sequence] = selected;
    }
    for (const auto& [sequence, selected] : chosen) {
        auto& message = *find_selected(queue, selected);
        if (message.receives == 0) message.until = message.eligible = now;
        if (message.phase == ModelMessage::Phase::leased)
            (void)on(queue, ChangeVisibility{queue.name, message.handle, 0, command.delay}, now);
        else
            queue.come_back(message, now, wait);
    }
    queue.age_history();
    return Moved{chosen.size()};
}

Outcome Model::on(ModelQueue& queue, const RedriveSelected& command, Stamp now) {
    Moved moved;
    for (const auto& selected : command.messages) {
        const auto found = find_selected(queue, selected);
        if (found == queue.messages.end() || found->origin.empty()) continue;
        ++next_message_;
        ++moved.count;
        ++queue.ledger[Ending::moved];
        queues_.at(found->origin).redrive(*found, now);
        queue.messages.erase(found);
    }
    return moved;
}

Outcome Model::on(ModelQueue& queue, const RewindQueue& command, Stamp now) {
    if (queue.attributes.rewind == 0) return refusal(Reason::cannot_rewind);
    if (command.to > now || command.to < queue.rewindable_from(now)) {
        return refusal(Reason::rewind_time);
    }
    for (auto& message : queue.messages)
        if (message.phase == ModelMessage::Phase::done && queue.rewindable(message, now) &&
            message.born >= command.to)
            queue.restore(message);
    return Done{};
}

Outcome Model::on(ModelQueue& queue, const RestoreMessages& command) {
    for (const auto sequence : CMQ_TRY(queue.deleted_since(command.since)))
        queue.restore(queue.at(sequence));
    return Done{};
}

}  // namespace cmq::broker::test
