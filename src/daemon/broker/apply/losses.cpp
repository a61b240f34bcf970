#include "broker/apply/losses.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/push_status.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/steering.h"
#include "broker/catalog/confirmation.h"
#include "broker/permission.h"
#include "broker/risks.h"
#include "broker/shards/owners.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

constexpr int sized_blocks_max = 1'024;  // searched for oversized messages, in each backlog
constexpr int expiry_steps = 64;         // of a backlog, by position and again by age

std::uint64_t excess_of(std::uint64_t count, std::uint64_t over) {
    return count - std::min(count, over);
}

/// Returns `present` with `changes`. A change that would be refused is taken as it is written,
/// because a client may make it in several requests.
template <class Table>
typename Table::Values overlaid(const Table& table, typename Table::Values present,
                                const typename Table::Changes& changes) {
    if (auto valid = changed(present, changes)) return *std::move(valid);
    for_each_set(table, changes, [&](const auto& row, const auto& value) {
        if constexpr (requires { row.range; })
            present.*row.value = std::clamp<std::int64_t>(value, 0, row.range.most);
        else
            present.*row.value = value;
    });
    return present;
}

/// The number of messages that expire after the previous time, and by each time.
using ExpiryCurve = std::multimap<Stamp, std::uint64_t>;

/// Counts the messages that must expire if only `leaving_by(time)` of them can leave by each time.
std::uint64_t count_left_behind(const ExpiryCurve& curve, const auto& leaving_by) {
    std::uint64_t sum = 0, most = 0;
    for (const auto& [time, count] : curve) {
        sum += count;
        most = std::max(most, excess_of(sum, leaving_by(time)));
    }
    return most;
}

/// The state in which a change is judged: the present one, with the queues that a file declares.
struct Draft {
    Draft(Core& its_core, Stamp time) : core(its_core), now(time) {
        blank.attributes = usual_attributes();
    }

    Core& core;
    Stamp now;
    std::map<std::string_view, AttributeChanges> declared{};
    /// Queues that a change newly names. It fails without them, so a file creates them first.
    std::vector<std::string_view> promised{};
    Totals totals{};
    Queue blank{Key{}, totals};  // stands in for each declared queue that does not exist yet
};

/// The settings of a queue or subscription, as they are or as they would be.
struct Rules {
    Attributes queue{};  // `pause` is what is left of it
    TransactionPolicy transactions{query_interval.usual, max_queries.usual};
    SubscriptionAttributes subscription{};
    Protocol protocol = Protocol::pull;
    std::string address{};
    Retry retry = Retry::exponential_decay;
    std::string failure{};  // of the endpoint; empty after a change that may end it

    bool is_pushed() const { return protocol != Protocol::pull && protocol != Protocol::queue; }
    const std::string& dead_letters() const {
        return protocol == Protocol::queue ? subscription.redrive_queue : queue.dead_letters;
    }
};

/// The messages of a queue or subscription at one moment, and what given rules do to them.
struct Stock {
    Stock(Draft& its_draft, Queue& its_queue) : draft(its_draft), queue(its_queue) {}

    Draft& draft;
    Queue& queue;
    Core& core = draft.core;
    Stamp now = draft.now;
    View view = view_at(core.store, queue, now);
    const AttributeChanges* declared = nullptr;

    std::uint64_t waiting() const { return view.tally.undeleted; }
    std::uint64_t stored() const { return waiting() + count_under_way(core, queue); }
    /// Returns a queue of this shard, as it is declared.
    std::optional<Stock> find(std::string_view name) const {
        auto* present = core.find(space_of(queue.space, Kind::queue), name);
        const auto its = draft.declared.find(name);
        const bool is_declared = its != draft.declared.end() && !is_in_other_shard(name);
        if (!present && !is_declared) return std::nullopt;
        Stock found(draft, present ? *present : draft.blank);
        if (is_declared) found.declared = &its->second;
        return found;
    }
    /// Returns the queue of this shard into which a subscription with `rules` delivers.
    std::optional<Stock> target(const Rules& rules) const {
        return rules.protocol == Protocol::queue ? find(rules.address) : std::nullopt;
    }
    bool awaits_target(const Rules& rules) const {
        const auto its = target(rules);
        return its && &its->queue == &draft.blank;
    }
    bool exists(std::string_view name) const {
        return !name.empty() && (std::ranges::count(draft.promised, name) > 0 ||
                                 may_exist(core, space_of(queue.space, Kind::queue), name));
    }
    bool is_in_other_shard(std::string_view name) const {
        const auto space = space_of(queue.space, Kind::queue);
        return may_exist(core, space, name) && !core.shards.serves(space, name);
    }
    /// A queue in another shard has room until its outbox reports a failure.
    bool has_room_in(std::string_view name) const {
        const auto there = find(name);
        if (!there) return exists(name);
        return std::cmp_less_equal(there->waiting() + std::max<std::uint64_t>(waiting(), 1),
                                   there->rules().queue.max_messages);
    }

