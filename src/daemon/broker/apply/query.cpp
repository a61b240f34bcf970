// Queries. They change nothing: what is due at `now` is taken into account, but not carried out.
#include <algorithm>
#include <bit>
#include <chrono>
#include <map>
#include <utility>

#include "api/limits.h"
#include "base/text.h"
#include "broker/apply/apply_audit.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/apply_sends.h"
#include "broker/apply/apply_tenants.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/core.h"
#include "broker/apply/steering.h"
#include "broker/catalog/confirmation.h"

namespace cmq::broker {
namespace {

// A filter that nothing matches must not read the whole queue for one question.
constexpr int peek_blocks_max = 64;
constexpr int find_blocks_max = 256;  // it reads no bodies on the way

bool contains_ignoring_case(std::string_view text, std::string_view part) {
    if (part.size() > text.size()) return false;
    for (std::size_t at = 0; at + part.size() <= text.size(); ++at) {
        if (equal_ignoring_case(text.substr(at, part.size()), part)) return true;
    }
    return false;
}

Outcome on(Core& core, Namespace space, Stamp, const ListSchedules&, const Rights& rights) {
    ScheduleList list;
    for (const auto& [id, schedule] : core.schedules.all())
        if ((space == Namespace{} || schedule.view.space == space) && !schedule.is_foreign &&
            permits(rights, Verb::inspect, schedule.view.queue))
            list.schedules.emplace_back(schedule.view).lacks_room = lacks_room(core, schedule.view);
    return list;
}

Outcome on(Core& core, Namespace space, Stamp, const ListSchedulePage& question,
           const Rights& rights) {
    const auto most = std::min(question.limit, schedule_page_max);
    ScheduleList list;
    std::uint64_t position = 0;
    for (const auto& [id, schedule] : core.schedules.all()) {
        if (list.schedules.size() == most) break;
        if (schedule.view.space == space && permits(rights, Verb::inspect, schedule.view.queue) &&
            position++ >= question.offset)
            list.schedules.push_back(schedule.view);
    }
    return list;
}

/// Returns the queues of a namespace, or null if it has none. They are cached, so that reading all
/// pages takes linear time.
Listing* listing_of(Core& core, Namespace space) {
    const auto entry = core.queues_of.find(space);
    if (entry == core.queues_of.end()) return nullptr;
    auto& cached = entry->second.listing;
    if (cached) return &*cached;
    auto& listing = cached.emplace();
    for (auto& [id, queue] : core.queues)
        if (queue.space == space && !queue.ended && !queue.is_foreign && !is_outbox(queue))
            listing.all.push_back(&queue);
    std::ranges::sort(listing.all, [](const Queue* a, const Queue* b) {
        return std::tie(a->created, a->name) < std::tie(b->created, b->name);
    });
    return &listing;
}

/// Returns the queues that `rights` may inspect and whose names contain `search`, in the order in
/// which clients see them.
const std::vector<Queue*>& find_all(Core& core, Namespace space, std::string_view search,
                                    const Rights& rights) {
    static const std::vector<Queue*> none;
    constexpr auto longest = topic_name_bytes_max + 1 + plain_name_bytes_max;
    auto* const cached = listing_of(core, space);
    if (!cached || std::ssize(search) > longest) return none;
    auto& listing = *cached;
    if (search.empty() && rights.allows(Verb::inspect, "*")) return listing.all;
    if (search != listing.search || rights != listing.rights) {
        listing.search = search;
        listing.rights = rights;
        listing.matches.clear();
        for (auto* queue : listing.all)
            if (contains_ignoring_case(queue->name, search) &&
                permits(rights, Verb::inspect, queue->name))
                listing.matches.push_back(queue);
    }
    return listing.matches;
}

Outcome on(Core& core, Namespace space, Stamp, const ListQueues& question, const Rights& rights) {
    if (question.limit == 0) return refuse(Reason::out_of_range, "limit");
    const auto& to = question.dead_letters_to;
    const auto targets =
        kind_of(space) == Kind::subscription ? space_of(space, Kind::queue) : space;
    if (!to.empty() && !core.find(targets, to) && core.shards.serves(targets, to))
        return refuse(Reason::queue_missing, "deadLetterQueueName");
    const auto& matches = find_all(core, space, question.search, rights);
    std::vector<Queue*> sources;
    if (!to.empty())
        for (auto* queue : matches)
            if (queue->attributes.dead_letters == to) sources.push_back(queue);
    const auto& found = to.empty() ? matches : sources;
    QueueList list;
    list.total = found.size();
    const auto most = std::min<std::uint64_t>(question.limit, queue_page_max);
    for (auto at = question.offset; at < found.size() && list.queues.size() < most; ++at) {
        list.queues.emplace_back(found[at]->id(), found[at]->name);
    }
    return list;
}

Outcome on(Core& core, Namespace space, Stamp, const ListNames& question, const Rights& rights) {
    QueueList list;
    auto* const listing = listing_of(core, space);
    if (!listing) return list;
    const auto name_of = [](const Queue* queue) -> std::string_view { return queue->name; };
    auto& all = listing->by_name;
    if (all.empty()) {
        all = listing->all;
        std::ranges::sort(all, {}, name_of);
    }
    auto at = std::ranges::lower_bound(all, std::max(question.prefix, question.from), {}, name_of);
    for (; at != all.end() && list.queues.size() < question.limit; ++at) {
        if (!(*at)->name.starts_with(question.prefix)) break;
        if (permits(rights, Verb::inspect, (*at)->name))
            list.queues.emplace_back((*at)->id(), (*at)->name);
    }
    return list;
}

/// When the oldest undeleted message was born: the first held one, or a fresh one before it.
Stamp oldest_born_in(Core& core, Queue& queue, const View& view, Stamp now) {
    if (view.tally.undeleted == 0) return now;
    const auto floor = view.floors.retention;
    const auto held = queue.held.by_sequence().lower_bound(floor);
    const bool is_held = held != queue.held.by_sequence().end();
    const auto fresh = next_fresh(core.store, queue, std::max(queue.cursor, floor),
                                  is_held ? held->first : queue.next);
    if (!fresh) return is_held ? held->second.stored.born : now;
    return core.store.blocks.get(queue.id(), *fresh / block_messages).stored(*fresh).born;
}

/// The same for `queue` together with its outboxes.
Stamp oldest_born(Core& core, Queue& queue, const View& view, Stamp now) {
    auto oldest = oldest_born_in(core, queue, view, now);
    for (auto* outbox : outboxes_of(core, queue))
        oldest =
            std::min(oldest, oldest_born_in(core, *outbox, {outbox->floors, outbox->tally}, now));
    return oldest;
}

/// Includes the queue's undecided transactions, and what has expired since the last tick.
DropCounts drops_of(Core& core, const Queue& queue, const View& view, Stamp now) {
    if (!queue.ledger) return {};
    auto ledger = *queue.ledger;
    ledger[Ending::expired] += queue.tally.undeleted - view.tally.undeleted;
    if (auto* waiting = core.undecided(queue); waiting && waiting->ledger)
        ledger[Ending::undecided_transaction] += waiting->ledger->dropped() +
                                                 waiting->tally.undeleted -
                                                 view_at(core.store, *waiting, now).tally.undeleted;
    return ledger.drops();
}

/// Covers the same drops as `drops_of`. A ledger always has the run of its latest drop.
FailureSummary failures_of(Core& core, Queue& queue, const View& view, Stamp now) {
    FailureSummary summary{queue.failed_attempts};
    if (queue.failures_from != Stamp{}) summary.counted_from = queue.failures_from;
    if (queue.failed_attempts > 0) summary.last_failure = queue.last_failure;
    const auto add_drops = [&](const Queue& from, const View& present) {
        if (present.tally.undeleted < from.tally.undeleted) summary.last_drop = now;
        if (!from.ledger) return;
        for (const auto& run : from.ledger->runs)
            summary.last_drop = std::max(summary.last_drop, std::optional(run.last));
    };
    add_drops(queue, view);
    if (auto* waiting = core.undecided(queue))
        add_drops(*waiting, view_at(core.store, *waiting, now));
    const auto* subscription = core.topics.subscription(queue.id());
    const auto& accepted =
        subscription ? subscription->attributes.accepted : queue.attributes.accepted;
    summary.accepts_drops = std::ranges::count(split(accepted, ','), "messages-dropped") > 0;
    return summary;
}

Outcome on(Core& core, Namespace space, Stamp now, const CountQueues& question,
           const Rights& rights) {
    if (question.limit == 0) return refuse(Reason::out_of_range, "limit");
    const auto& found = find_all(core, space, question.search, rights);
    QueuesCounted answer;
    answer.total = found.size();
    const auto most = std::min<std::uint64_t>(question.limit, queue_counts_max);
    for (auto at = question.offset; at < found.size() && answer.queues.size() < most; ++at) {
        auto& queue = *found[at];
        const auto view = view_at(core.store, queue, now);
        answer.queues.push_back(
            {queue.id(), queue.name, view.tally.ready() + count_under_way(core, queue),
             view.tally.leased, view.tally.delayed, oldest_born(core, queue, view, now), queue.next,
             0, !core.dead_letter_sources.of(queue).empty(), queue.created, queue.modified,
             queue.attributes.dead_letters});
        answer.queues.back().is_paused = now < queue.throttle.paused_until;
        answer.queues.back().bytes = queue.stored_bytes() + queue.added.bytes;
        for (const auto* ticket : tickets_of(core, queue))
            *answer.queues.back().bytes += ticket->stored_bytes();
        answer.queues.back().drops = drops_of(core, queue, view, now);
        answer.queues.back().failures = failures_of(core, queue, view, now);
        if (const auto* topic = core.topics.find(queue.id())) {
            answer.queues.back().sent = topic->published;
            answer.queues.back().subscriptions = topic->subscriptions.size();
        }
    }
    return answer;
}

/// Returns whether every ready message of a FIFO queue waits for an earlier one of its group.
/// Groups follow the log, so they are out of date from when a message is due until the next entry.
bool are_groups_blocked(Core& core, const Queue& queue, Stamp now) {
    const auto waking = queue.held.first_waking();
    if ((waking && waking->first <= now) || queue.swept.regroup_from != Group::none) return false;
    return queue.groups->count_free(queue.floors.retention) + count_under_way(core, queue) == 0;
}

/// Returns the size of the `count` messages that a rewind can restore. Only added history is summed
/// apart, so any others count as average messages.
std::uint64_t rewindable_bytes(const Queue& queue, std::uint64_t count) {
    const auto share = [](std::uint64_t bytes, std::uint64_t part, std::uint64_t whole) {
        return part == 0 ? 0 : bytes / whole * part + bytes % whole * part / whole;
    };
    const auto added = std::min(count, queue.added.messages), others = count - added;
    return share(queue.added.bytes, added, queue.added.messages) +
           share(queue.stored_bytes(), others, others + queue.tally.undeleted);
}

QueueView look_at(Core& core, Queue& queue, Stamp now) {
    const auto view = view_at(core.store, queue, now);
    QueueView answer;
    answer.id = queue.id();
    answer.name = queue.name;
    answer.attributes = attributes_at(queue, now);
    answer.created = queue.created;
    answer.modified = queue.modified;
    answer.ready = view.tally.ready() + count_under_way(core, queue);
    answer.in_flight = view.tally.leased;
    answer.delayed = view.tally.delayed;
    answer.retrying = view.tally.retrying;
    answer.generation = milliseconds_of(queue.created) + queue.rewinds.epoch();
    answer.sent = queue.next;
    if (queue.ledger) answer.drops = drops_of(core, queue, view, now);
    if (queue.ledger) answer.purged = (*queue.ledger)[Ending::purged];
    if (queue.attributes.fifo) answer.is_blocked = are_groups_blocked(core, queue, now);
    answer.failures = failures_of(core, queue, view, now);
    if (queue.attributes.rewind > 0) {
        answer.rewindable = view.tally.done - count_lapsed(core.store, queue, view.floors);
        answer.history_since = restorable_since(core.store, queue, now);
        answer.history_bytes = rewindable_bytes(queue, answer.rewindable);
    }
    answer.is_restoring = queue.restore.has_value();
    answer.oldest = oldest_born(core, queue, view, now);
    for (const auto id : core.dead_letter_sources.of(queue))
        answer.sources.emplace_back(id, core.queues.at(id.value).name);
    if (auto* waiting = core.undecided(queue)) {  // see Core::adapt_undecided
        answer.transactions = {waiting->attributes.visibility_timeout, named_query_limit(*waiting)};
        answer.undecided =
            view_at(core.store, *waiting, now).tally.undeleted + count_under_way(core, *waiting);
    }
    return answer;
}

Outcome on(Core& core, Namespace space, Stamp now, const GetQueue& question) {
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    return look_at(core, **found, now);
}

Outcome on(Core& core, Namespace space, Stamp now, const ListConsumers& question) {
    auto& queue = *CMQ_TRY(core.look_up(space, question.queue));
    const auto floor = view_at(core.store, queue, now).floors.retention;
    std::map<ConsumerId, std::uint64_t> counts;
    for (const auto& [lease, held] : queue.held.by_lease())
        if (held->phase == HeldPhase::leased && held->until > now && held->sequence() >= floor)
            ++counts[held->holder];
    ConsumerList list;
    for (const auto& [id, count] : counts) list.consumers.push_back({.id = id, .held = count});
    return list;
}

TrafficSeries present_traffic(Core& core, const Queue& queue) {
    return {queue.id().value, queue.name, {TrafficSample{.counts = traffic_of(core, queue)}}};
}

Outcome on(Core& core, Namespace space, Stamp, const GetTraffic& question) {
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    return TrafficHistory{.series = {present_traffic(core, **found)}};
}

Outcome on(Core& core, Namespace space, Stamp, const SumTraffic&, const Rights& rights) {
    TrafficHistory history;
    for (const auto* queue : find_all(core, space, {}, rights))
        history.series.push_back(present_traffic(core, *queue));
    std::ranges::sort(history.series, {}, &TrafficSeries::queue);
    return history;
}

Outcome on(Core& core, Namespace space, Stamp, const DescribeFlow&, const Rights& rights) {
    return flow_of(core, space, rights);
}

/// errors  as for queues; null: its row was lost.
tl::expected<Topic*, Refusal> look_up_topic(Core& core, Namespace space, std::string_view name) {
    const auto queue = core.look_up(space_of(space, Kind::topic), name);
    if (!queue) return tl::unexpected(queue.error());
    if (auto* topic = core.topics.find((*queue)->id())) return topic;
    return refuse(Reason::topic_missing, "topicName");
}

TopicView look_at(Core& core, const Topic& topic, Stamp now) {
    TopicView view{look_at(core, core.queues.at(topic.id().value), now), topic.routes.type(),
                   topic.subscriptions.size()};
    view.queue.sent = topic.published;
    for (const auto& [id, subscription] : topic.subscriptions)
        view.queue.ready += core.waiting_for(subscription).tally.undeleted +
                            count_under_way(core, core.waiting_for(subscription));
    return view;
}

Outcome on(Core& core, Namespace space, Stamp now, const GetTopic& question) {
    const auto topic = look_up_topic(core, space, question.topic);
    if (!topic) return tl::unexpected(topic.error());
    return look_at(core, **topic, now);
}

/// Without the name of the topic.
std::string own_name(const Queue& waiting) {
    return waiting.name.substr(waiting.name.rfind('.') + 1);
}

SubscriptionView look_at(Core& core, const Subscription& subscription, Stamp now) {
    auto& waiting = core.waiting_for(subscription);
    SubscriptionView view{look_at(core, waiting, now),
                          own_name(waiting),
                          subscription.protocol,
                          subscription.address,
                          subscription.secret,
                          subscription.filter.tags,
                          subscription.filter.bindings,
                          subscription.lifetime,
                          subscription.attributes,
                          subscription.retry,
                          subscription.content,
                          subscription.dropped,
                          subscription.failure,
                          subscription.failed_at,
                          {},
                          0,
                          subscription.filter.policy,
                          subscription.filter.policy_of_body,
                          subscription.delivered,
                          subscription.dead_lettered};
    view.attributes.pause = view.queue.attributes.pause;
    if (subscription.old_secret.expires > core.store.time.wall(now))
        view.old_secret = subscription.old_secret;
    view.former_secrets = subscription.former_secrets;
    if (view.former_secrets.empty() && !subscription.old_secret.value.empty())
        view.former_secrets = {subscription.old_secret.value};  // rotated in version 16
    if (view.queue.drops) view.dropped += total_of(*view.queue.drops);
    // A queue is not tried while no message waits for it, so its last refusal may be out of date.
    const bool is_idle = view.queue.ready + view.queue.in_flight + view.queue.delayed == 0;
    // The same holds for an endpoint whose subscription was changed after its last failure.
    const bool is_changed =
        std::max(subscription.failed_at, waiting.last_failure) < waiting.modified;
    if (view.protocol == Protocol::pull ||
        (is_idle && (view.protocol == Protocol::queue || is_changed)))
        view.failure.clear();
    if (view.protocol == Protocol::queue && view.failure.empty() &&
        core.shards.serves(space_of(waiting.space, Kind::queue), view.address) &&
        !core.find(space_of(waiting.space, Kind::queue), view.address)) {
        view.failure = "the queue does not exist";
        view.failed_at = view.queue.oldest;
    }
    if (confirmation::is_missing(view.attributes.confirmation)) {
        view.failure = view.attributes.confirmation == confirmation::pending
                           ? "the endpoint has not confirmed the subscription"
                           : "the endpoint has unsubscribed";
        view.failed_at = view.queue.modified;
    }
    const auto& held = waiting.held.by_sequence();
    const auto first = held.lower_bound(waiting.floors.retention);
    if (first != held.end() && first->second.phase == HeldPhase::delayed) {
        view.next_attempt = first->second.until;
        view.failed = first->second.receives;
    }
    return view;
}

Outcome on(Core& core, Namespace space, Stamp now, const GetSubscription& question) {
    const auto topic = look_up_topic(core, space, question.topic);
    if (!topic) return tl::unexpected(topic.error());
    const auto found = core.look_up(space_of(space, Kind::subscription),
                                    std::string(question.topic) + '.' + std::string(question.name));
    if (!found) return tl::unexpected(found.error());
    return look_at(core, *core.topics.subscription((*found)->id()), now);
}

Outcome on(Core& core, Namespace space, Stamp now, const FindSubscriptions& question) {
    const auto topic = look_up_topic(core, space, question.topic);
    if (!topic) return tl::unexpected(topic.error());
    const auto* named = core.find(space_of(space, Kind::subscription),
                                  std::string(question.topic) + '.' + std::string(question.name));
    Described found;
    for (const auto& [id, one] : (*topic)->subscriptions)
        if ((named && id == named->id()) ||
            (one.protocol == Protocol::queue && one.address == question.target))
            found.subscriptions.push_back(look_at(core, one, now));
    found.total = found.subscriptions.size();
    return found;
}

/// Leaves out the counts.
Outcome list_of_topic(Core& core, Namespace space, const ListSubscriptions& question) {
    const auto topic = look_up_topic(core, space, question.topic);
    if (!topic) return tl::unexpected(topic.error());
    SubscriptionList list;
    const auto most = std::min<std::uint64_t>(question.limit, subscription_page_max);
    for (const auto& [id, subscription] : (*topic)->subscriptions) {
        auto name = own_name(core.waiting_for(subscription));
        if (!contains_ignoring_case(name, question.search)) continue;
        if (list.total++ < question.offset || list.subscriptions.size() >= most) continue;
        list.subscriptions.push_back(
            {id, std::move(name), subscription.protocol, subscription.address});
    }
    return list;
}

/// The same for all topics.
SubscriptionList list_of_all_topics(Core& core, Namespace space, const ListSubscriptions& question,
                                    const Rights& rights) {
    const auto& found =
        find_all(core, space_of(space, Kind::subscription), question.search, rights);
    SubscriptionList list;
    list.total = found.size();
    const auto most = std::min<std::uint64_t>(question.limit, queue_counts_max);
    for (auto at = question.offset; at < found.size() && list.subscriptions.size() < most; ++at)
        if (const auto* one = core.topics.subscription(found[at]->id()))
            list.subscriptions.push_back({one->id(), found[at]->name, one->protocol, one->address});
    return list;
}

void add_details(Core& core, SubscriptionList& list, Stamp now) {
    for (auto& item : list.subscriptions) {
        auto view = look_at(core, *core.topics.subscription(item.id), now);
        item.counts =
            SubscriptionCounts{view.queue.ready + view.queue.in_flight + view.queue.delayed,
                               view.delivered,
                               view.dead_lettered,
                               view.dropped,
                               std::move(view.failure),
                               view.queue.drops.value_or(DropCounts{}),
                               view.attributes.pause > 0};
        item.failures = view.queue.failures;
        item.route =
            SubscriptionRoute{std::move(view.tags), std::move(view.bindings), !view.policy.empty(),
                              std::move(view.attributes.dead_letters)};
    }
}

Outcome on(Core& core, Namespace space, Stamp now, const MatchSubscriptions& question) {
    const auto topic = look_up_topic(core, space, question.topic);
    if (!topic) return tl::unexpected(topic.error());
    const auto ids = subscribers_of(core, **topic, question);
    if (!ids) return tl::unexpected(ids.error());
    SubscriptionList list;
    list.total = ids->size();
    for (const auto id : *ids) {
        const auto& one = (*topic)->subscriptions.at(id);
        list.subscriptions.push_back(
            {id, own_name(core.waiting_for(one)), one.protocol, one.address});
    }
    add_details(core, list, now);
    return list;
}

Outcome on(Core& core, Namespace space, Stamp now, const ListSubscriptions& question,
           const Rights& rights) {
    auto list = question.topic.empty() ? Outcome{list_of_all_topics(core, space, question, rights)}
                                       : list_of_topic(core, space, question);
    if (list) add_details(core, std::get<SubscriptionList>(*list), now);
    return list;
}

struct Page {
    std::uint64_t total = 0;
    std::vector<QueueId> ids;
};

/// The queues, topics or subscriptions that have one of the given names.
Page named(Core& core, Namespace space, const Describe& question, const Rights& rights) {
    const auto prefix =
        question.kind == Kind::subscription ? std::string(question.topic) + '.' : std::string();
    Page page;
    for (const auto name : question.names) {
        const auto* found = core.find(space_of(space, question.kind), prefix + std::string(name));
        if (!found || !permits(rights, Verb::inspect, found->name)) continue;
        if (page.total++ < question.offset || page.ids.size() >= question.limit) continue;
        page.ids.push_back(found->id());
    }
    return page;
}

tl::expected<Page, Refusal> listed(Core& core, Namespace space, const Describe& question,
                                   const Rights& rights) {
    const auto& [kind, topic, search, names, offset, limit] = question;
    Page page;
    if (kind == Kind::subscription) {
        const auto list = list_of_topic(core, space, {topic, search, offset, limit});
        if (!list) return tl::unexpected(list.error());
        const auto& found = std::get<SubscriptionList>(*list);
        page.total = found.total;
        for (const auto& each : found.subscriptions) page.ids.push_back(each.id);
        return page;
    }
    const auto list =
        on(core, space_of(space, kind), {}, ListQueues{search, offset, limit}, rights);
    if (!list) return tl::unexpected(list.error());
    const auto& found = std::get<QueueList>(*list);
    page.total = found.total;
    for (const auto& each : found.queues) page.ids.push_back(each.first);
    return page;
}

Outcome on(Core& core, Namespace space, Stamp now, const Describe& question, const Rights& rights) {
    if (question.kind == Kind::subscription)
        if (const auto topic = look_up_topic(core, space, question.topic); !topic)
            return tl::unexpected(topic.error());
    const auto page = question.names.empty() ? listed(core, space, question, rights)
                                             : named(core, space, question, rights);
    if (!page) return tl::unexpected(page.error());
    Described all;
    all.total = page->total;
    for (const auto id : page->ids)
        if (question.kind == Kind::queue) {
            all.queues.push_back(look_at(core, core.queues.at(id.value), now));
        } else if (const auto* topic = core.topics.find(id)) {
            all.topics.push_back(look_at(core, *topic, now));
        } else if (const auto* subscription = core.topics.subscription(id)) {
            all.subscriptions.push_back(look_at(core, *subscription, now));
        }
    return all;
}

bool waits_for_earlier(const Queue& queue, const Block& block, std::uint64_t sequence) {
    if (queue.attributes.fifo && queue.groups)
        return queue.groups->is_blocked(queue, block, sequence);
    if (!queue.in_order) return false;
    const auto first = queue.held.by_sequence().lower_bound(queue.floors.retention);
    return first != queue.held.by_sequence().end() && first->first < sequence &&
           first->second.holds_up_others();
}

/// One message as of `now`; it is not gone.
Peeked::Item look_at(const Queue& queue, const Block& block, std::uint64_t sequence, bool deleted,
                     Stamp now) {
    const auto stored = block.stored(sequence);
    Peeked::Item item;
    item.sequence = Sequence{sequence};
    item.id = stored.id;
    item.body = stored.body;
    item.enqueued = stored.born;
    item.receives = block.receives(sequence);
    item.origin = block.origin(sequence);
    item.copy = block.extent(sequence)->copy;
    if (deleted) {
        item.phase = Phase::deleted;
        // peek_page and find_page add the rewind period.
        item.until = std::max(stored.born, start_of(block.deleted_at(sequence)));
        return item;
    }
    item.is_blocked = waits_for_earlier(queue, block, sequence);
    const auto held = queue.held.by_sequence().find(sequence);
    if (held == queue.held.by_sequence().end()) return item;
    item.receives = held->second.receives;
    if (held->second.reason) item.last_error = *held->second.reason;
    if (held->second.phase == HeldPhase::returned || held->second.until <= now) return item;
    item.phase = held->second.phase == HeldPhase::leased ? Phase::in_flight : Phase::delayed;
    item.until = held->second.until;
    item.is_blocked = false;
    if (item.phase != Phase::in_flight) return item;
    item.holder_id = held->second.holder;
    if (const auto since = held->second.last_received())
        item.in_flight_for = std::chrono::floor<std::chrono::seconds>(now - *since);
    return item;
}

/// Adds what matches in one block. False: enough was found; `next` says where to go on.
bool peek_block(const Queue& queue, const Block& block, const Floors& floors, const Peek& question,
                Stamp now, Peeked& peeked) {
    const auto masks = block.masks(queue.rewinds, floors);
    const auto gone = masks.gone | block.lapsed(masks.done, floors);
    auto bits = ~(gone | block.below(question.from)) & block.below(queue.next);
    for (; bits != 0; bits &= bits - 1) {
        const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
        const bool deleted = (masks.done & block.bit(sequence)) != 0;
        if (deleted && !question.deleted) continue;
        auto item = look_at(queue, block, sequence, deleted, now);
        if (question.phase && item.phase != *question.phase) continue;
        if (peeked.items.size() == question.count) {
            peeked.next = sequence;
            return false;
        }
        peeked.items.push_back(item);
    }
    return true;
}

/// Returns the first block from `number` on that may have what `question` asks for. Messages in
/// flight or delayed are held, and so is every undeleted message before the cursor.
std::optional<std::uint64_t> next_block_for(Queue& queue, const Peek& question,
                                            std::uint64_t number) {
    const bool wants_deleted =
        question.deleted && question.phase.value_or(Phase::deleted) == Phase::deleted;
    if (wants_deleted) return next_block(queue, number);
    const auto from = number * block_messages;
    const auto held = queue.held.by_sequence().lower_bound(from);
    auto first = held == queue.held.by_sequence().end() ? queue.next : held->first;
    if (question.phase.value_or(Phase::ready) == Phase::ready)
        first = std::min(first, std::max(from, queue.cursor));
    if (first >= queue.next) return std::nullopt;
    return next_block(queue, first / block_messages);
}

Peeked peek_page(Core& core, Queue& queue, const Floors& floors, const Peek& question, Stamp now) {
    const auto start = std::max(question.from, floors.retention);
    Peeked peeked;
    auto number = next_block_for(queue, question, start / block_messages);
    for (int blocks = 0; number; number = next_block_for(queue, question, *number + 1), ++blocks) {
        if (blocks == peek_blocks_max) {
            peeked.next = *number * block_messages;
            break;
        }
        const auto& block = core.store.blocks.get(queue.id(), *number);
        if (!peek_block(queue, block, floors, question, now, peeked)) break;
    }
    const std::chrono::seconds rewindable{queue.attributes.rewind};
    for (auto& item : peeked.items)
        if (item.phase == Phase::deleted) item.until = core.store.time.aged(item.until, rewindable);
    return peeked;
}

/// Returns a page of `source` and then of its outboxes. `read(queue, from, found)` returns a page
/// of one of these, after `found` messages of the others.
template <class Read>
Peeked page_with_outboxes(Core& core, Queue& source, std::uint64_t from, const Read& read) {
    auto all = from < outbox_sequences ? read(source, from, 0) : Peeked{};
    std::uint64_t base = 0;
    for (auto* outbox : outboxes_of(core, source)) {
        base += outbox_sequences;
        if (all.next || from >= base + outbox_sequences) continue;
        auto page = read(*outbox, std::max(from, base) - base, all.items.size());
        for (auto& item : page.items) {
            item.sequence.value += base;
            if (is_dead_letter_in(*outbox, item.origin.get())) {  // It is none until it arrives.
                item.enqueued = item.origin->born;
                item.receives = item.origin->receives;
                item.origin.reset();
            }
            all.items.push_back(std::move(item));
        }
        if (page.next) all.next = base + *page.next;
    }
    return all;
}

Outcome on(Core& core, Namespace space, Stamp now, const Peek& question) {
    const bool is_first = kind_of(space) == Kind::transaction && !core.find(space, question.queue);
    if (is_first && core.find(space_of(space, Kind::queue), question.queue)) return Peeked{};
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    if (!peek.holds(question.count)) return refuse(Reason::out_of_range, "numOfMsg");
    const auto read = [&](Queue& queue, std::uint64_t from, std::size_t before) {
        auto rest = question;
        rest.from = from;
        rest.count -= static_cast<std::uint32_t>(before);
        return peek_page(core, queue, view_at(core.store, queue, now).floors, rest, now);
    };
    return page_with_outboxes(core, **found, question.from, read);
}

/// Leases are numbered in the order in which they begin.
Outcome on(Core& core, const Context& context, const PeekLongestRunning& question) {
    auto& queue = *CMQ_TRY(core.look_up(context.space, question.queue));
    const auto floor = view_at(core.store, queue, context.now).floors.retention;
    for (const auto& [lease, held] : queue.held.by_lease()) {
        const auto sequence = held->sequence();
        if (held->phase != HeldPhase::leased || held->until <= context.now || sequence < floor)
            continue;
        const auto& block = core.store.blocks.get(queue.id(), sequence / block_messages);
        Peeked page{{look_at(queue, block, sequence, false, context.now)}, {}};
        page.hides_bodies = !permits(rights_of(core, context), Verb::browse, queue.name) &&
                            !is_own_job(core, context, queue, *held);
        return page;
    }
    return Peeked{};
}

Outcome on(Core& core, Namespace space, Stamp now, const CheckCancelled& question) {
    auto& queue = *CMQ_TRY(core.look_up(space, question.queue));
    if (question.handles.size() > selected_max || question.ids.size() != question.handles.size())
        return refuse(Reason::out_of_range, "msgId");
    CancelledHandles cancelled;
    for (std::size_t at = 0; at < question.handles.size(); ++at) {
        const auto handle = question.handles[at];
        if (was_cancelled(queue, {question.ids[at]}, handle, now))
            cancelled.handles.push_back(std::to_string(handle));
        if (const auto* held = find_leased(queue, handle, now))
            cancelled.holders.push_back(held->holder);
    }
    return cancelled;
}

/// The messages of `block` that clients know by one of `ids`, which are sorted.
Bits with_ids(const Block& block, const std::vector<MessageId>& ids) {
    Bits bits = 0;
    for (const auto& extent : block.extents)
        for (auto id = std::ranges::lower_bound(ids, extent.shown()); id != ids.end(); ++id) {
            const auto place = id->value - extent.shown().value;
            if (place >= extent.count) break;
            bits |= Bits{1} << (extent.offset + place);
        }
    return bits;
}

Peeked find_page(Core& core, Queue& queue, const std::vector<MessageId>& ids, std::uint64_t from,
                 bool with_deleted, Stamp now) {
    const auto floors = view_at(core.store, queue, now).floors;
    // A message that came from a younger shard is stored under a lower id than clients see.
    const bool may_be_lower = ids.back().value >> shard_shift > core.shards.group;
    const auto first = may_be_lower ? 0 : first_with_id(core.store, queue, ids.front());
    const auto start = std::max({from, floors.retention, first});
    Peeked peeked;
    auto number = next_block(queue, start / block_messages);
    for (int blocks = 0; number; number = next_block(queue, *number + 1), ++blocks) {
        if (blocks == find_blocks_max || peeked.items.size() >= selected_max) {
            peeked.next = *number * block_messages;
            break;
        }
        const auto& block = core.store.blocks.get(queue.id(), *number);
        const auto masks = block.masks(queue.rewinds, floors);
        const auto hidden = with_deleted ? block.lapsed(masks.done, floors) : masks.done;
        auto bits = with_ids(block, ids) & ~(hidden | masks.gone | block.below(start));
        for (; bits != 0; bits &= bits - 1) {
            const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
            const bool deleted = (masks.done & block.bit(sequence)) != 0;
            auto& item = peeked.items.emplace_back(look_at(queue, block, sequence, deleted, now));
            const std::chrono::seconds rewindable{queue.attributes.rewind};
            if (deleted) item.until = core.store.time.aged(item.until, rewindable);
        }
    }
    return peeked;
}

Outcome on(Core& core, Namespace space, Stamp now, const FindMessages& question) {
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    auto ids = question.ids;
    if (ids.empty() || ids.size() > selected_max) return refuse(Reason::out_of_range, "msgId");
    std::ranges::sort(ids);
    const auto read = [&](Queue& queue, std::uint64_t from, std::size_t) {
        return find_page(core, queue, ids, from, question.deleted, now);
    };
    return page_with_outboxes(core, **found, question.from, read);
}

WatchCursor first_cursor(Core& core, Queue& queue, const Watch& question, Stamp now) {
    WatchCursor cursor{0, 0, queue.id(), question.from, queue.rewinds.epoch(), question.from};
    if (question.since_creation) return cursor;
    cursor.next = std::max(cursor.next, view_at(core.store, queue, now).floors.retention);
    if (!question.with_deleted)
        cursor.next =
            std::max(cursor.next, first_undeleted(core.store, queue).value_or(queue.next));
    cursor.complete_from = std::max(cursor.complete_from, queue.next);
    return cursor;
}

/// Whether none of the messages that the watcher has yet to read from its start can be missing.
/// Deleted ones may have been deleted before the start or after it, and nothing tells which.
bool has_whole_backlog(Core& core, Queue& queue, const WatchCursor& cursor, bool with_deleted) {
    if (cursor.next >= cursor.complete_from) return true;
    const auto tally = count_in(core.store, queue, cursor.next, cursor.complete_from);
    return tally.undeleted + (with_deleted ? tally.done : 0) == cursor.complete_from - cursor.next;
}

/// Returns the messages that are still stored; engine/serve/watches.h adds those that it has
/// buffered. Expired messages count as stored until the floor has risen, as only then are they
/// buffered.
Outcome on(Core& core, Namespace space, Stamp now, const Watch& question) {
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    auto& queue = **found;
    const auto cursor =
        question.cursor ? *question.cursor : first_cursor(core, queue, question, now);
    if (cursor.queue != queue.id())
        return refuse(Reason::watch_gap, "the queue was deleted and created again");
    const bool is_unbuffered = question.cursor && cursor.watch == 0;
    if (cursor.epoch != queue.rewinds.epoch() ||
        (is_unbuffered && !has_whole_backlog(core, queue, cursor, question.with_deleted)))
        return refuse(Reason::watch_gap);
    const bool is_backlog = cursor.next < cursor.complete_from;
    const Peek wanted{question.queue,
                      {},
                      cursor.next,
                      static_cast<std::uint32_t>(peek.most),
                      question.with_deleted || !is_backlog};
    auto floors = queue.floors;
    floors.deletion = 0;  // has_whole_backlog counts lapsed messages, too.
    auto page = peek_page(core, queue, floors, wanted, now);
    auto next = page.next.value_or(queue.next);
    if (is_backlog) next = std::min(next, cursor.complete_from);
    std::erase_if(page.items, [next](const auto& item) { return item.sequence.value >= next; });
    page.next = std::max(next, cursor.next);
    return Watched{std::move(page), cursor, queue.next};
}

/// Nothing: it is gone, or was never here.
Stamp born_at_sequence(Core& core, const Queue& queue, std::uint64_t sequence) {
    return core.store.blocks.get(queue.id(), sequence / block_messages).stored(sequence).born;
}

Outcome on(Core& core, Namespace space, Stamp now, const PeekRewind& question) {
    const auto found = core.look_up(space, question.queue);
    if (!found) return tl::unexpected(found.error());
    auto& queue = **found;
    if (queue.attributes.rewind == 0) return refuse(Reason::cannot_rewind);
    const auto floors = view_at(core.store, queue, now).floors;
    const auto earliest =
        core.store.time.born_by(now, std::chrono::seconds{queue.attributes.rewind});
    auto since = complete_history_since(queue, earliest);
    const auto peeked = [&](Stamp to, std::uint64_t from, std::uint64_t first_wanted) {
        if (since && start_of(queue.lost_until) > std::max(to, earliest))
            if (const auto gap = lapsed_sends_until(core.store, queue, first_wanted); gap > to)
                since = std::max(*since, gap);
        return RewindPeeked{to, count_in(core.store, queue, from, queue.next).done, since};
    };
    if (question.to == decltype(question.to){PeekRewind::oldest})
        return peeked(earliest, floors.rewind, floors.rewind);
    const auto* id = std::get_if<MessageId>(&question.to);
    const auto sequence = id ? find_message(core.store, queue, floors, *id) : std::nullopt;
    if (id && !sequence) return refuse(Reason::message_missing, "startMessageId");
    const auto to = sequence ? born_at_sequence(core, queue, *sequence)
                             : core.store.time.at_wall(std::get<Stamp>(question.to));
    const auto from = CMQ_TRY(rewind_start(core, queue, floors, to, now));
    if (since == earliest) since = std::min(earliest, to);  // `to` may be up to 1 s too early.
    return peeked(to, from, sequence.value_or(from));
}

Outcome on(Core& core, Namespace space, Stamp now, const PeekRestore& question) {
    return peek_restore(core, space, now, question);
}

/// Only a node of an older release asks this. Its client must not take the refusal for an answer.
template <int index>
Outcome on(Core&, Namespace, Stamp, const RetiredQuestion<index>&) {
    return refuse(Reason::format_too_old);
}

Outcome on(Core& core, Namespace, Stamp now, const ListOutboxes&) {
    OutboxList list;
    for (const auto& entry : core.shards.outboxes.all()) {
        auto& outbox = core.queues.at(entry.second.value);
        const auto name = parse_outbox_name(outbox.space, outbox.name);
        if (!name || outbox.tally.undeleted == 0) continue;
        if (auto objection = core.shards.objection_to(outbox.space, outbox.name)) {
            if (objection->reason == Reason::moved) continue;
            return tl::unexpected(*std::move(objection));
        }
        const auto* space = core.tenants.find(space_of(outbox.space, Kind::queue));
        const auto* kind = name->kind == OutboxSource::schedule ? "schedule"
                           : subscription_in(name->source)      ? "subscription"
                                                                : "queue";
        list.outboxes.push_back({core.shards.id(), space ? space->name : "", kind,
                                 std::string(name->source), std::string(name->target),
                                 outbox.tally.undeleted,
                                 oldest_born(core, outbox, view_at(core.store, outbox, now), now),
                                 std::string(obstacle_of(outbox))});
    }
    list.total = list.outboxes.size();
    list.keep_oldest();
    return list;
}

Outcome on(Core& core, Namespace space, Stamp, const ListKeyLinks& question) {
    return KeyChanged{.links = links_made_by(core, space, question)};
}

Outcome on(Core& core, Namespace space, Stamp, const ProbeTargets& question) {
    TargetsProbed probed;
    for (const auto& name : question.queues) {
        if (!may_exist(core, space, name)) probed.missing.push_back(name);
        if (core.dead_letter_sources.has(space, name)) probed.taking_dead_letters.push_back(name);
    }
    return probed;
}

Outcome on(Core& core, Namespace space, Stamp now, const GetResults& question) {
    return read_results(core, space, question, now);
}

Outcome on(Core& core, Namespace space, Stamp now, const DescribeActivity&) {
    return activity_of(core, space, now);
}

Outcome on(Core& core, Namespace space, Stamp now, const CollectFacts& question) {
    return collect_facts(core, space, question.from, now);
}

Outcome on(Core& core, Namespace, Stamp, const ListNodes&) {
    return NodeList{core.directory.nodes()};
}

/// Answers a question about queues and topics with what the caller's key may see.
template <class Asked>
Outcome answer_for_key(Core& core, const Query& query, Stamp now, const Asked& question) {
    const auto rights = rights_of(core, query.key, now);
    if (!rights) return refuse(Reason::key_refused);
    Outcome outcome;
    if constexpr (requires { on(core, query.space, now, question, *rights); }) {
        outcome = on(core, query.space, now, question, *rights);  // It is a list.
    } else if constexpr (requires { on(core, Context{}, question); }) {
        outcome = on(core, Context{query.space, now, {}, 0, query.key}, question);
    } else {
        outcome = on(core, query.space, now, question);
    }
    if (outcome) hide_forbidden(core, *outcome, *rights);
    return outcome;
}

}  // namespace

Outcome answer(Core& core, const Query& query, Stamp now) {
    return std::visit(
        [&]<class Asked>(const Asked& question) {
            if constexpr (std::is_same_v<Asked, ListNamespaces>) {
                return list_namespaces(core, query.key, now, question);
            } else if constexpr (std::is_same_v<Asked, ListAudit>) {
                return list_audit(core, query.key, now, question);
            } else if constexpr (std::is_same_v<Asked, ReadOutbox>) {
                return read_outbox(core, question, now);
            } else if constexpr (std::is_same_v<Asked, ListKeys>) {
                return list_keys(core, query.key, now, question);
            } else {
                return answer_for_key(core, query, now, question);
            }
        },
        query.question);
}

TrafficCounts traffic_of(Core& core, const Queue& queue) {
    const auto counts = [](auto... values) {
        return TrafficCounts{static_cast<std::int64_t>(values)...};
    };
    if (const auto* topic = core.topics.find(queue.id())) return counts(topic->published, 0, 0);
    const auto held = queue.tally.undeleted + count_under_way(core, queue);
    const auto* subscription = core.topics.subscription(queue.id());
    auto dropped = subscription ? subscription->dropped : 0;
    if (const auto& ledger = queue.ledger)  // Results never were messages of the queue.
        dropped += ledger->dropped() -
                   ledger->ended.at(static_cast<std::size_t>(Ending::uncollected_result));
    if (!subscription)
        return counts(queue.next, queue.next - held, held, dropped, queue.failed_attempts);
    const auto in = held + subscription->delivered + subscription->dead_lettered + dropped;
    return counts(in, subscription->delivered, held, dropped, queue.failed_attempts);
}

std::vector<State::BusyQueue> busiest(Core& core, std::size_t most, Stamp now) {
    std::vector<Queue*> found;
    for (auto& [id, queue] : core.queues)
        if (queue.role == QueueRole::queue && !queue.ended && !queue.is_foreign)
            found.push_back(&queue);
    const auto end = found.begin() + static_cast<std::ptrdiff_t>(std::min(most, found.size()));
    std::partial_sort(found.begin(), end, found.end(), [](const Queue* a, const Queue* b) {
        return std::pair(b->tally.undeleted, a->id()) < std::pair(a->tally.undeleted, b->id());
    });
    std::vector<State::BusyQueue> busy;
    for (auto at = found.begin(); at != end; ++at)
        busy.push_back({(*at)->space, look_at(core, **at, now)});
    return busy;
}

}  // namespace cmq::broker
