#include "broker/apply/core.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "api/limits.h"
#include "api/quotas.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/quotas.h"
#include "broker/apply/steering.h"
#include "broker/apply/subscription_limits.h"

namespace cmq::broker {
namespace {

// Floors rise all the time: without a pause a busy queue would need a Tick for each message.
constexpr std::chrono::seconds house_pause{1};
// Reading a block from disk takes as long as ending a few leases.
constexpr std::int64_t block_cost = 4;

/// The refusals for names of one kind of queue, and the parameter that has the name.
struct NameReasons {
    Reason format, missing, exists, too_many;
    const char* field;
    std::int64_t most;
};
const NameReasons& reasons_of(Namespace space) {
    static constexpr NameReasons of_queues{
        Reason::queue_name_format, Reason::queue_missing, Reason::queue_exists,
        Reason::too_many_queues,   "queueName",           queues_max};
    static constexpr NameReasons of_topics{
        Reason::topic_name_format, Reason::topic_missing, Reason::topic_exists,
        Reason::too_many_topics,   "topicName",           topics_max};
    static constexpr NameReasons of_subscriptions{Reason::subscription_name_format,
                                                  Reason::subscription_missing,
                                                  Reason::subscription_exists,
                                                  Reason::too_many_subscriptions,
                                                  "subscriptionName",
                                                  INT64_MAX};  // the topic has a limit
    switch (kind_of(space)) {
        case Kind::topic:
            return of_topics;
        case Kind::subscription:
            return of_subscriptions;
        case Kind::queue:
        case Kind::transaction:
            break;
    }
    return of_queues;
}

/// The name of a subscription's queue has two parts, which were checked when it was created.
bool is_name(Namespace space, std::string_view name) {
    if (kind_of(space) == Kind::topic) return is_topic_name(name);
    return kind_of(space) == Kind::subscription || is_queue_name(name);
}

/// Housekeeping that nobody waits for is done for all queues together, once a second.
Stamp due_of(const Queue& queue, FormatVersion format) {
    auto house = std::min({queue.due.retention, queue.due.rewind, queue.due.age});
    if (queue.dedup.sends) house = std::min(house, queue.dedup.sends->due().value_or(never));
    if (house != never) house = std::chrono::ceil<std::chrono::seconds>(house);
    if (queue.ended || needs_sweep(queue) || (format >= topic_format && has_many_rewinds(queue)))
        house = queue.due.sweep;
    auto due = std::max(house, queue.due.sweep);
    if (const auto waking = queue.held.first_waking()) due = std::min(due, waking->first);
    if (!queue.ended) due = std::min({due, queue.due.attend, queue.throttle.opens});
    if (queue.swept.regroup_from != Group::none || queue.restore)
        due = std::min(due, queue.due.sweep);
    if (queue.jobs.control.cancel_from) due = std::min(due, queue.modified);  // at once
    return due;
}

/// Has the leader look at the receives that wait for `queue`. That is no part of the state.
void wake_receives(Core& core, Queue& queue) {
    if (!std::exchange(queue.woken, true)) core.woken.push_back(queue.id());
}

}  // namespace

void sort_free_memory() {
    constexpr std::size_t large = 4'096;
    void* volatile piece = std::malloc(large);  // volatile: or the compiler leaves it out
    std::free(piece);
}

std::size_t QueueNameHash::operator()(const QueueName& name) const {
    std::uint64_t hash = 0xcbf29ce484222325U ^ name.space.value;
    for (const char c : name.name) {
        const auto byte = static_cast<unsigned char>(c);
        const auto low = byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte;
        hash = (hash ^ static_cast<std::uint64_t>(low)) * 0x100000001b3U;
    }
    return static_cast<std::size_t>(hash);
}

namespace {

/// Returns the space in which `source` is listed as a source of dead letters.
Namespace listed_in(const Queue& source) {
    const bool is_subscription = kind_of(source.space) == Kind::subscription;
    return is_subscription ? space_of(source.space, Kind::queue) : source.space;
}

}  // namespace

const std::set<QueueId>& DeadLetterSources::of(const Queue& target) const {
    static const std::set<QueueId> none;
    const auto found = by_target_.find({target.space, target.name});
    return found == by_target_.end() ? none : found->second;
}

void DeadLetterSources::add(const Queue& source) {
    const auto& to = source.attributes.dead_letters;
    if (!to.empty()) by_target_[{listed_in(source), to}].insert(source.id());
}

void DeadLetterSources::remove(const Queue& source) {
    const auto found = by_target_.find({listed_in(source), source.attributes.dead_letters});
    if (found == by_target_.end()) return;
    found->second.erase(source.id());
    if (found->second.empty()) by_target_.erase(found);
}

Queue* Core::find(Namespace space, std::string_view name) {
    const auto at = names.find(QueueName{space, name});
    return at != names.end() && at->second->name == name ? at->second : nullptr;
}

std::uint64_t skipped(std::uint64_t counter, Stamp now) {
    constexpr std::int64_t latest = (std::int64_t{1} << 52) / 1'000;  // leaves half of all ids
    const auto to =
        static_cast<std::uint64_t>(std::clamp(milliseconds_of(now), {}, latest) * 1'000);
    return counter < to ? to : counter + (std::uint64_t{1} << 32);
}

MessageId Core::next_id(std::uint64_t count) {
    const MessageId id{shards.message_prefix() | next_message};
    next_message += count;
    return id;
}

Queue* Core::find(QueueId id) {
    const auto at = queues.find(id.value);
    return at != queues.end() && !at->second.ended ? &at->second : nullptr;
}

tl::expected<Queue*, Refusal> Core::look_up(Namespace space, std::string_view name) {
    if (auto* queue = find(space, name)) return queue;
    const auto& reasons = reasons_of(space);
    return refuse(is_name(space, name) ? reasons.missing : reasons.format, reasons.field);
}

std::optional<Refusal> Core::check_new(Namespace space, std::string_view name) const {
    const auto& reasons = reasons_of(space);
    if (tenants.is_deleted(space))
        return Refusal{Reason::key_refused, {}};  // since it was admitted
    if (!is_name(space, name)) return Refusal{reasons.format, reasons.field};
    if (format < sqs_format && kind_of(space) != Kind::subscription && !is_plain_name(name))
        return Refusal{Reason::format_too_old, {}};
    if (format < amazon_format && kind_of(space) == Kind::topic && !is_queue_name(name))
        return Refusal{Reason::format_too_old, {}};
    if (names.contains(QueueName{space, name})) return Refusal{reasons.exists, reasons.field};
    if (!quota_allows_another(*this, space))
        return Refusal{reasons.too_many, std::string(quota_field)};
    const auto others = queues_of.find(space);
    if (others == queues_of.end() || others->second.count < reasons.most) return std::nullopt;
    return Refusal{reasons.too_many, {}};
}

tl::expected<Queue*, Refusal> Core::reach(const Context& context, std::string_view name) {
    auto queue = look_up(context.space, name);
    if (!queue) return queue;
    fire_due(**queue, context.now);
    if (kind_of(context.space) == Kind::subscription) renew(**queue, context.now);
    return queue;
}

void Core::fire_due(Queue& queue, Stamp now) {
    const auto floor = queue.floors.retention;
    expire_messages(*this, queue, now);
    const bool keeps_order = queue.in_order || queue.groups;
    if (keeps_order && queue.floors.retention != floor) wake(queue);  // expired ones held up others
    // A receive must find what is due, even if earlier commands of the entry used up the budget.
    const auto allowed = std::max(due_budget, batch.most);
    auto left = allowed;
    if (queue.groups && needs_sweep(queue)) {  // expired messages block their groups
        left = sweep(store, queue, now, left);
        wake(queue);
    }
    if (const auto first = queue.held.first_waking(); first && first->first <= now) {
        const auto asked = std::exchange(tracing.caller, {});
        fire_waking(queue, now, left);
        tracing.caller = asked;
    }
    if (auto* dedup = queue.dedup.sends.get()) {
        while (left > 0 && dedup->expire_one(store.flush, now)) --left;
    }
    due_budget -= allowed - left;
    // Needed even if the command is refused: what was due is done.
    reschedule(queue);
}

Queue& Core::create(Namespace space, std::string_view name) {
    const Key key{next_queue++, 0};
    auto& queue = queues.try_emplace(key.major, key, store.totals).first->second;
    queue.set_name(space, name);
    if (format >= ledger_format) queue.ledger.emplace();
    if (format >= format_20) queue.floors.undated = 0;
    store.flush.add(queue);
    link(queue);
    restart_flow(*this, queue);
    return queue;
}

namespace {

/// Whether `queue` is found by its name, and counts towards the quota or limit of its space.
bool is_named_in_space(const Queue& queue) {
    switch (queue.role) {
        case QueueRole::queue:
        case QueueRole::topic:
        case QueueRole::subscription:
        case QueueRole::transactions:
        case QueueRole::ticket:
            return true;
        case QueueRole::outbox:
            break;
    }
    return false;
}

void add_to_indexes(Core& core, Queue& queue) {
    if (!is_named_in_space(queue))
        return core.shards.outboxes.add(queue.space, queue.name, queue.id());
    core.names.emplace(QueueName{queue.space, queue.name}, &queue);
    if (queue.role == QueueRole::ticket) core.tickets[{queue.space, queue.name}] = &queue;
    core.dead_letter_sources.add(queue);
    auto& siblings = core.queues_of[queue.space];
    ++siblings.count;
    siblings.listing.reset();
}

void remove_from_indexes(Core& core, const Queue& queue) {
    if (!is_named_in_space(queue)) return core.shards.outboxes.remove(queue.space, queue.name);
    core.shards.outboxes.note_change();  // It may leave an orphan.
    core.names.erase(QueueName{queue.space, queue.name});
    core.tickets.erase({queue.space, queue.name});
    core.dead_letter_sources.remove(queue);
    auto& siblings = core.queues_of.at(queue.space);
    siblings.listing.reset();
    if (--siblings.count == 0) core.queues_of.erase(queue.space);
}

}  // namespace

void set_foreign(Core& core, Queue& queue, bool is_foreign) {
    if (std::exchange(queue.is_foreign, is_foreign) == is_foreign) return;
    is_foreign ? remove_from_indexes(core, queue) : add_to_indexes(core, queue);
}

void Core::link(Queue& queue) {
    queue.handles.emplace(secret, queue.id());
    note_expiry_rule(*this, queue);
    if (!queue.ended) {
        add_to_indexes(*this, queue);
        tracing.tracked += queue.attributes.trace;
    }
    reschedule(queue);
}

void Core::end(Queue& queue, Stamp now) {
    streams.forget(queue.id());
    tenants.links.erase(queue.id().value);
    if (topics.find(queue.id())) topics.remove(queue.id());
    if (topics.subscription(queue.id())) topics.unsubscribe(queue.id());
    if (!std::exchange(queue.is_foreign, false)) remove_from_indexes(*this, queue);
    auto attributes = queue.attributes;
    attributes.dead_letters.clear();
    attributes.max_receives = attributes.max_age = 0;
    attributes.trace = attributes.sqs_redrive = false;
    set_attributes(queue, attributes);
    store.flush.touch(queue);
    queue.ended = true;
    // The youngest block stayed while more messages could come, even if it had been swept.
    if (queue.next > 0)
        queue.swept.retention =
            std::min(queue.swept.retention, (queue.next - 1) & ~std::uint64_t{63});
    queue.due.sweep = now;
    wake(queue);
    reschedule(queue);
}

void Core::note(const Queue& queue, MessageId id, Happening what, std::string detail) {
    tracing.events.push_back({what, space_of(queue.space, Kind::queue), queue.name, id,
                              store.time.wall(clock), tracing.caller, std::move(detail)});
}

void Core::track_as_one(const Queue& queue, std::span<const MessageId> ids, Happening what) {
    if (ids.empty()) return;
    std::vector<IdRun> runs;
    for (const auto id : ids) {
        if (runs.empty() || runs.back().last + 1 != id.value) runs.push_back({id.value, id.value});
        runs.back().last = id.value;
    }
    auto detail = counted(ids.size(), "message") + ':';
    for (const auto& [first, last] : runs)
        detail += ' ' + std::to_string(first) + (last == first ? "" : '-' + std::to_string(last));
    note(queue, ids.front(), what, std::move(detail));
    tracing.events.back().runs = std::move(runs);
}

void Core::wake(Queue& queue) {
    if (queue.attributes.max_age > 0 && queue.due.age == never) {
        store.flush.touch(queue);
        queue.due.age = clock;
    }
    wake_receives(*this, queue);
}

void Core::reschedule(Queue& queue) {
    if (queue.attributes.max_in_flight > 0) wake_receives(*this, queue);  // A lease may have ended.
    const bool rests = queue.is_foreign && store.options.planted != Planted::frozen_timers_run;
    const auto wanted = rests ? never : due_of(queue, format);
    if (wanted == queue.due.listed) return;
    if (queue.due.listed != never) due.erase({queue.due.listed, queue.key.major});
    if (wanted != never) due.emplace(wanted, queue.key.major);
    queue.due.listed = wanted;
}

std::int64_t Core::due_at_once() const {
    return format < budget_format ? due_at_once_max : due_at_once_max / 2;
}

namespace {

/// Raises the floors, which cannot stop half-way, and takes the blocks read off the budget. Without
/// any left, other queues wait for the next tick.
void charge_floors(Core& core, Queue& queue, Stamp now, std::int64_t& budget) {
    const auto before = core.store.blocks.looked_at();
    expire_messages(core, queue, now);
    if (core.format < budget_format) return;
    const auto blocks = static_cast<std::int64_t>(core.store.blocks.looked_at() - before);
    budget = std::max<std::int64_t>(budget - blocks * block_cost, 0);
}

std::int64_t keep_house(Core& core, Queue& queue, Stamp now, std::int64_t budget) {
    core.store.flush.touch(queue);
    if (!queue.ended && queue.throttle.opens <= now) update_throttle(core, queue);
    if (!queue.ended && queue.due.attend <= now) budget = core.attend(queue, now, budget);
    const auto floor = queue.floors.retention;
    if (!queue.ended) charge_floors(core, queue, now, budget);
    if (queue.in_order && queue.floors.retention != floor) core.wake(queue);
    core.fire_waking(queue, now, budget);
    while (queue.dedup.sends && budget > 0 && queue.dedup.sends->expire_one(core.store.flush, now))
        --budget;
    budget = restore_some(core, queue, budget);
    budget = sweep(core.store, queue, now, budget);
    if (core.format >= topic_format) budget = settle_rewinds(core.store, queue, budget);
    if (queue.groups) {
        if (!queue.restore) budget = queue.groups->catch_up(core.store, queue, budget);
        core.wake(queue);  // what was swept may have held up others
    }
    budget = cancel_halted_jobs(core, queue, budget);
    if (queue.due.age <= now && queue.role == QueueRole::ticket) expire_ticket(core, queue, now);
    if (!queue.ended && queue.due.age <= now) budget = core.bury_due(queue, now, budget);
    budget = dead_letter_expired(core, queue, now, budget);
    queue.due.sweep = budget > 0 ? std::chrono::ceil<std::chrono::seconds>(now + house_pause) : now;
    return budget;
}

/// True: nothing is left of the ended queue.
bool clear_away(Core& core, Queue& queue, std::int64_t& budget) {
    for (; queue.dedup.sends && !queue.dedup.sends->empty() && budget > 0; --budget) {
        queue.dedup.sends->drop_one(core.store.flush);
    }
    const bool has_dedup = queue.dedup.sends && !queue.dedup.sends->empty();
    if (needs_sweep(queue) || has_dedup) return false;
    while (queue.groups && budget > 0 && queue.groups->drop_one(core.store.flush)) --budget;
    if (queue.groups && queue.groups->size() > 0) return false;
    if (queue.due.listed != never) core.due.erase({queue.due.listed, queue.key.major});
    core.store.flush.forget(queue);
    core.queues.erase(queue.key.major);
    return true;
}

}  // namespace

void Core::tick(Stamp now) {
    if (shards.own().pause_ends != Stamp{} && !shards.is_paused(now))
        shards.edit_own().pause_ends = {};
    auto budget = due_at_once();
    while (budget > 0 && !due.empty() && due.begin()->first <= now) {
        auto& queue = queues.at(due.begin()->second);
        budget = keep_house(*this, queue, now, budget - 1);
        if (!queue.ended || !clear_away(*this, queue, budget)) reschedule(queue);
    }
    sort_free_memory();
}

bool is_reordering(Queue& queue) {
    return is_ranked(queue.attributes) && queue.tally.ready() > 0 && !queue.groups->offer(queue);
}

std::uint64_t Core::ready(QueueId id, std::uint64_t withheld) {
    auto* queue = find(id);
    if (queue == nullptr || queue->is_foreign) return 0;
    const auto allowed = static_cast<std::uint64_t>(allowance(*queue, clock));
    if (allowed == 0 || is_reordering(*queue)) return 0;
    if (const auto some = deliverable_beyond_quota(*this, *queue))
        return std::min<std::uint64_t>(allowed, some->size());
    const auto offered = [&](std::uint64_t count) {
        return std::min(allowed, count - std::min(count, withheld));
    };
    if (queue->attributes.fifo)
        return queue->swept.regroup_from == Group::none
                   ? offered(queue->groups->count_free(queue->floors.retention))
                   : 0;
    const auto waking = queue->held.first_waking();
    const bool may_unblock = waking && waking->first <= clock;
    if (queue->is_blocked() && !may_unblock) return 0;
    const bool quiet = clock < queue->due.retention && (!waking || clock < waking->first);
    return offered(quiet ? queue->tally.ready() : view_at(store, *queue, clock).tally.ready());
}

}  // namespace cmq::broker