    Rules rules() const {
        Rules its{attributes_at(queue, now)};
        if (declared) its.queue = overlaid(queue_table, its.queue, *declared);
        if (const auto* undecided = core.undecided(queue))
            its.transactions = {undecided->attributes.visibility_timeout,
                                undecided->attributes.max_receives};
        const auto* subscription = core.topics.subscription(queue.id());
        if (!subscription) return its;
        its.subscription = subscription->attributes;
        its.subscription.retention = its.queue.retention;
        its.subscription.pause = its.queue.pause;
        its.protocol = subscription->protocol;
        its.address = subscription->address;
        its.retry = subscription->retry;
        its.failure = subscription->failure;
        return its;
    }

    /// Returns the subscriptions of this shard that deliver into the queue.
    std::vector<Stock> feeders() const {
        std::vector<Stock> found;
        for (const auto* subscription : core.topics.delivering_to(queue.name))
            if (auto& its = core.waiting_for(*subscription);
                !its.is_foreign && space_of(its.space, Kind::queue) == queue.space)
                found.emplace_back(draft, its);
        return found;
    }
    /// Returns those that deliver elsewhere, and have the queue in their redrive policy.
    std::vector<Stock> redriven() const {
        std::vector<Stock> found;
        for (const auto& [id, one] : core.topics.all())
            if (one->attributes.redrive_queue == queue.name && one->address != queue.name)
                if (auto& its = core.waiting_for(*one);
                    !its.is_foreign && space_of(its.space, Kind::queue) == queue.space)
                    found.emplace_back(draft, its);
        return found;
    }
    /// Returns both, and all whose dead letters go there.
    std::vector<Stock> sources() const {
        auto found = feeders();
        for (const auto& one : redriven()) found.push_back(one);
        for (const auto id : core.dead_letter_sources.of(queue))
            found.emplace_back(draft, core.queues.at(id.value));
        return found;
    }
    std::uint64_t undecided() const {
        auto* its = core.undecided(queue);
        return its ? view_at(core.store, *its, now).tally.undeleted : 0;
    }

    /// Whether messages are dropped when their retention ends; see note_expiry_rule.
    bool can_expire(const Rules& rules) const {
        const bool has_age = queue.role != QueueRole::queue || rules.queue.max_age > 0;
        return rules.queue.retention != forever && !(has_age && exists(rules.dead_letters()));
    }
    /// Returns the first sequence that is less than `age` seconds old in `wait` seconds.
    std::uint64_t first_younger(std::int64_t wait, std::int64_t age) const {
        return first_born_after(core.store, queue,
                                core.store.time.born_by(now + seconds{wait}, seconds{age}));
    }
    std::uint64_t count_before(std::uint64_t sequence) const {
        const auto floor = view.floors.retention;
        return count_in(core.store, queue, floor, std::max(floor, sequence)).undeleted;
    }
    std::uint64_t expiring_in(std::int64_t wait, const Rules& rules) const {
        return can_expire(rules) ? count_before(first_younger(wait, rules.queue.retention)) : 0;
    }

    /// Returns the first sequence from which on the messages have at most `room` bytes.
    std::uint64_t first_fitting(std::uint64_t room) const {
        auto bytes = queue.stored_bytes();
        if (bytes <= room) return 0;
        auto chunk = queue.chunks.begin();
        for (; bytes - chunk->second.bytes > room; ++chunk) bytes -= chunk->second.bytes;
        for (auto number = chunk->second.next(chunk->second.base() / block_messages); number;
             number = chunk->second.next(*number + 1)) {
            const auto& block = core.store.blocks.get(queue.id(), *number);
            for (auto live = block.below(queue.next) & ~block.gone; live != 0; live &= live - 1) {
                const auto sequence = block.base() + static_cast<unsigned>(std::countr_zero(live));
                bytes -= block.bytes_of(block.bit(sequence));
                if (bytes <= room) return sequence + 1;
            }
        }
        return queue.next;
    }

