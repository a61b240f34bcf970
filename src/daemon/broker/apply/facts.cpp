// Answers CollectFacts as far as the state knows. The leader adds waiting consumers and damaged
// messages (engine/serve/receives.h).
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "api/diagnosis.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/apply_tenants.h"
#include "broker/apply/core.h"
#include "broker/apply/quotas.h"
#include "broker/catalog/confirmation.h"

namespace cmq::broker {
namespace {

class FactScan {
public:
    FactScan(Core& core, Namespace only, Stamp now) : core_(core), only_(only), now_(now) {}

    ShardFacts run(std::uint64_t from) && {
        if (from == 0) add_catalogue();
        auto at = core_.queues.lower_bound(from);
        for (; at != core_.queues.end() && steps_ < page_steps; ++at) {
            auto& queue = at->second;
            if (queue.ended || !is_wanted(queue.space)) continue;
            const auto type = type_of(queue.role);
            if (!type) continue;
            const auto objection = core_.shards.objection_to(queue.space, queue.name);
            if (!objection) add(queue, *type);
            if (objection && objection->reason != Reason::moved) page_.is_partial = true;
        }
        if (at != core_.queues.end()) page_.next = at->first;
        return std::move(page_);
    }

private:
    using Type = QueueFacts::Type;
    struct Expiring {
        std::uint64_t messages = 0;
        std::uint64_t overdue = 0;  // Of those, so many are delayed beyond their retention.
    };
    // A step is a look at one held message.
    static constexpr std::int64_t page_steps = 100'000, queue_steps = 100;

    static std::optional<Type> type_of(QueueRole role) {
        switch (role) {
            case QueueRole::queue:
                return Type::queue;
            case QueueRole::topic:
                return Type::topic;
            case QueueRole::subscription:
                return Type::subscription;
            case QueueRole::outbox:
                return Type::outbox;
            case QueueRole::transactions:
                return Type::transactions;
            case QueueRole::ticket:
                break;  // Its drops count with its queue.
        }
        return std::nullopt;
    }

    bool is_wanted(Namespace space) const {
        return only_ == Namespace{} || space_of(space, Kind::queue) == only_;
    }

    std::chrono::seconds age_of(Stamp time) const {
        const auto& line = core_.store.time;
        const auto age =
            std::chrono::floor<std::chrono::seconds>(line.wall(now_) - line.wall(time));
        return std::max(age, std::chrono::seconds{0});
    }

    void add_catalogue() {
        for (auto& view : core_.tenants.namespaces()) {
            if (!is_wanted(view.number)) continue;
            view.usage = charged_usage(core_, view.number);
            page_.namespaces.push_back(std::move(view));
        }
        for (const auto& [id, schedule] : core_.schedules.all())
            if (const auto& view = schedule.view; is_wanted(view.space) && !schedule.is_foreign)
                page_.queues.push_back({.space = view.space,
                                        .type = Type::schedule,
                                        .name = view.name,
                                        .target = view.queue,
                                        .failure = view.failure,
                                        .body_bytes = view.body.size()});
        if (only_ != Namespace{} || core_.shards.id() != first_shard) return;
        page_.key_warnings = key_file_warnings(core_);
        for (const auto* row : core_.tenants.keys())
            if (row->source != NodeId{} && row->key.enabled &&
                row->key.rights.role == Role::cluster_operator)
                page_.file_operators.push_back(row->key.id);
    }

    void add(Queue& queue, Type type) {
        steps_ += queue_steps;
        const auto& attributes = queue.attributes;
        auto& facts = page_.queues.emplace_back();
        facts.id = queue.id().value;
        facts.space = space_of(queue.space, Kind::queue);
        facts.type = type;
        facts.name = queue.name;
        facts.dead_letters = attributes.dead_letters;
        facts.is_paused = now_ < queue.throttle.paused_until;
        facts.waits_by_design = now_ < queue.throttle.opens && queue.throttle.opens != never;
        facts.accepted = attributes.accepted;
        facts.has_rate = attributes.rate > 0;
        facts.messages_max = static_cast<std::uint64_t>(attributes.max_messages);
        facts.message_bytes_max = static_cast<std::uint64_t>(attributes.max_message_bytes);
        facts.in_flight_max = static_cast<std::uint64_t>(attributes.max_in_flight);
        facts.receives_max = static_cast<std::uint64_t>(attributes.max_receives);
        facts.delay_fits = attributes.delay < attributes.retention;
        facts.throughput = throughput_of(queue);
        facts.tickets = tickets_of(core_, queue).size();
        add_details(queue, facts);
        add_messages(queue, facts);
        if (!queue.ledger) return;
        for (const auto& drop : queue.ledger->runs)
            if (const auto ago = age_of(drop.last); ago < drop_window)
                facts.drops.push_back({std::string(to_string(drop.reason)), drop.messages, ago});
    }

