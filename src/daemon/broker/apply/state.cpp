#include "broker/state.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/result.h"
#include "broker/apply/apply_audit.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/apply_tenants.h"
#include "broker/apply/core.h"
#include "broker/apply/quotas.h"
#include "broker/apply/withholding.h"
#include "broker/codec.h"
#include "broker/queue/history_budget.h"
#include "broker/shards/shard_view.h"

namespace cmq::broker {
namespace {

/// Converts the times in a reply from state time to wall time.
struct ToWall {
    const Timeline& time;
    std::chrono::milliseconds stopped_for{0};

    template <class... Stamps>
    void turn(Stamps&... stamps) const {
        ((stamps = time.wall(stamps) + stopped_for), ...);
    }
    /// Makes a copy, as others may point to the same origin.
    void turn(std::shared_ptr<const Origin>& origin) const {
        if (!origin) return;
        auto turned = *origin;
        turn(turned.born);
        if (turned.first_received != Stamp{}) turn(turned.first_received);
        origin = std::make_shared<const Origin>(std::move(turned));
    }
    void turn(std::optional<FailureSummary>& summary) const {
        if (!summary) return;
        for (auto* stamp : {&summary->counted_from, &summary->last_failure, &summary->last_drop})
            if (*stamp) turn(**stamp);
    }
    void operator()(Received& received) const {
        for (auto& one : received.deliveries) {
            turn(one.enqueued, one.next_visible, one.first_received);
            turn(one.origin);
        }
    }
    void operator()(VisibilityChanged& changed) const { turn(changed.next_visible); }
    void operator()(QueueView& view) const {
        turn(view.created, view.modified, view.oldest);
        turn(view.failures);
        if (view.history_since) turn(*view.history_since);
    }
    void operator()(QueuesCounted& all) const {
        for (auto& queue : all.queues) {
            turn(queue.created, queue.modified, queue.oldest);
            turn(queue.failures);
        }
    }
    void operator()(SubscriptionList& all) const {
        for (auto& item : all.subscriptions) turn(item.failures);
    }
    void operator()(OutboxList& all) const {
        for (auto& outbox : all.outboxes) turn(outbox.oldest);
    }
    void operator()(TopicView& view) const { (*this)(view.queue); }
    void operator()(SubscriptionView& view) const {
        (*this)(view.queue);
        turn(view.failed_at, view.next_attempt);
    }
    void operator()(Described& all) const {
        for (auto& queue : all.queues) (*this)(queue);
        for (auto& topic : all.topics) (*this)(topic);
        for (auto& subscription : all.subscriptions) (*this)(subscription);
    }
    void operator()(Peeked& peeked) const {
        for (auto& item : peeked.items) {
            turn(item.enqueued, item.until);
            turn(item.origin);
        }
    }
    void operator()(Watched& watched) const { (*this)(watched.page); }
    /// Not shifted: clients pass it on to RewindQueue.
    void operator()(RewindPeeked& peeked) const {
        peeked.to = time.wall(peeked.to);
        if (peeked.complete_since) peeked.complete_since = time.wall(*peeked.complete_since);
    }
    template <class Timeless>
    void operator()(Timeless&) const {}
};

/// A message from before amazon_format has no salt, as clients already know it by an id without.
std::uint32_t salt_of(const Core& core, MessageId id) {
    const auto counter = counter_in(id.value);
    if (core.format < amazon_format || counter <= core.store.unsalted_ids) return 0;
    constexpr auto seed = UINT64_MAX;  // The keys of handles have the ids of queues as seeds.
    return static_cast<std::uint32_t>(xxh3(core.secret, seed));
}

void add_salts(const Core& core, Reply& reply) {
    if (auto* sent = std::get_if<Sent>(&reply)) sent->salt = salt_of(core, sent->first);
    if (auto* received = std::get_if<Received>(&reply))
        for (auto& one : received->deliveries) one.salt = salt_of(core, one.id);
    if (auto* peeked = std::get_if<Peeked>(&reply))
        for (auto& one : peeked->items) one.salt = salt_of(core, one.id);
}

bool is_served(const Core& core, const Queue& waiting) {
    return !waiting.is_foreign && !core.tenants.quotas_of(waiting.space).is_suspended();
}

PushTarget push_target(Core& core, QueueId id) {
    PushTarget target;
    target.id = id;
    const auto* subscription = core.topics.subscription(id);
    if (!subscription) return target;
    const auto& waiting = core.waiting_for(*subscription);
    if (!is_served(core, waiting)) return target;
    constexpr std::size_t source_name_bytes = stream_source_bytes_max - 21;  // '-' and 20 digits
    target = {id,
              waiting.space,
              waiting.name,
              subscription->protocol,
              subscription->address,
              subscription->secret,
              waiting.name.substr(0, source_name_bytes) + '-' +
                  std::to_string(xxh3(core.secret, id.value)),
              subscription->attributes.parallel,
              subscription->retry,
              subscription->content,
              waiting.tally.leased > 0};
    target.has_dead_letters = !subscription->attributes.dead_letters.empty();
    target.final_4xx = subscription->attributes.final_4xx;
    target.headers = subscription->attributes.headers;
    target.basic_auth = subscription->attributes.basic_auth;
    target.content_type = subscription->attributes.content_type;
    target.confirmation = subscription->attributes.confirmation;
    target.links = subscription->attributes.links;
    target.retry_delays = subscription->attributes.retry_delays;
    target.old_secret = subscription->old_secret;
    return target;
}

}  // namespace

/// The number of customers' queues. It is asked for after every commit, so the namespaces are
/// visited only once a queue has come or gone.
class QueueCount {
public:
    std::uint64_t of(const Core& core) {
        const Version present{core.next_queue, core.names.size()};
        if (std::exchange(version_, present) == present) return count_;
        count_ = 0;
        for (const auto& [space, queues] : core.queues_of)
            if (kind_of(space) == Kind::queue) count_ += static_cast<std::uint64_t>(queues.count);
        return count_;
    }

private:
    using Version = std::pair<std::uint64_t, std::size_t>;
    Version version_{};
    std::uint64_t count_ = 0;
};

struct State::Parts {
    Parts(std::uint64_t group, Rows& rows, const Options& options) : core(group, rows, options) {}
    Core core;
    QueueCount queue_count;
};

State::State(std::uint64_t group, Rows& rows, Options options)
    : parts_(std::make_unique<Parts>(group, rows, options)) {
    CMQ_CHECK(group < 1024);
}
State::~State() = default;

Status State::load() { return parts_->core.load(); }

Outcome State::apply(const Command& command, Stamp stamp, LogIndex index, std::uint32_t& slot) {
    auto& core = parts_->core;
    // The budget is for all commands of an entry. Before version 2 each command had its own.
    if (index > core.applied || core.format < budget_format) core.due_budget = core.due_at_once();
    if (index > core.applied) {  // nobody took them
        core.tracing.events.clear();
        take_notices();
    }
    if (core.tracing.caller != command.caller) core.tracing.caller = command.caller;
    core.clock = std::max(core.clock, stamp);
    core.store.applied_at = core.clock;
    core.applied = std::max(core.applied, index);
    const Context context{command.space, core.clock, index, slot, key_in(command.caller)};
    // Refused ones count too: their bodies lie in the entry all the same.
    slot += static_cast<std::uint32_t>(bodies_of(command.action).size());
    if (auto objection = objection_to(core, command)) return tl::unexpected(*std::move(objection));
    const DirectoryEdit edit(core);
    const CommandAudit audited(core, command);
    auto outcome =
        std::visit([&](const auto& action) { return on(core, context, action); }, command.action);
    core.store.blocks.trim();
    record_for_hold(core, command);
    if (outcome && !is_dry_run(command.action)) {
        record_link(core, context, command.action);
        audited.record(context, *outcome);
    }
    core.tenants.finish(core.shards.version_at(index));
    edit.finish(index);
    if (outcome) add_salts(core, *outcome);
    if (outcome) std::visit(ToWall{core.store.time}, *outcome);
    return outcome;
}

Outcome State::ask(Query query, Stamp now, std::chrono::milliseconds stopped_for) {
    auto& core = parts_->core;
    if (auto objection = objection_to(core, query)) return tl::unexpected(*std::move(objection));
    if (auto* question = std::get_if<PeekRewind>(&query.question))
        if (auto* to = std::get_if<Stamp>(&question->to); to && *to != PeekRewind::oldest)
            *to -= stopped_for;
    if (auto* question = std::get_if<PeekRestore>(&query.question))
        if (question->since != PeekRewind::oldest) question->since -= stopped_for;
    auto outcome = answer(core, query, std::max(core.clock, now));
    if (outcome) add_salts(core, *outcome);
    core.store.blocks.trim();
    if (outcome) std::visit(ToWall{core.store.time, stopped_for}, *outcome);
    return outcome;
}

State::Overview State::overview(std::size_t most, Stamp now) {
    auto& core = parts_->core;
    auto busy = broker::busiest(core, most, std::max(core.clock, now));
    core.store.blocks.trim();
    for (auto& each : busy) ToWall{core.store.time}(each.queue);
    auto namespaces = core.tenants.namespaces();
    for (auto& view : namespaces) view.usage = usage_of(core, view.number);
    return {std::move(busy), std::move(namespaces), shard().ledgers(most), core.store.dropped};
}

TrimHistory State::plan_trim(std::uint64_t budget, Stamp now) {
    auto& core = parts_->core;
    auto trim = choose_cuts(core.store, core.queues, budget, std::max(core.clock, now));
    core.store.blocks.trim();
    return trim;
}

State::OldLimits State::count_old_limits() const {
    auto& core = parts_->core;
    OldLimits counts;
    for (auto& [id, queue] : core.queues) {
        if (queue.ended || queue.is_foreign) continue;
        const auto& its = queue.attributes;
        const bool has_old_size = its.max_message_bytes == max_message_bytes.usual;
        if (const auto* subscription = core.topics.subscription(queue.id())) {
            counts.subscriptions +=
                subscription->lifetime == 0 && !subscription->attributes.sns_rules &&
                (its.retention == topic_retention ||
                 subscription->attributes.max_messages == backlog_messages.usual ||
                 subscription->attributes.max_bytes == backlog_bytes.usual);
        } else if (kind_of(queue.space) == Kind::topic) {
            counts.topics += has_old_size;
        } else if (kind_of(queue.space) == Kind::queue) {
            const auto* undecided = core.undecided(queue);
            // SQS has the same retention, but gives a queue neither that size nor a named period.
            const bool is_like_sqs = its.rewind == 0 || its.rewind_auto || its.sqs_redrive;
            counts.queues += has_old_size || (its.retention == retention.usual && !is_like_sqs) ||
                             (undecided && named_query_limit(*undecided) == max_queries.usual);
        }
    }
    return counts;
}

std::optional<QueueId> State::find(Namespace space, std::string_view queue) const {
    const auto* found = parts_->core.find(space, queue);
    if (found == nullptr) return std::nullopt;
    return found->id();
}

std::optional<Attributes> State::attributes(QueueId queue) const {
    const auto* found = parts_->core.find(queue);
    if (found == nullptr) return std::nullopt;
    return found->attributes;
}

std::uint64_t State::ready(QueueId queue, const Receive* receive) const {
    auto& core = parts_->core;
    auto* found = receive ? core.find(queue) : nullptr;
    if (found == nullptr) return core.ready(queue);
    const auto choice = choose_messages(core, *found, *receive);
    if (choice.only) return std::min<std::uint64_t>(choice.only->size(), core.ready(queue));
    return core.ready(queue, choice.withheld.size());
}

std::uint64_t State::fan_out_of(std::string_view command) const {
    if (!is_publish(command)) return 0;
    const auto decoded = decode(command);
    const auto* publish = decoded ? std::get_if<Publish>(&decoded->action) : nullptr;
    if (!publish) return 0;
    auto& core = parts_->core;
    const auto* queue = core.find(space_of(decoded->space, Kind::topic), publish->topic);
    const auto* topic = queue ? core.topics.find(queue->id()) : nullptr;
    return topic ? topic->subscriptions.size() * publish->bodies.size() : 0;
}

bool State::exceeds_quota(std::string_view command) const {
    auto& core = parts_->core;
    // Attributes count for each body, but are encoded once.
    const auto most = command.size() * static_cast<std::size_t>(long_batch.most);
    if (quota_allows_bytes(core, namespace_in(command), most)) return false;
    const auto decoded = decode(command);
    return decoded && broker::exceeds_quota(core, *decoded);
}

bool State::must_log_receive(QueueId queue, std::uint64_t attempt, Stamp now) const {
    const auto& core = parts_->core;
    auto* found = attempt == 0 ? nullptr : parts_->core.find(queue);
    if (found && !leased_by(*found, attempt, core.clock).empty()) return true;
    const auto* subscription = parts_->core.topics.subscription(queue);
    if (!subscription || subscription->lifetime == 0) return false;
    return now >= subscription->renewed + std::chrono::seconds{subscription->lifetime / 4};
}

std::vector<QueueId> State::take_woken() {
    auto& core = parts_->core;
    for (const auto id : core.woken) {
        const auto at = core.queues.find(id.value);
        if (at != core.queues.end()) at->second.woken = false;
    }
    return std::exchange(core.woken, {});
}

std::vector<TrackEvent> State::take_track() {
    return std::exchange(parts_->core.tracing.events, {});
}
State::Notices State::take_notices() {
    auto& core = parts_->core;
    return {core.audit_log.take_announced(), std::exchange(core.store.new_drops, {})};
}

void State::watch(QueueId queue, std::optional<std::uint64_t> from) {
    auto& watched = parts_->core.store.watched;
    if (from) {
        watched.from[queue] = *from;
    } else {
        watched.from.erase(queue);
        watched.changes.erase(queue);
    }
}

std::map<QueueId, QueueChanges> State::take_changes() {
    auto& store = parts_->core.store;
    auto changes = std::exchange(store.watched.changes, {});
    for (auto& entry : changes) ToWall{store.time}(entry.second.removed);
    return changes;
}

std::vector<PushTarget> State::take_push_changes(bool all) {
    auto& core = parts_->core;
    std::vector<PushTarget> targets;
    if (!all) {
        for (const auto id : core.topics.take_changed()) targets.push_back(push_target(core, id));
        return targets;
    }
    for (const auto& [id, subscription] : core.topics.all())
        if (subscription->is_pushed() && is_served(core, core.waiting_for(*subscription)))
            targets.push_back(push_target(core, id));
    return targets;
}

ShardView State::shard() const { return ShardView(parts_->core); }

std::string_view State::secret() const { return parts_->core.secret; }

std::vector<NodeEntry> State::nodes() const { return parts_->core.directory.nodes(); }

SecretsView State::secrets(const std::optional<std::string>& root_key) const {
    return secrets_of(parts_->core, root_key);
}
TenantsView State::tenants() const { return parts_->core.tenants.view(); }

State::Revisions State::revisions() const {
    const auto& directory = parts_->core.directory;
    return {directory.changes(), directory.is_founded() ? number_of(directory.next_number()) : 0,
            parts_->core.tenants.as_of(), parts_->core.shards.own().version,
            parts_->core.shards.outboxes.revision()};
}

std::optional<Stamp> State::next_due() const {
    const auto& due = parts_->core.due;
    auto next = due.empty() ? never : due.begin()->first;
    if (const auto pause_ends = parts_->core.shards.own().pause_ends; pause_ends != Stamp{})
        next = std::min(next, pause_ends);
    if (next == never) return std::nullopt;
    return next;
}

FormatVersion State::format() const { return parts_->core.format; }
Stamp State::clock() const { return parts_->core.clock; }
const Timeline& State::time() const { return parts_->core.store.time; }
LogIndex State::applied() const { return parts_->core.applied; }
std::uint64_t State::hash() const { return parts_->core.hash(); }
Digest State::digest() const { return digest_of(parts_->core); }

RepairQueryLimits State::query_limits_to_repair() const {
    RepairQueryLimits repair;
    for (const auto& [id, queue] : parts_->core.queues)
        if (queue.limit_needs_repair && !queue.ended)
            repair.limits.emplace_back(queue.id(), queue.attributes.max_receives);
    return repair;
}

bool State::live(LogIndex index) const {
    return index > applied() || parts_->core.store.stripes.live(index);
}

const Stripes& State::stripes() const { return parts_->core.store.stripes; }

LogIndex State::first_live() const {
    const auto first = parts_->core.store.stripes.first_live();
    return first ? *first : LogIndex{applied().value + 1};
}

void State::begin_flush() { parts_->core.store.flush.begin(parts_->core.row()); }

bool State::take_rows(std::size_t count, std::vector<Row>& out) {
    return parts_->core.store.flush.take(count, out);
}

void State::end_flush() {
    auto& store = parts_->core.store;
    store.flush.end(store.blocks.idle());
    store.blocks.trim();
}

std::size_t State::dirty() const { return parts_->core.store.flush.dirty(); }

State::Counts State::counts() const {
    Counts counts;
    const auto& core = parts_->core;
    const auto& [tally, held, steps, deferred] = core.store.totals;
    counts.queues = parts_->queue_count.of(core);
    const auto& foreign = core.store.foreign.tally;
    counts.ready = tally.ready() - foreign.ready();
    counts.in_flight = tally.leased - foreign.leased;
    counts.delayed = tally.delayed - foreign.delayed;
    counts.rewindable = tally.done - foreign.done;
    counts.added_history = core.store.added.messages - core.store.foreign.added.messages;
    counts.added_history_cost = added_history_cost(core.store);
    counts.held_in_memory = held;
    counts.schedules = core.schedules.count();
    counts.next_run = core.schedules.next_run();
    if (const auto* rotation = core.tenants.rotation.find(0)) counts.rotation_step = rotation->step;
    counts.keeps_track =
        (core.traces_all || core.tracing.tracked > 0) && core.format >= topic_format;
    counts.is_still = core.store.time.is_still();
    counts.dead_letters = core.dead_letters;
    counts.steps = steps + core.store.blocks.looked_at();
    counts.blocks_in_memory = core.store.blocks.size();
    return counts;
}

}  // namespace cmq::broker