    /// Returns when the messages expire. Each step takes the time of its last message.
    ExpiryCurve expiry_curve(const Rules& rules) const {
        ExpiryCurve curve;
        if (waiting() == 0 || !can_expire(rules)) return curve;
        const auto born = [this](std::uint64_t sequence) {
            return born_from(core.store, queue, sequence).value_or(now);
        };
        auto from = std::max(first_undeleted(core.store, queue).value_or(0), view.floors.retention);
        const auto length = 1 + (queue.next - from) / expiry_steps;
        const auto span = (now - born(from)) / expiry_steps;
        while (from < queue.next) {
            const auto latest = born(from) + span;
            const auto to =
                std::clamp(first_born_after(core.store, queue, latest), from + 1, from + length);
            const auto last = std::min(born(to - 1), latest);
            curve.emplace(core.store.time.aged(last, seconds{rules.queue.retention}),
                          count_in(core.store, queue, from, to).undeleted);
            from = to;
        }
        return curve;
    }
    /// Returns the most messages that consumers can delete by `time`. As in `steer`, the permits
    /// that are used up stay so under new rules.
    std::uint64_t taken_by(Stamp time, const Rules& rules) const {
        auto throttle = queue.throttle;
        throttle.take(0, queue.attributes, now);
        if (const auto pause = rules.queue.pause; pause != throttle.pause_left(now))
            throttle.paused_until = pause == forever ? never : now + seconds{pause};
        throttle.take(0, rules.queue, now);
        return throttle.permits_until(rules.queue, now, time) + view.tally.leased;
    }
    /// Returns the most messages that the queue can accept by `time`. Messages also make room by
    /// leaving for their age. A new one that expires there is lost, too, so it does not count.
    std::uint64_t room_by(Stamp time, const Rules& rules) const {
        const auto& its = rules.queue;
        const auto wait = std::chrono::ceil<seconds>(std::max(time, now) - now).count();
        const auto life = its.max_age > 0 ? its.max_age : its.retention;
        const auto rounds = 1 + (its.max_age > 0 ? wait / its.max_age : 0);
        const auto places = static_cast<std::uint64_t>(its.max_messages * rounds);
        const auto failed = its.max_receives > 0 ? view.tally.retrying + view.tally.returned : 0;
        const auto aged = count_before(first_younger(wait, life));
        return excess_of(places + aged + failed + taken_by(time, rules), waiting());
    }
    /// Counts the messages that expire even if each leaves as soon as the rate, a timed pause and
    /// the subscribed queue allow.
    std::uint64_t count_too_late(const Rules& rules) const {
        const auto there = target(rules);
        const auto its = there ? there->rules() : Rules{};
        return count_left_behind(expiry_curve(rules), [&](Stamp time) {
            const auto taken = taken_by(time, rules);
            return there ? std::min(taken, there->room_by(time, its) + view.tally.leased) : taken;
        });
    }
    /// Counts the messages that expire in the queue's subscriptions, because they find no room.
    std::uint64_t count_shut_out(const Rules& rules) const {
        ExpiryCurve curve;
        std::uint64_t leased = 0;
        for (const auto& feeder : feeders()) {
            curve.merge(feeder.expiry_curve(feeder.rules()));
            leased += feeder.view.tally.leased;
        }
        return count_left_behind(curve, [&](Stamp time) { return room_by(time, rules) + leased; });
    }