    Throughput throughput_of(const Queue& queue) const {
        const auto& counted = queue.departures;
        if (counted.taken() == 0) return {};
        if (counted.has_stalled(now_)) return {.last = age_of(counted.last)};
        const auto age = std::max(counted.earlier.age_max, counted.latest.age_max);
        return {counted.taken(), queue.next - counted.earlier.next, age_of(counted.earlier.start),
                std::chrono::floor<std::chrono::seconds>(age), age_of(counted.last)};
    }

    /// An endpoint whose messages are dropped or become dead letters at once leaves none waiting.
    /// Its failure counts for an hour after the last one, unless the subscription was changed.
    bool is_failure_current(const Queue& queue, const Subscription& subscription) const {
        if (queue.tally.undeleted > 0) return !subscription.is_pushed() || queue.tally.held() > 0;
        const auto since = now_ - std::chrono::hours(1);
        return subscription.failed_at >= queue.modified &&
               (subscription.failed_at > since ||
                queue.arrivals.period > Arrivals::period_of(since));
    }

    void add_details(const Queue& queue, QueueFacts& facts) {
        if (const auto outbox = parse_outbox_name(queue.space, queue.name)) {
            facts.name = outbox->source;
            facts.target = outbox->target;
            facts.failure = obstacle_of(queue);
        } else if (const auto* topic = core_.topics.find(queue.id())) {
            facts.subscriptions = topic->subscriptions.size();
        } else if (const auto* subscription = core_.topics.subscription(queue.id())) {
            const auto& attributes = subscription->attributes;
            facts.messages_max = static_cast<std::uint64_t>(attributes.max_messages);
            facts.bytes_max = static_cast<std::uint64_t>(attributes.max_bytes);
            facts.accepted = attributes.accepted;
            if (is_failure_current(queue, *subscription)) facts.failure = subscription->failure;
            if (const auto success = queue.departures.last; success >= queue.modified)
                facts.failing_for = age_of(std::max(subscription->failed_at, success));
            if (facts.dead_letters.empty()) facts.dead_letters = attributes.redrive_queue;
            if (subscription->protocol == Protocol::queue) facts.target = subscription->address;
            if (subscription->is_pushed()) facts.push = QueueFacts::Push::active;
            if (confirmation::is_missing(attributes.confirmation))
                facts.push = QueueFacts::Push::unconfirmed;
        }
    }

    void add_messages(Queue& queue, QueueFacts& facts) {
        const auto [floors, tally] = view_at(core_.store, queue, now_);
        facts.messages = tally.undeleted;
        facts.ready = tally.ready();
        facts.in_flight = tally.leased;
        facts.rewind = queue.attributes.rewind;
        facts.rewind_auto = queue.attributes.rewind_auto;
        facts.bytes = queue.stored_bytes() + queue.added.bytes;
        if (tally.done > 0)
            facts.rewind_bytes =
                facts.bytes - (facts.bytes / (tally.done + tally.undeleted) * tally.undeleted);
        if (facts.ready > 0)
            facts.waited = age_of(std::max(
                {ready_since(queue, floors.retention), open_since(queue), queue.ready_from}));
        if (facts.messages > 0 && facts.type != Type::transactions)
            add_expiry(queue, floors.retention, facts);
        if (tally.leased + tally.retrying + tally.returned == 0) return;
        // Delayed messages may keep the scan below from reaching these two.
        if (const auto* held = queue.held.first_leased();
            held && held->sequence() >= floors.retention)
            add_attempt(queue, *held, facts.attempt);
        if (const auto next = queue.held.first_waking(); next && next->second >= floors.retention)
            add_attempt(queue, *queue.held.find(next->second), facts.attempt);
        // A message that keeps failing soon is among the oldest.
        const auto& all = queue.held.by_sequence();
        const auto end = steps_ + due_at_once_max;
        for (auto at = all.lower_bound(floors.retention); at != all.end() && ++steps_ < end; ++at) {
            const auto& held = at->second;
            add_attempt(queue, held, facts.attempt);
            if (held.receives - held.earlier <= facts.receives) continue;
            facts.receives = held.receives - held.earlier;
            facts.most_received = held.stored.id.value;
            facts.blocks_group =
                queue.attributes.fifo && Groups::behind(core_.store, queue, at->first).has_value();
        }
    }

    /// Returns the seconds after which a message is dropped; a dead letter is not.
    std::int64_t retention_of(Queue& queue, const QueueFacts& facts) {
        if (is_outbox(queue)) return retention_of_outbox(core_, queue);
        const bool is_kept =
            queue.keeps_expired && may_exist(core_, facts.space, facts.dead_letters);
        return is_kept ? forever : queue.attributes.retention;
    }

