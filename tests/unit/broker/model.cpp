#include "model.h"

#include <chrono>
#include <deque>
#include <set>
#include <tuple>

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
        }
        return line;
    }
    std::string operator()(const Deleted& deleted) const {
        std::string line = "deleted but";
        for (const auto handle : deleted.failed) line += " " + std::to_string(handle);
        return line;
    }
    std::string operator()(const Moved& moved) const {
        return "moved " + std::to_string(moved.count);
    }
    std::string operator()(const VisibilityChanged& changed) const {
        return "visible " + text(changed.next_visible);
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

void ModelQueue::conclude(const ModelMessage& message, JobOutcome outcome) {
    if (auto* job = pending(message)) {
        job->result.outcome = outcome;
        job->result.attempts = message.receives;
    }
}

Outcome ModelQueue::results() const {
    if (jobs_sent == 0) return refusal(Reason::ticket_missing);
    Peeked page;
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

void ModelQueue::come_back(ModelMessage& message, Stamp at, std::optional<std::int64_t> wait,
                           bool has_lapsed) {
    auto* job = pending(message);
    if (job && !job->result.run && job->result.redeliveries < job->result.redeliveries_max)
        ++job->result.redeliveries;
    if (job && (job->result.is_cancelled ||
                (attributes.dead_letters.empty() &&
                 message.receives >= job->result.attempts_max + job->result.redeliveries))) {
        conclude(message, JobOutcome::failed);
        message.phase = Phase::done;
        message.until = at;
        ++ledger[Ending::final_answer];
        return;
    }
    if (!wait) {
        wait = attributes.retry_delay;
        for (auto failed = message.earlier + 1; failed < message.receives; ++failed)
            wait = std::min(*wait * 2, attributes.max_retry_delay);
    }
    message.phase = *wait == 0 ? Phase::returned : Phase::delayed;
    message.until = at + seconds(*wait);
    if (!message.by_sqs) return;
    if (!has_lapsed || message.receives - message.earlier >= 3)
        message.requeued.emplace(message.until, next - 1, message.lease);
    else if (attributes.fifo)
        message.requeued.emplace(message.until, std::min(next - 1, message.sequence + 100),
                                 message.lease);
    if (attributes.sqs_redrive && message.receives - message.earlier == attributes.max_receives)
        message.requeued.reset();
}

std::vector<ModelMessage> ModelQueue::pass(Stamp now) {
    if (spent > 0) spent -= std::min(spent, (now - clock).count() * attributes.rate);
    clock = now;
    std::vector<ModelMessage> dead;
    const auto before = present();
    std::erase_if(messages, [&](const auto& message) {
        return message.born + seconds(attributes.retention) <= now;
    });
    ledger[Ending::expired] += before - present();
    while (true) {
        ModelMessage* first = nullptr;
        for (auto& message : messages) {
            const bool waits = message.phase == Phase::leased || message.phase == Phase::delayed;
            if (waits && message.until <= now && (!first || message.until < first->until))
                first = &message;
        }
        if (!first) break;
        if (first->phase == Phase::leased) note_run(*first);
        if (first->phase == Phase::delayed) {
            first->phase = Phase::returned;
        } else if (is_dead(*first) && !attributes.sqs_redrive) {
            dead.push_back(*first);
            dead.back().reason = "timeout";
            messages.erase(messages.begin() + (first - messages.data()));
        } else {
            if (attributes.sqs_redrive) first->reason = "timeout";
            come_back(*first, first->until, {}, true);
        }
    }
    std::erase_if(messages, [&](const auto& message) {
        return message.phase == Phase::done && !rewindable(message, now);
    });
    std::erase_if(dedup, [now](const auto& entry) { return entry.second.expires <= now; });
    return dead;
}

bool ModelQueue::rewindable(const ModelMessage& message, Stamp now) const {
    return message.born + seconds(attributes.rewind) > now;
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

void ModelQueue::lease(ModelMessage& message, std::uint64_t handle, bool by_sqs, Stamp now) {
    constexpr std::size_t handles_max = 8;
    auto& handles = message.earlier_handles;
    if (!by_sqs || !message.by_sqs || message.phase == Phase::fresh || attributes.fifo) {
        handles.clear();
    } else if (message.handle != 0) {
        handles.push_back(message.handle);
    }
    if (handles.size() > handles_max) handles.erase(handles.begin());
    message.handle = handle;
    message.by_sqs = by_sqs;
    if (message.phase == Phase::fresh) message.earlier = message.receives;
    message.phase = Phase::leased;
    message.until = now + seconds(attributes.visibility_timeout);
    ++message.receives;
    if (attributes.rate > 0) spent += message_cost;
    turns[lane_of(message)] = ++leases + 1;
    message.lease = leases;
    if (!message.first_received) message.first_received = now;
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
    moved.reason = message.reason;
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

Outcome Model::apply(const Action& action, Stamp now, LogIndex index, const Outcome& actual) {
    index_ = index;
    if (std::holds_alternative<DeleteMessages>(action) ||
        std::holds_alternative<EditMessage>(action) ||
        std::holds_alternative<ChangeVisibility>(action))
        next_message_ += bodies_of(action).size();
    if (const auto* create = std::get_if<CreateQueue>(&action)) return on(*create, now);
    if (std::holds_alternative<Tick>(action))
        for (auto& [name, queue] : queues_) {
            pass(queue, now);
            queue.is_regrouping = false;
        }
    if (std::holds_alternative<FoundCluster>(action) || std::holds_alternative<Tick>(action))
        return Done{};
    if (const auto* raise = std::get_if<RaiseFormat>(&action)) {
        if (format_ < ledger_format)
            for (auto& [name, queue] : queues_) queue.ledger = {.entered = queue.present()};
        format_ = raise->to;
        return Done{};
    }
    if (const auto* set = std::get_if<SetNamespace>(&action); set && set->quotas.stored_bytes) {
        bytes_max_ = static_cast<std::uint64_t>(*set->quotas.stored_bytes);
        return actual;
    }
    if (const auto* run = std::get_if<RunSchedule>(&action)) return on(*run, now, index);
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
    if (const auto* some = std::get_if<DeleteSelected>(&action)) return on(queue, *some, now);
    if (const auto* some = std::get_if<ReleaseSelected>(&action)) return on(queue, *some, now);
    if (const auto* some = std::get_if<RedriveSelected>(&action)) return on(queue, *some, now);
    if (const auto* set = std::get_if<SetQueueAttributes>(&action)) return on(queue, *set, now);
    if (const auto* send = std::get_if<Send>(&action)) return on(queue, *send, now, index);
    if (const auto* receive = std::get_if<Receive>(&action)) {
        auto allowed = *receive;
        allowed.count =
            static_cast<std::uint32_t>(std::min<std::size_t>(receive->count, queue.allowed()));
        return on(queue, allowed, now, actual);
    }
    if (const auto* remove = std::get_if<DeleteMessages>(&action)) return on(queue, *remove, now);
    if (const auto* change = std::get_if<ChangeVisibility>(&action)) {
        return on(queue, *change, now);
    }
    if (const auto* back = std::get_if<Unreceive>(&action)) return on(queue, *back);
    if (const auto* rewind_ = std::get_if<RewindQueue>(&action)) return on(queue, *rewind_, now);
    if (const auto* collected = std::get_if<DeleteResults>(&action)) {
        std::erase_if(queue.jobs, [&](const auto& job) { return job.place < collected->through; });
        if (collected->closes && queue.jobs.empty()) queue.jobs_sent = 0;
    }
    if (std::holds_alternative<ClearQueue>(action)) {
        queue.ledger[Ending::purged] += queue.present();
        queue.messages.clear();
        if (format_ >= FormatVersion{2}) queue.dedup.clear();
    }
    if (std::holds_alternative<DeleteQueue>(action)) queues_.erase(found);
    return Done{};
}

std::uint64_t Model::stored_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [name, queue] : queues_)
        for (const auto& message : queue.messages) bytes += message.bytes;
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
    queue.attributes = *attributes;
    queue.spent = std::min(queue.spent, burst_of(*attributes));
    if (const auto length = command.attributes.pause) queue.paused_until = now + seconds(*length);
    if (!attributes->results) {
        queue.jobs.clear();
        queue.jobs_sent = 0;
    }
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
    if (send.first_job > 0 && send.first_job + send.bodies.size() <= queue.jobs_sent + 1)
        return Sent{{}, 0, true};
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
    const Sent sent{MessageId{(7ULL << 53) | next_message_}, static_cast<std::uint32_t>(count),
                    false};
    for (std::uint32_t i = 0; i < sent.count; ++i) {
        ModelMessage message{queue.next++, MessageId{(7ULL << 53) | next_message_++},
                             BodyAt{index, i}, now, now + seconds(send.delay)};
        if (send.delay > 0) message.phase = ModelMessage::Phase::delayed;
        message.group = send.properties.group;
        message.until = message.eligible;
        message.priority = send.properties.priority;
        if (format_ >= tenant_format) message.bytes = send.bodies[i].size();
        queue.add(message);
        if (send.ticket.empty()) continue;
        if (queue.jobs_sent == 0) ++next_queue_;
        queue.jobs.push_back({queue.jobs_sent++,
                              message.id,
                              message.body,
                              message.bytes,
                              {message.sequence, {}, send.attempts}});
        queue.jobs.back().result.redeliveries_max = send.redeliveries;
        if (send.first_job == 0) continue;
        queue.jobs.back().input = message;
        queue.jobs.back().bytes = 0;
    }
    if (format_ < FormatVersion{2}) content.clear();
    if (!dedup_id.empty()) queue.dedup[dedup_id] = {sent, now + seconds(dedup_seconds), content};
    return sent;
}

Outcome Model::on(ModelQueue& queue, const Receive& receive, Stamp now, const Outcome& actual) {
    const auto* given = actual ? std::get_if<Received>(&*actual) : nullptr;
    Received received;
    const auto leased_max = static_cast<std::size_t>(options_.held_per_queue_max);
    std::deque<std::uint64_t> in_groups;
    if (queue.attributes.fifo) in_groups = queue.next_in_groups(receive, leased_max);
    while (received.deliveries.size() < receive.count) {
        auto* message = queue.attributes.fifo ? nullptr : queue.next_for_receive(leased_max);
        if (!in_groups.empty()) {
            message =
                &*std::ranges::find(queue.messages, in_groups.front(), &ModelMessage::sequence);
            in_groups.pop_front();
        }
        if (message == nullptr) break;
        if (queue.moves_at_receive(*message)) {
            bury(queue, *message, now);
            continue;
        }
        const auto place = received.deliveries.size();
        const bool known = given != nullptr && place < given->deliveries.size();
        queue.lease(*message, known ? given->deliveries[place].handle.value : 0, receive.sqs_rules,
                    now);
        received.deliveries.push_back(Delivery{message->id, Handle{message->handle}, message->body,
                                               message->born, message->until,
                                               *message->first_received, message->receives});
    }
    if (!received.deliveries.empty()) return received;
    return refusal(queue.ready() > 0 ? Reason::too_many_held : Reason::no_message);
}

Outcome Model::on(ModelQueue& queue, const DeleteMessages& command, Stamp now) {
    Deleted deleted;
    for (const auto handle : command.handles) {
        auto* message = command.may_be_late ? queue.received(handle) : queue.leased(handle);
        if (message == nullptr && command.may_be_late) message = queue.received_earlier(handle);
        if (message != nullptr) {
            queue.note_run(*message, command.report, index_);
            queue.conclude(*message, JobOutcome::succeeded);
        }
        if (message == nullptr) {
            deleted.failed.push_back(handle);
        } else if (queue.rewindable(*message, now)) {
            message->phase = ModelMessage::Phase::done;
        } else {
            queue.messages.erase(queue.messages.begin() + (message - queue.messages.data()));
        }
    }
    queue.ledger[Ending::deleted] += command.handles.size() - deleted.failed.size();
    return deleted;
}

Outcome Model::on(ModelQueue& queue, const ChangeVisibility& change, Stamp now) {
    auto* message = queue.received(change.handle);
    if (message && !message->by_sqs) message = queue.leased(change.handle);
    if (message == nullptr) return refusal(Reason::handle_invalid);
    if (change.delay && change.timeout > 0) return refusal(Reason::delay_out_of_range);
    if (change.dead_letter && queue.attributes.dead_letters.empty())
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
    if (change.timeout != 0) return VisibilityChanged{until};
    queue.note_run(*message, change.report, index_);
    if (!queue.attributes.dead_letters.empty())
        message->reason = change.reason.empty() ? "released" : change.reason;
    if (is_dead) {
        bury(queue, *message, now);
    } else {
        queue.come_back(*message, now, change.delay);
        if (message->phase != ModelMessage::Phase::done) return VisibilityChanged{message->until};
        queue.pass(now);  // drops the failed job, unless a rewind can bring it back
    }
    return VisibilityChanged{until};
}

Outcome Model::on(ModelQueue& queue, const Unreceive& command) {
    for (const auto handle : command.handles) {
        auto* message = queue.leased(handle);
        if (message == nullptr) continue;
        message->phase = ModelMessage::Phase::returned;
        message->handle = 0;
        if (--message->receives == message->earlier) message->first_received.reset();
    }
    return Done{};
}

Outcome ModelQueue::peek_rewind(MessageId to, Stamp now) const {
    if (attributes.rewind == 0) return refusal(Reason::cannot_rewind);
    const auto found = std::find_if(messages.begin(), messages.end(), [to](const auto& message) {
        return message.id == to && !message.is_moved;
    });
    if (found == messages.end()) return refusal(Reason::message_missing);
    if (found->born < rewindable_from(now)) return refusal(Reason::rewind_time);
    const auto from_then = [&](const auto& message) {
        return message.phase == Phase::done && message.born >= found->born;
    };
    return RewindPeeked{found->born, static_cast<std::uint64_t>(std::count_if(
                                         messages.begin(), messages.end(), from_then))};
}

void Model::pass(ModelQueue& queue, Stamp now) { bury(queue, queue.pass(now), now); }

void Model::bury(ModelQueue& queue, std::vector<ModelMessage> dead, Stamp now) {
    for (auto& message : dead) {
        auto& target = queues_.at(queue.attributes.dead_letters);
        ++next_message_;
        queue.conclude(message, JobOutcome::failed);
        target.add_moved(message, queue.name, now);
        ++queue.ledger[Ending::moved];
    }
}

void Model::bury(ModelQueue& queue, const ModelMessage& message, Stamp now) {
    bury(queue, std::vector{message}, now);
    queue.messages.erase(queue.messages.begin() + (&message - queue.messages.data()));
}

Outcome Model::on(ModelQueue& queue, const CancelMessage& command, Stamp now) {
    const auto found = std::ranges::find(queue.messages, command.id, &ModelMessage::id);
    const bool is_delayed =
        found != queue.messages.end() && found->phase == ModelMessage::Phase::delayed;
    const bool may_go = is_delayed || (found != queue.messages.end() && found->ready() &&
                                       !command.delay && !found->is_moved);
    if (!may_go || found->receives > 0) return refusal(Reason::not_delayed);
    const auto due = now + seconds(command.delay.value_or(0));
    if (!command.delay) {
        queue.conclude(*found, JobOutcome::cancelled);
        queue.messages.erase(found);
        ++queue.ledger[Ending::deleted];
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
        target.add_moved(*at, {}, now);
        at = queue.messages.erase(at);
    }
    return Moved{moved, 0, {}, {}};
}

Outcome Model::on(ModelQueue& queue, const ChangeTicket& command, Stamp now) {
    using Phase = ModelMessage::Phase;
    if (queue.jobs_sent == 0) return refusal(Reason::ticket_missing);
    Moved changed;
    for (auto& job : queue.jobs) {
        auto& result = job.result;
        const auto message =
            std::ranges::find(queue.messages, result.sequence, &ModelMessage::sequence);
        const bool waits = result.outcome == JobOutcome::pending && message != queue.messages.end();
        if (command.operation == TicketOperation::retry) {
            if (waits || result.outcome == JobOutcome::succeeded) continue;
            result = {.sequence = queue.next,
                      .attempts_max = result.attempts_max,
                      .redeliveries_max = result.redeliveries_max};
            job.body = job.input->body;
            job.bytes = 0;
            queue.add_moved(*job.input, {}, now);
            ++next_message_;
            ++changed.count;
        } else if (waits && message->phase == Phase::leased &&
                   command.operation == TicketOperation::cancel) {
            result.is_cancelled = true;
        } else if (waits) {
            queue.conclude(*message, JobOutcome::cancelled);
            queue.messages.erase(message);
            ++queue.ledger[Ending::deleted];
            ++changed.count;
        }
    }
    if (command.operation != TicketOperation::remove) return changed;
    queue.jobs.clear();
    queue.jobs_sent = 0;
    return changed;
}

Outcome Model::on(ModelQueue& queue, const DeleteSelected& command, Stamp now) {
    Moved deleted;
    for (const auto& selected : command.messages) {
        const auto found = find_selected(queue, selected);
        if (found == queue.messages.end() || (command.consumes && !found->ready())) continue;
        queue.note_run(*found);
        queue.conclude(*found, command.consumes ? JobOutcome::succeeded : JobOutcome::cancelled);
        if (command.consumes && queue.rewindable(*found, now))
            found->phase = ModelMessage::Phase::done;
        else
            queue.messages.erase(found);
        ++deleted.count;
        ++queue.ledger[Ending::deleted];
    }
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
        queues_.at(found->origin).add_moved(*found, {}, now);
        queue.messages.erase(found);
    }
    return moved;
}

Outcome Model::on(ModelQueue& queue, const RewindQueue& command, Stamp now) {
    if (queue.attributes.rewind == 0) return refusal(Reason::cannot_rewind);
    if (command.to > now || command.to < queue.rewindable_from(now)) {
        return refusal(Reason::rewind_time);
    }
    for (auto& message : queue.messages) {
        if (message.phase != ModelMessage::Phase::done || message.born < command.to) continue;
        message.phase = ModelMessage::Phase::fresh;
        message.eligible = message.born;
        message.requeued.reset();
        ++queue.ledger.restored;
        message.first_received.reset();
        queue.is_regrouping = queue.attributes.fifo || is_ranked(queue.attributes);
    }
    return Done{};
}

}  // namespace cmq::broker::test