    /// Returns in how many seconds `count` ready messages are through if each needs a second
    /// attempt.
    std::int64_t longest_wait(const Rules& rules, std::uint64_t count) const {
        const auto& its = rules.queue;
        const bool is_forwarded = rules.protocol == Protocol::queue;
        if (is_forwarded && !has_room_in(rules.address)) return forever;
        if (rules.protocol != Protocol::pull && !rules.failure.empty()) return forever;
        const auto attempts = static_cast<std::int64_t>(2 * count);
        auto wait = its.pause + (its.rate > 0 ? attempts * 3'600 / its.rate : 0);
        if (rules.protocol == Protocol::pull) wait += its.visibility_timeout + its.max_retry_delay;
        if (its.max_in_flight > 0) wait += attempts * its.visibility_timeout / its.max_in_flight;
        return std::min(wait, forever);
    }
    /// Counts the messages that get `kept_for` seconds old within that wait, which begins after
    /// their lease or delay.
    std::uint64_t count_ageing(const Rules& rules, std::int64_t kept_for,
                               std::uint64_t arrivals) const {
        const auto wait = longest_wait(rules, waiting() + arrivals);
        const auto safe_from = std::max(view.floors.retention, first_younger(wait, kept_for));
        const auto& held = queue.held.by_sequence();
        const auto late = std::count_if(held.lower_bound(safe_from), held.end(), [&](auto& entry) {
            const auto& one = entry.second;
            const auto retry = one.phase == HeldPhase::leased ? rules.queue.max_retry_delay : 0;
            return one.phase != HeldPhase::returned &&
                   expires_by(core, one, kept_for, one.until + seconds{retry + wait});
        });
        return count_before(safe_from) + static_cast<std::uint64_t>(late) +
               (wait + rules.queue.delay >= kept_for ? arrivals : 0);
    }
    /// Counts the messages that could expire here, or in the dead-letter queue to which their age
    /// would move them.
    std::uint64_t count_at_risk(const Rules& rules, std::uint64_t arrivals) const {
        const auto& its = rules.queue;
        if (can_expire(rules)) return count_ageing(rules, its.retention, arrivals);
        const auto life = its.max_age > 0 ? its.max_age : its.retention;
        const auto dead = find(rules.dead_letters());
        if (life == forever || !dead || !dead->can_expire(dead->rules())) return 0;
        const auto aged = count_ageing(rules, life, arrivals);
        return std::min(aged,
                        dead->count_ageing(dead->rules(), dead->rules().queue.retention, aged));
    }

    /// Counts the waiting messages that the subscribed queue refuses and no redrive queue takes.
    /// `target` is null if it is missing or in another shard.
    std::uint64_t count_undeliverable(const Rules& rules, const Attributes* target) const {
        if (rules.protocol != Protocol::queue || has_room_in(rules.dead_letters())) return 0;
        if (!target) {
            const bool gives_up = rules.subscription.sns_rules && !rules.dead_letters().empty();
            return gives_up && !exists(rules.address) ? waiting() : 0;
        }
        std::uint64_t count = 0;
        auto number = next_block(queue, view.floors.retention / block_messages);
        for (auto left = sized_blocks_max; number && left > 0; --left) {
            const auto& block = core.store.blocks.get(queue.id(), *number);
            const auto masks = block.masks(queue.rewinds, view.floors);
            auto live = block.below(queue.next) & ~(masks.done | masks.gone);
            for (; live != 0; live &= live - 1) {
                const auto sequence = block.base() + static_cast<unsigned>(std::countr_zero(live));
                const auto publisher = block.admission(sequence).publisher;
                const auto most = publisher == Admission::Publisher::sns
                                      ? sqs_message_bytes_max(*target)
                                      : target->max_message_bytes;
                if (publisher != Admission::Publisher::none &&
                    std::cmp_greater(block.body_bytes(sequence), most))
                    ++count;
            }
            number = next_block(queue, *number + 1);
        }
        return count;
    }
    /// Whether a subscription drops what is published, as its queue is missing.
    bool drops_arrivals(const Rules& rules) const {
        return rules.protocol == Protocol::queue && !exists(rules.address) &&
               (rules.subscription.sns_rules || !rules.dead_letters().empty()) &&
               !has_room_in(rules.dead_letters());
    }
};

/// Writes a duration as the options take it: 1h30m.
std::string duration_in_units(std::int64_t left) {
    std::string text;
    for (const auto& [worth, unit] : {std::pair{86'400, 'd'}, {3'600, 'h'}, {60, 'm'}, {1, 's'}}) {
        if (left >= worth) text += std::to_string(left / worth) + unit;
        left %= worth;
    }
    return text;
}

/// Whether pushes are dropped at once, because the endpoint's last answer is final for `rules`.
bool gets_final_answers(const Stock& stock, const Rules& rules) {
    return rules.subscription.final_4xx && !stock.exists(rules.dead_letters()) &&
           rules.queue.pause != forever && api::says_final_status(rules.failure);
}

/// Collects the losses of one command.
class LossJudge {
public:
    explicit LossJudge(const Stock& stock)
        : stock_(stock), before_(stock.rules()), after_(before_), answer_{stock.stored()} {}

    LossPeeked judge(const SetQueueAttributes& command) {
        const auto& changes = command.attributes;
        after_.queue = overlaid(queue_table, before_.queue, changes);
        if (stock_.queue.role == QueueRole::topic) return judge_topic(changes);
        auto& [interval, queries] = after_.transactions;
        interval = changes.query_interval.value_or(interval);
        queries = changes.max_queries.value_or(queries);
        names_pause_ = changes.pause.has_value();
        risks_ = risks_of(queue_table, before_.queue, changes);
        take(row_named(other_queue_settings, "firstQueryInterval"),
             before_.transactions.query_interval, interval);
        take(row_named(other_queue_settings, "maxQueryCount"), before_.transactions.max_queries,
             queries);
        return count_all();
    }