    /// Covers the last quarter of the retention. If a rate or a timed pause may make a loss
    /// certain, it covers the whole next day.
    void add_expiry(Queue& queue, std::uint64_t floor, QueueFacts& facts) {
        constexpr std::chrono::seconds day = std::chrono::days{1};
        constexpr std::uint64_t slices = 8;
        const std::chrono::seconds retention{retention_of(queue, facts)};
        if (retention.count() == forever) return;
        auto& store = core_.store;
        auto from = std::max(first_undeleted(store, queue).value_or(queue.next), floor);
        facts.oldest = age_of(born_from(store, queue, from).value_or(now_));
        Expiring sum;
        const auto add_up_to = [&](std::chrono::seconds ahead, bool is_near) {
            if (facts.oldest + ahead < retention) return;
            const auto end =
                first_born_after(store, queue, store.time.born_by(now_ + ahead, retention));
            const auto slice = 1 + (end - std::min(from, end)) / slices;
            // The first message has a step of its own, so that its time is exact.
            for (auto to = from + 1; from < end; from = to, to = std::min(to + slice, end)) {
                count_expiring(queue, from, to, retention, sum);
                const auto born = born_from(store, queue, to - 1).value_or(now_);
                const auto time = std::clamp(store.time.aged(born, retention), now_, now_ + ahead);
                const auto permits = queue.throttle.permits_until(queue.attributes, now_, time);
                facts.expiry.push_back({std::chrono::ceil<std::chrono::seconds>(time - now_),
                                        sum.messages, std::min(sum.messages - sum.overdue, permits),
                                        is_near});
            }
        };
        add_up_to(std::min(retention / 4, day), true);
        if (facts.has_rate || facts.waits_by_design) add_up_to(day, false);
    }

    /// Leaves out a message whose delay or first lease ends in time, as it has not waited yet.
    void count_expiring(Queue& queue, std::uint64_t from, std::uint64_t to,
                        std::chrono::seconds retention, Expiring& sum) {
        const auto tally = count_in(core_.store, queue, from, to);
        sum.messages += tally.undeleted - (tally.delayed - tally.retrying);
        const auto end = steps_ + due_at_once_max;
        const auto& all = queue.held.by_sequence();
        for (auto at = all.lower_bound(from); at != all.end() && at->first < to && ++steps_ < end;
             ++at) {
            const auto& held = at->second;
            const bool is_late = held.until >= core_.store.time.aged(held.stored.born, retention);
            if (held.phase == HeldPhase::delayed && is_late) ++sum.overdue;
            if (held.is_postponed() && (is_late || held.until <= now_)) ++sum.messages;
            if (held.phase == HeldPhase::leased && held.receives == 1 && !is_late &&
                held.until > now_)
                --sum.messages;
        }
        steps_ += static_cast<std::int64_t>(tally.undeleted / block_messages);
    }

    void add_attempt(const Queue& queue, const Held& held, OldestAttempt& oldest) const {
        using State = OldestAttempt::State;
        const auto receives = held.receives - held.earlier;
        if (receives == 0 || !held.first_received) return;
        auto state = held.phase == HeldPhase::leased ? State::in_flight : State::retrying;
        if (held.phase == HeldPhase::returned || held.until <= now_) state = State::ready;
        auto since = *held.first_received;
        if (receives > 1 || state != State::in_flight)
            since += std::chrono::seconds(queue.attributes.retry_delay);
        const auto age = age_of(std::min(std::max(since, queue.throttle.paused_until), now_));
        if (age > oldest.age) oldest = {held.stored.id.value, receives, state, age};
    }

    /// Returns when a pause with an end, or the rate, last held deliveries back. A rate does so
    /// while consumers use half of its burst.
    Stamp open_since(const Queue& queue) const {
        const auto& throttle = queue.throttle;
        if (throttle.paused_until == never) return {};
        const bool is_limited =
            queue.attributes.rate > 0 && 2 * throttle.permits(queue.attributes, throttle.used_at) <=
                                             Throttle{}.permits(queue.attributes, now_) + 1;
        return std::min(std::max(throttle.paused_until, is_limited ? throttle.used_at : Stamp{}),
                        now_);
    }

    Stamp ready_since(Queue& queue, std::uint64_t floor) {
        const auto returned = queue.held.first_ready();
        auto since = returned ? returned->first : now_;
        const std::chrono::seconds delay{queue.attributes.retry_delay};
        if (returned && delay.count() > 0)
            if (const auto first = queue.held.find(returned->second)->first_received)
                since = std::min(*first + delay, now_);
        const auto fresh =
            next_fresh(core_.store, queue, std::max(queue.cursor, floor), queue.next);
        if (!fresh) return since;
        const auto born = [&](std::uint64_t sequence) {
            return core_.store.blocks.get(queue.id(), sequence / block_messages)
                .stored(sequence)
                .born;
        };
        if (!queue.attributes.fifo || queue.tally.retrying + queue.tally.returned == 0)
            return std::min(since, born(*fresh));
        // A group waits out the retry delay of its first message, but the other groups do not.
        if (const auto head = queue.groups->oldest(floor); head && !queue.held.find(*head))
            since = std::min(since, born(*head));
        return std::min(since, born(*fresh) + delay);
    }

    Core& core_;
    Namespace only_;
    Stamp now_;
    std::int64_t steps_ = 0;
    ShardFacts page_{};
};

}  // namespace

ShardFacts collect_facts(Core& core, Namespace only, std::uint64_t from, Stamp now) {
    return FactScan(core, only, now).run(from);
}

}  // namespace cmq::broker