    LossPeeked judge(const SetSubscription& command) {
        const auto& present = *stock_.core.topics.subscription(stock_.queue.id());
        const auto& changes = command.attributes;
        auto& its = after_.subscription =
            overlaid(subscription_table, before_.subscription, changes);
        if (command.to && command.to->protocol != Protocol{})
            after_.protocol = command.to->protocol;
        if (command.to) after_.address = command.to->address;
        after_.retry = command.retry.value_or(before_.retry);
        if (command.retry && !changes.retry_delays) its.retry_delays.clear();
        after_.queue.retention = its.retention;
        after_.queue.pause = its.pause;
        after_.queue.rate = its.rate;
        after_.queue.burst = its.burst;
        after_.queue.max_messages = its.max_messages;
        after_.queue.dead_letters = its.dead_letters;
        names_pause_ = changes.pause.has_value();

        constexpr const auto& others = other_subscription_settings;
        const auto& old = before_.subscription;
        const auto wall = stock_.core.store.time.wall(stock_.now);
        const auto grace = std::chrono::ceil<seconds>(present.old_secret.expires - wall).count();
        const bool moves = after_.protocol != before_.protocol ||
                           after_.address != before_.address || stock_.awaits_target(after_);
        take(row_named(others, "endpoint"), false, moves);
        // The caller may not know the present secret, and must not learn it from the answer.
        take(row_named(others, "secret"), false, command.secret.has_value());
        take(row_named(others, "keepOldSecretSeconds"), grace,
             command.keep_old_secret.value_or(grace));
        take(row_named(others, "notifyContentFormat"), false,
             command.content.value_or(present.content) != present.content);
        changes_request_ = !risks_.empty() || its.headers != old.headers ||
                           its.basic_auth != old.basic_auth || its.content_type != old.content_type;
        if (changes_request_) after_.failure.clear();
        take(row_named(others, "notifyStrategy"), false,
             command.retry && (after_.retry != before_.retry || !old.retry_delays.empty()));
        for (const auto& risk : risks_of(subscription_table, old, changes)) risks_.push_back(risk);
        return count_all();
    }

    /// Judges a command that empties or deletes the queue.
    LossPeeked judge_removal(std::string_view action, const Risk& risk) {
        risks_ = {{action, risk.kinds()}};
        answer_.dropped = answer_.stored;
        add(Loss::removal, certain, answer_.stored, counted(answer_.stored, "message"));
        const auto undecided = stock_.undecided();
        add(Loss::removal, certain, undecided, counted(undecided, "pending transaction"));
        after_.queue.rewind = 0;
        after_.queue.results = false;
        count_history();
        count_tickets();
        std::uint64_t sources = 0;
        for (const auto& source : stock_.sources()) sources += source.waiting();
        add(Loss::late, possible, sources,
            "up to " + counted(sources, "message") + " bound for it");
        return answer_;
    }

private:
    enum Certainty { possible, certain };

    void take(const OtherSetting& setting, const auto& before, const auto& after) {
        if (const auto kinds = setting.risk.kinds(before, after); kinds != 0)
            risks_.push_back({setting.name, kinds});
    }
    void announce(unsigned kind, Certainty certainty, std::uint64_t count, std::string text) {
        PredictedLoss loss{
            std::string(loss_names.at(static_cast<unsigned>(std::countr_zero(kind)))), count,
            certainty == certain, std::move(text)};
        for (const auto& risk : risks_)
            if ((risk.kinds & kind) != 0) loss.settings.emplace_back(risk.name);
        if (!loss.settings.empty()) answer_.losses.push_back(std::move(loss));
    }
    void add(unsigned kind, Certainty certainty, std::uint64_t count, std::string text) {
        if (count > 0) announce(kind, certainty, count, std::move(text));
    }
    std::string share(std::uint64_t count) const {
        return std::to_string(count) + " of " + counted(answer_.stored, "message");
    }
    std::string up_to_all() const { return "up to " + counted(stock_.waiting(), "message"); }

    /// A topic's sizes do harm in the other direction than a queue's: when they rise.
    LossPeeked judge_topic(const AttributeChanges& changes) {
        for_each_set(topic_table, changes, [this](const auto& row, const auto&) {
            risks_.push_back({row.name, row.risk.kinds()});
        });
        const auto exceeds = [this](const Attributes& other, bool from_sns) {
            return from_sns ? sqs_message_bytes_max(after_.queue) > sqs_message_bytes_max(other)
                            : after_.queue.max_message_bytes > other.max_message_bytes;
        };
        std::uint64_t count = 0;
        for (auto& [id, one] : stock_.core.topics.find(stock_.queue.id())->subscriptions) {
            if (one.protocol != Protocol::queue || stock_.has_room_in(one.attributes.redrive_queue))
                continue;
            const auto target = stock_.find(one.address);
            const auto may_refuse = [&, &name = one.address](bool from_sns) {
                return exceeds(before_.queue, from_sns) &&
                       (target ? exceeds(target->rules().queue, from_sns)
                               : stock_.is_in_other_shard(name));
            };
            if (may_refuse(false) || may_refuse(true)) ++count;
        }
        if (count > 0)
            announce(
                Loss::undeliverable, possible, 0,
                "messages that are too large for the queue of " + counted(count, "subscription"));
        return answer_;
    }

    LossPeeked count_all() {
        if (stock_.can_expire(after_)) count_expiry();
        count_overflow();
        count_history();
        count_tickets();
        if (answer_.outlasted > 0)
            announce(Loss::expiry, certain, 0,
                     std::string("new messages, ") +
                         (after_.queue.pause == forever ? "if" : "because") +
                         " the pause outlasts their retention of " +
                         duration_in_units(answer_.outlasted));
        count_late();
        count_transactions();
        if (stock_.queue.role == QueueRole::queue) {
            count_failing_jobs();
            count_oversized();
            count_redriven();
        } else {
            count_failing_pushes();
            count_undeliverable();
        }
        return answer_;
    }

    /// An open-ended pause counts only for the command that begins it.
    void count_expiry() {
        const auto kept_for = after_.queue.retention;
        if (!names_pause_ && kept_for >= before_.queue.retention && !stock_.queue.keeps_expired)
            return;
        const auto pause = after_.queue.pause == forever && !names_pause_ ? 0 : after_.queue.pause;
        if (pause >= kept_for) answer_.outlasted = kept_for;
        expired_ = stock_.count_before(stock_.first_younger(pause, kept_for));
        answer_.dropped = expired_;
        for (auto* outbox : outboxes_of(stock_.core, stock_.queue))
            if (const Stock stopped(stock_.draft, *outbox);
                before_.protocol == Protocol::queue && !obstacle_of(*outbox).empty())
                answer_.dropped += stopped.count_before(stopped.first_younger(0, kept_for));
        add(Loss::expiry, certain, answer_.dropped, share(answer_.dropped));
    }

    /// Every limit drops the oldest messages, so the strictest one decides.
    void count_overflow() {
        const auto* subscription = stock_.core.topics.subscription(stock_.queue.id());
        if (!subscription) return;
        const auto* topic = stock_.core.find(subscription->topic());
        const auto next_bytes = topic ? sqs_message_bytes_max(topic->attributes) : 0;
        std::uint64_t count = 0;
        bool is_reached = false;
        if (const auto most = after_.subscription.max_bytes;
            most < before_.subscription.max_bytes) {
            count = stock_.count_before(stock_.first_fitting(static_cast<std::uint64_t>(most)));
            is_reached = std::cmp_greater(stock_.queue.stored_bytes(), most - next_bytes);
        }
        if (const auto most = after_.queue.max_messages; most < before_.queue.max_messages) {
            count = std::max(count, excess_of(stock_.waiting(), static_cast<std::uint64_t>(most)));
            is_reached |= std::cmp_equal(stock_.waiting(), most);
        }
        const auto more = excess_of(count, expired_);
        add(Loss::overflow, certain, more,
            answer_.dropped == 0 ? share(more) : std::to_string(more) + " more beyond its limits");
        answer_.dropped += more;
        if (answer_.dropped == 0 && is_reached)
            add(Loss::overflow, possible, stock_.waiting(),
                "the oldest of " + counted(stock_.waiting(), "message") + " at the next publish");
    }

    void count_history() {
        const auto period = std::min(after_.queue.rewind, after_.queue.retention);
        if (period >= before_.queue.rewind) return;
        const auto floor = stock_.view.floors.rewind;
        const auto kept_from = std::max(floor, stock_.first_younger(0, period));
        const auto count = count_in(stock_.core.store, stock_.queue, floor, kept_from).done;
        answer_.rewindable = count;
        add(Loss::history, certain, count,
            counted(count, "deleted message") + " that a rewind could restore");
    }

    /// Under a shorter retention the count is an upper bound, as a ticket's last change renews it.
    void count_tickets() {
        if (!before_.queue.results) return;
        const auto tickets = tickets_of(stock_.core, stock_.queue);
        if (!after_.queue.results)
            return add(Loss::tickets, certain, tickets.size(),
                       "the results of " + counted(tickets.size(), "ticket"));
        if (after_.queue.retention >= before_.queue.retention) return;
        std::uint64_t count = 0;
        for (const auto* ticket : tickets)
            if (!is_ticket(std::string_view(ticket->name).substr(stock_.queue.name.size() + 1)) &&
                ticket->created + seconds{after_.queue.retention} <= stock_.now)
                ++count;
        add(Loss::tickets, certain, count,
            "the results of up to " + counted(count, "named ticket"));
    }

    /// Counts the messages of the queue's subscriptions that only the change makes expire.
    std::uint64_t count_shut_out() const {
        auto rules = after_;  // An open-ended pause counts only for the command that begins it.
        if (names_pause_ && rules.queue.pause == forever) rules.queue.pause = finite_retention_max;
        std::uint64_t anyway = 0;
        for (const auto& feeder : stock_.feeders()) anyway += feeder.count_too_late(feeder.rules());
        return excess_of(stock_.count_shut_out(rules),
                         std::max(stock_.count_shut_out(before_), anyway));
    }

    void count_late() {
        const auto own = answer_.outlasted > 0 ? 0 : stock_.count_too_late(after_);
        const auto sure = excess_of(own, std::max(stock_.count_too_late(before_), expired_));
        add(Loss::late, certain, sure, share(sure) + " that cannot be delivered in time");
        const auto shut_out = count_shut_out();
        add(Loss::late, certain, shut_out,
            counted(shut_out, "waiting message") +
                " of its subscriptions, for which it has no room in time");
        if (sure + shut_out + answer_.dropped > 0 || answer_.outlasted > 0) return;
        const auto sources = stock_.sources();
        auto arrivals = stock_.undecided();
        for (const auto& source : sources) arrivals += source.waiting();
        auto count = stock_.count_at_risk(after_, arrivals);
        if (std::cmp_greater(stock_.waiting() + arrivals, after_.queue.max_messages))
            for (const auto& source : sources) count += source.expiring_in(forever, source.rules());
        for (const auto& name : {after_.address, after_.dead_letters()}) {
            const auto there = stock_.find(name);
            const bool is_old = name == before_.address || name == before_.dead_letters();
            if (!there || (is_old && !there->declared) || stock_.waiting() == 0) continue;
            const auto at_risk = there->count_at_risk(there->rules(), stock_.waiting());
            count = std::max(count, std::min(stock_.waiting(), at_risk));
        }
        add(Loss::late, possible, count,
            "up to " + counted(count, "message") + " that could expire before delivery");
    }

    void count_transactions() {
        auto* waiting = stock_.core.undecided(stock_.queue);
        if (!waiting || !after_.queue.dead_letters.empty()) return;
        std::uint64_t spent = 0;
        for (const auto& [sequence, held] : waiting->held.by_sequence())
            if (sequence >= waiting->floors.retention && held.phase != HeldPhase::leased &&
                std::cmp_greater_equal(held.receives, after_.transactions.max_queries))
                ++spent;
        add(Loss::transactions, certain, spent, counted(spent, "pending transaction"));
        const auto others = excess_of(stock_.undecided(), spent);
        add(Loss::transactions, possible, others,
            "up to " + counted(others, "transaction") + " left undecided");
    }

    void count_failing_jobs() {
        if (after_.queue.results && after_.queue.dead_letters.empty() &&
            !tickets_of(stock_.core, stock_.queue).empty())
            add(Loss::given_up, possible, stock_.waiting(),
                "up to " + counted(stock_.waiting(), "job") + " after the last attempt");
    }

    void count_failing_pushes() {
        if (!after_.is_pushed()) return;
        const auto &its = after_.subscription, &old = before_.subscription;
        const auto count = stock_.waiting();
        if (confirmation::is_missing(its.confirmation))
            return add(Loss::given_up, possible, count,
                       up_to_all() + " unless the endpoint confirms the subscription");
        if (stock_.exists(its.dead_letters)) return;
        if (gets_final_answers(stock_, after_) && !gets_final_answers(stock_, before_))
            return add(Loss::given_up, certain, count,
                       share(count) + ", because the endpoint " + after_.failure);
        // A pause leaves time to repair the endpoint.
        if (!after_.failure.empty() && after_.queue.pause == 0 && its.retry_delays.empty() &&
            after_.retry == Retry::backoff && before_.retry != Retry::backoff)
            return add(Loss::given_up, certain, count,
                       share(count) + " after three retries each, because the endpoint fails");
        const bool gives_up_soon = its.final_4xx || after_.retry == Retry::backoff ||
                                   !its.retry_delays.empty() || !its.dead_letters.empty();
        const bool is_new = changes_request_ || its.final_4xx != old.final_4xx ||
                            after_.retry != before_.retry || its.retry_delays != old.retry_delays ||
                            its.max_receives != old.max_receives;
        if (!after_.failure.empty())
            add(Loss::given_up, possible, count, up_to_all() + " if the endpoint goes on failing");
        else if ((gives_up_soon && is_new) || its.dead_letters != old.dead_letters)
            add(Loss::given_up, possible, count, up_to_all() + " if the endpoint fails");
    }

    /// Counts what the subscriptions that deliver into the queue would drop.
    void count_oversized() {
        const auto most = after_.queue.max_message_bytes;
        if (most >= before_.queue.max_message_bytes &&
            sqs_message_bytes_max(after_.queue) >= sqs_message_bytes_max(before_.queue))
            return;
        std::uint64_t count = 0;
        bool can_come = false;
        for (const auto& feeder : stock_.feeders()) {
            const auto rules = feeder.rules();
            count += excess_of(feeder.count_undeliverable(rules, &after_.queue),
                               feeder.count_undeliverable(rules, &before_.queue));
            can_come |= !feeder.has_room_in(rules.dead_letters());
        }
        const auto limit = " larger than " + std::to_string(most) + " bytes";
        add(Loss::undeliverable, certain, count,
            counted(count, "waiting message") + " of its subscriptions," + limit);
        if (count == 0 && can_come)
            announce(Loss::undeliverable, possible, 0, "messages of its subscriptions" + limit);
        else if (owners_of(stock_.core.shards.owners(), stock_.queue.space).size() > 1)
            announce(Loss::undeliverable, possible, 0,
                     "messages" + limit + " if a subscription in another shard delivers here");
    }

    /// A subscription drops what it cannot deliver while its redrive queue is full.
    void count_redriven() {
        const auto sources = stock_.redriven();
        std::uint64_t count = 0;
        for (const auto& source : sources) count += source.waiting();
        if (!sources.empty() && after_.queue.max_messages < before_.queue.max_messages &&
            std::cmp_greater_equal(stock_.waiting() + count, after_.queue.max_messages))
            announce(Loss::late, possible, count,
                     "the dead letters of " + counted(sources.size(), "subscription") +
                         " while it is full");
    }

    void count_undeliverable() {
        const auto refused = [this](const Rules& rules) {
            const auto target = stock_.target(rules);
            const auto its = target ? target->rules() : Rules{};
            return stock_.count_undeliverable(rules, target ? &its.queue : nullptr);
        };
        const bool resumes = (before_.queue.pause == forever && after_.queue.pause != forever) ||
                             stock_.awaits_target(before_);
        const auto count = excess_of(refused(after_), resumes ? 0 : refused(before_));
        const auto* why = stock_.exists(after_.address)
                              ? ", too large for the subscribed queue"
                              : ", because the subscribed queue is missing";
        add(Loss::undeliverable, certain, count, share(count) + why);
        if (stock_.drops_arrivals(after_) && !stock_.drops_arrivals(before_))
            announce(Loss::undeliverable, certain, 0, std::string("new messages") + why);
        if (after_.protocol == Protocol::queue && after_.address != before_.address &&
            stock_.is_in_other_shard(after_.address))
            add(Loss::undeliverable, possible, answer_.stored,
                "up to " + counted(answer_.stored, "message") +
                    " if the subscribed queue, in another shard, is full or refuses their size");
    }

    const Stock& stock_;
    const Rules before_;
    Rules after_;
    std::vector<RiskTaken> risks_;
    bool names_pause_ = false;
    bool changes_request_ = false;  // Pushes go elsewhere, or look different.
    std::uint64_t expired_ = 0;     // without those in outboxes
    LossPeeked answer_;
};

}  // namespace

Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekChange& question,
                       std::span<const std::string> declared, const Rights& rights) {
    Draft draft(core, now);
    for (const auto& bytes : declared) {
        const auto command = decode(bytes);
        const auto* set = command ? std::get_if<SetQueueAttributes>(&command->action) : nullptr;
        if (!set) return refuse(Reason::out_of_range, "declaredQueue");
        if (!permits(rights, Verb::inspect, set->queue)) continue;
        draft.declared[set->queue] = set->attributes;
        draft.promised.push_back(set->queue);
        draft.promised.push_back(set->attributes.dead_letters.value_or(""));
    }
    const Stock stock(draft, *CMQ_TRY(core.look_up(space, question.queue)));
    const auto command = decode(question.command);
    if (!command) return refuse(Reason::out_of_range, "change");
    LossJudge judge(stock);
    const auto& action = command->action;
    const auto promise = [&draft, present = stock.rules()](std::optional<std::string_view> name) {
        if (name && name != present.queue.dead_letters && name != present.address)
            draft.promised.push_back(*name);
    };
    if (const auto* set = std::get_if<SetQueueAttributes>(&action)) {
        promise(set->attributes.dead_letters);
        return judge.judge(*set);
    }
    if (const auto* set = std::get_if<SetSubscription>(&action);
        set && core.topics.subscription(stock.queue.id())) {
        promise(set->attributes.dead_letters);
        if (set->to) promise(set->to->address);
        return judge.judge(*set);
    }
    if (const auto* removal = std::get_if<DeleteQueue>(&action))
        return judge.judge_removal("DeleteQueue", risk_of(*removal));
    if (const auto* removal = std::get_if<ClearQueue>(&action))
        return judge.judge_removal("ClearQueue", risk_of(*removal));
    if (const auto* removal = std::get_if<Unsubscribe>(&action))
        return judge.judge_removal("Unsubscribe", risk_of(*removal));
    return refuse(Reason::out_of_range, "change");
}

}  // namespace cmq::broker
