// Commands on queues and on the clock; other commands are in the other apply_*.cpp.
#include <algorithm>
#include <chrono>

#include "api/limits.h"
#include "base/result.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/core.h"
#include "broker/apply/loss_check.h"
#include "broker/apply/steering.h"
#include "broker/catalog/link_rules.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

constexpr std::size_t secret_bytes = 32;
constexpr std::int64_t sqs_retention_max = 1'209'600;  // s

void clear(Core& core, Queue& queue, Stamp now, Ending ending = Ending::purged) {
    if (auto* undecided = core.undecided(queue)) {
        clear(core, *undecided, now);
        if (core.format >= digest_format) core.reschedule(*undecided);  // as a restart would
    }
    raise_floor(core.store, queue, queue.next, now, ending);
    core.store.flush.touch(queue);
    queue.due.retention = never;
    queue.due.rewind = never;
    queue.due.sweep = now;
    if (core.format < FormatVersion{2} || !queue.dedup.sends || queue.dedup.sends->empty()) return;
    // A client that sends the same again after a purge wants it stored: forget the dedupIds, too.
    queue.dedup.first = queue.dedup.next;
    queue.dedup.sends->forget_before(queue.dedup.first);
}

/// Forgets what neither a purge nor a change of settings would (ClearQueue::resets).
void forget_use(Core& core, Queue& queue) {
    end_tickets(core, queue);
    core.store.flush.touch(queue);
    queue.throttle = {};
    queue.attributes.pause = 0;
    restart_flow(core, queue);
    if (auto* subscription = core.topics.subscription(queue.id()))
        core.topics.note(*subscription, "", core.clock);
}

void forget_labels(const Core& core, Queue& queue) {
    queue.attributes.labels.reset();
    // Only SNS sets this on a topic, together with a label.
    if (core.format >= format_20 && kind_of(queue.space) == Kind::topic)
        queue.attributes.dedup_by_group = false;
}

/// Removes the labels that record SQS message move tasks, which are not settings.
void forget_move_tasks(Attributes& attributes) {
    if (!attributes.labels) return;
    auto labels = *attributes.labels;
    std::erase_if(labels, [](const auto& label) {
        return label.first.starts_with(move_task_label) || label.first == cancelled_move_label;
    });
    attributes.labels =
        labels.empty() ? nullptr : std::make_shared<const Labels>(std::move(labels));
}

/// Makes the schedules of `queue` as if they had just been added.
void restart_schedules(Core& core, const Queue& queue) {
    for (const auto& [id, one] : core.schedules.all()) {
        if (one.is_foreign || one.view.space != queue.space || one.view.queue != queue.name)
            continue;
        auto& schedule = *core.schedules.find(id);
        core.schedules.change(schedule, Stamp{});
        schedule.view.last = {};
        schedule.view.runs = schedule.view.missed = 0;
        schedule.view.failure.clear();
        schedule.view.advanced = {};
    }
}

/// Drops the messages that wait for room in `queue` under Amazon's rules, so that a later queue of
/// the same name does not get them. With a redrive policy, ticks make them dead letters instead.
void drop_waiting_for(Core& core, const Queue& queue, Stamp now) {
    for (auto* subscription : core.topics.delivering_to(queue.name)) {
        auto& waiting = core.waiting_for(*subscription);
        const auto count = waiting.tally.undeleted;
        if (!subscription->attributes.sns_rules || count == 0 || waiting.is_foreign ||
            space_of(waiting.space, Kind::queue) != queue.space)
            continue;
        if (waiting.keeps_expired) {
            core.topics.move_at(*subscription, now);
            core.attend_later(*subscription);
            continue;
        }
        core.track(waiting, {}, Happening::dropped, "all ", count, ": queue ", queue.name,
                   " was deleted");
        count_dropped(core, *subscription, count);
        clear(core, waiting, now, Ending::missing_target);
        core.reschedule(waiting);
    }
}

/// Whether `source` keeps the name of its dead-letter queue when that queue is deleted.
bool outlives_dead_letter_queue(Core& core, const Queue& source) {
    const auto* subscription = core.topics.subscription(source.id());
    return !needs_dead_letter_queue(source.attributes, core.format >= tenant_format &&
                                                           subscription &&
                                                           subscription->attributes.sns_rules);
}

/// Whether dead letters that go to `target` can end up in the queue `name`, which need not exist.
bool leads_to(Core& core, const Queue& target, std::string_view name) {
    const auto* next = &target;
    for (auto left = queues_max; next && left > 0; --left) {
        if (next->attributes.dead_letters == name) return true;
        next = core.find(next->space, next->attributes.dead_letters);
    }
    return false;
}

/// Checks the dead-letter queue in `attributes`. Nothing: it can take dead letters of `queue`,
/// which is null while it is created.
std::optional<Refusal> check_dead_letters(Core& core, const Queue* queue, Namespace space,
                                          std::string_view name, const Attributes& attributes,
                                          const AttributeChanges& changes) {
    const auto& to = attributes.dead_letters;
    if (to.empty()) return std::nullopt;
    if (to == name)
        return Refusal{Reason::dead_letters, "a queue cannot take its own dead letters"};
    if (queue && attributes.sqs_redrive && queue->attributes.dead_letters == to)
        return std::nullopt;  // The policy outlives the queue that it names.
    const auto* target = core.find(space, to);
    if (!target && may_exist(core, space, to)) return std::nullopt;  // The router has checked it.
    if (!target) return dead_letter_queue_missing(to);
    DeadLetterLink link{to};
    if (core.format >= jobs_format) {
        if (queue && queue->attributes.dead_letters == to) return std::nullopt;
        link.closes_cycle =
            (queue || core.format >= amazon_format) && leads_to(core, *target, name);
        link.is_unrestricted = changes.any_range || changes.sqs_ranges;
    }
    link.target_has_dead_letter_queue = !target->attributes.dead_letters.empty();
    link.source_takes_dead_letters = queue && !core.dead_letter_sources.of(*queue).empty();
    const auto& others = core.dead_letter_sources.of(*target);
    if (!changes.sqs_ranges && !(queue && others.contains(queue->id())))
        link.other_sources = others.size();
    return check_dead_letter_link(link);
}

/// Returns whether `changes` give a queue a delay that none of its messages would outlive. A queue
/// that got such a delay from an older release may still be changed in other ways.
bool delays_beyond_retention(const Core& core, const Attributes& attributes,
                             const AttributeChanges& changes) {
    return core.format >= content_format && (changes.delay || changes.retention) &&
           attributes.delay >= attributes.retention;
}

/// Returns whether `changes`, which lead to `attributes`, have a value that the format in force
/// does not allow. A command's version depends only on which attributes it names.
bool has_too_new_value(const Core& core, const Attributes& attributes,
                       const AttributeChanges& changes) {
    if (core.format < format_20 && changes.max_queries == no_query_limit) return true;
    if (core.format < format_21 && changes.visibility_timeout == 0 && !changes.sqs_ranges)
        return true;
    return core.format < ledger_format &&
           (attributes.max_age > cmq_max_age.most || attributes.max_age == attributes.retention);
}

/// Counts the delayed messages that would expire before their delivery if the retention were
/// lowered to `kept_for`.
std::ptrdiff_t count_cut_off(const Core& core, const Queue& queue, std::int64_t kept_for) {
    if (core.format < ledger_format || kept_for >= queue.attributes.retention) return 0;
    const auto& all = queue.held.by_sequence();
    return std::count_if(
        all.lower_bound(queue.floors.retention), all.end(), [&](const auto& entry) {
            const auto& held = entry.second;
            return held.is_postponed() && expires_by(core, held, kept_for, held.until);
        });
}

/// Returns `changes`, with the rules of SQS for a redrive policy that they set through SQS. The
/// request does not name these rules itself.
AttributeChanges with_redrive_rules(const Core& core, AttributeChanges changes) {
    const bool sets_policy = !changes.dead_letters.value_or("").empty();
    if (core.format >= amazon_format && changes.sqs_ranges && sets_policy)
        changes.sqs_redrive = true;
    return changes;
}

/// Returns `changes` without a retention that only repeats how another API shows `forever`, so that
/// a client may write back the attributes that it has read.
AttributeChanges keeping_forever(const Core& core, const Queue& queue, AttributeChanges changes) {
    if (core.format < format_20 || queue.attributes.retention != forever) return changes;
    const bool is_largest = changes.sqs_ranges
                                ? changes.retention == sqs_retention_max
                                : !changes.any_range && changes.retention == cmq_retention.most;
    if (is_largest) changes.retention.reset();
    return changes;
}

/// If `queue` is a topic, makes its subscriptions keep a track exactly if it does.
void pass_on_trace(Core& core, const Queue& queue) {
    const auto* topic = core.topics.find(queue.id());
    if (!topic) return;
    for (const auto& [id, subscription] : topic->subscriptions) {
        auto& waiting = core.queues.at(id.value);
        auto its = waiting.attributes;
        its.trace = queue.attributes.trace;
        core.set_attributes(waiting, its);
    }
}

/// Messages are older than was thought: makes ticks look for expired ones, a bounded amount each.
void look_again(Core& core) {
    for (auto& [id, queue] : core.queues) {
        core.store.flush.touch(queue);
        if (queue.due.retention != never)
            queue.due.retention = std::min(queue.due.retention, core.clock);
        if (queue.due.rewind != never) queue.due.rewind = std::min(queue.due.rewind, core.clock);
        if (queue.due.age != never) queue.due.age = std::min(queue.due.age, core.clock);
        core.reschedule(queue);
    }
}

/// Plans anew what depends on age, subscriptions and dedupIds, after ages changed.
void date_anew(Core& core) {
    for (auto& [id, queue] : core.queues)
        if (const auto* subscription = core.topics.subscription(queue.id())) {
            core.attend_later(*subscription);
        } else if (queue.dedup.sends) {
            core.reschedule(queue);
        }
}

}  // namespace

Outcome on(Core& core, const Context&, const FoundCluster& found) {
    if (found.secret.size() != secret_bytes) return refuse(Reason::out_of_range, "secret");
    if (!core.secret.empty()) return Done{};  // handles that are out must stay valid
    core.secret = found.secret;
    for (auto& [id, queue] : core.queues) queue.handles.emplace(core.secret, queue.id());
    return Done{};
}

Outcome on(Core& core, const Context& context, const CreateQueue& command) {
    if (auto refusal = core.check_new(context.space, command.queue))
        return tl::unexpected(std::move(*refusal));
    const auto usual = usual_attributes(command.queue, command.attributes);
    const auto attributes = changed(usual, with_redrive_rules(core, command.attributes));
    if (!attributes) return tl::unexpected(attributes.error());
    if (has_too_new_value(core, *attributes, command.attributes))
        return refuse(Reason::format_too_old);
    if (delays_beyond_retention(core, *attributes, command.attributes))
        return refuse(Reason::delay_out_of_range, "retention");
    if (auto refusal = check_dead_letters(core, nullptr, context.space, command.queue, *attributes,
                                          command.attributes))
        return tl::unexpected(std::move(*refusal));
    auto& queue = core.create(context.space, command.queue);
    core.set_attributes(queue, *attributes);
    queue.make_groups();
    steer(core, queue, AttributeChanges{.pause = command.attributes.pause});
    queue.created = context.now;
    if (core.format >= outcome_format) queue.complete_since = Stamp{};
    queue.modified = context.now;
    core.adapt_undecided(queue, command.attributes);
    core.feed(queue);
    core.reschedule(queue);
    return QueueCreated{queue.id()};
}

Outcome on(Core& core, const Context& context, const SetQueueAttributes& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    const auto changes = keeping_forever(core, queue, command.attributes);
    const auto attributes = changed(queue.attributes, with_redrive_rules(core, changes));
    if (!attributes) return tl::unexpected(attributes.error());
    if (has_too_new_value(core, *attributes, changes)) return refuse(Reason::format_too_old);
    if (delays_beyond_retention(core, *attributes, changes))
        return refuse(Reason::delay_out_of_range, "retention");
    if (const auto count = count_cut_off(core, queue, attributes->retention); count > 0)
        return refuse(Reason::delay_out_of_range, std::to_string(count));
    if (is_dry(command.loss_check)) {
        CMQ_TRY(check_loss(core, queue, changes, *attributes, command.loss_check));
        return AttributesSet{queue.id(), attributes_at(queue, context.now)};
    }
    if (auto refusal =
            check_dead_letters(core, &queue, queue.space, queue.name, *attributes, changes))
        return tl::unexpected(std::move(*refusal));
    if (command.loss_check != LossCheck::none)
        CMQ_TRY(check_loss(core, queue, changes, *attributes, command.loss_check));
    core.store.flush.touch(queue);
    leave_rewind_period(core.store, queue, attributes->rewind, context.now);
    if (!attributes->results) end_tickets(core, queue);
    if (attributes->retention < queue.attributes.retention) recheck_tickets(core, queue);
    const bool keeps_more = attributes->rewind > queue.attributes.rewind;
    const bool notes_history = keeps_more && core.format >= outcome_format;
    if (notes_history) queue.complete_since = history_after_raise(core.store, queue, context.now);
    // Previews report trims only if the queue knows since when its history is complete.
    if (attributes->rewind_auto && !queue.complete_since) queue.complete_since = queue.modified;
    const bool converts =
        attributes->rewind_auto && !queue.attributes.rewind_auto && queue.tally.done > 0;
    if (converts) add_all_history(core.store, queue);
    steer(core, queue, changes);
    core.set_attributes(queue, *attributes);
    queue.modified = context.now;
    pass_on_trace(core, queue);
    core.adapt_undecided(queue, changes);
    recheck_floors(core.store, queue, context.now);
    if (keeps_more || converts) {
        // The rest is swept by ticks.
        const auto budget = core.format < budget_format ? 65'536 : core.due_at_once();
        sweep(core.store, queue, context.now, budget);
        lower_rewind_floor(core.store, queue, context.now);
        // Until then the floor stays, and what is deleted below it is not kept.
        if ((notes_history || converts) && needs_sweep(queue)) queue.complete_since = context.now;
    }
    if (queue.groups) {
        core.fire_due(queue, context.now);
        core.wake(queue);
    }
    follow_links(core, queue);
    core.feed(queue);
    core.reschedule(queue);
    return AttributesSet{queue.id(), attributes_at(queue, context.now)};
}

Outcome on(Core& core, const Context& context, const DeleteQueue& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    const auto* topic = core.topics.find((*reached)->id());
    if (topic && !topic->subscriptions.empty()) return refuse(Reason::topic_in_use, "topicName");
    for (const auto id : core.dead_letter_sources.of(**reached))
        if (const auto& source = core.queues.at(id.value);
            !outlives_dead_letter_queue(core, source))
            return tl::unexpected(dead_letter_queue_in_use(source.name, rights_of(core, context)));
    if (core.hold && !topic && core.hold->deleted.size() < activity_items_max)
        core.hold->deleted.emplace(context.space, command.queue);
    core.track(**reached, {}, Happening::purged, "the queue was deleted");
    clear(core, **reached, context.now);
    end_refused(core, **reached, Ending::purged);
    drop_waiting_for(core, **reached, context.now);
    end_tickets(core, **reached);
    if (auto* undecided = core.undecided(**reached)) core.end(*undecided, context.now);
    core.end(**reached, context.now);
    return Done{};
}

Outcome on(Core& core, const Context& context, const ClearQueue& command) {
    const auto reached = core.reach(context, command.queue);
    const bool had_orphans = purge_orphans(core, context.space, command.queue);
    if (!reached && had_orphans) return Done{};
    if (!reached) return tl::unexpected(reached.error());
    core.track(**reached, {}, Happening::purged);
    note_purged_attempts(core, **reached);
    clear(core, **reached, context.now);
    purge_under_way(core, **reached);
    if (command.resets) forget_use(core, **reached);
    if (command.keeps_settings) {
        forget_move_tasks((*reached)->attributes);
        restart_schedules(core, **reached);
    } else if (command.resets) {
        forget_labels(core, **reached);
    }
    core.feed(**reached);
    core.reschedule(**reached);
    return Done{};
}

Outcome on(Core& core, const Context&, const SetTime& command) {
    auto& time = core.store.time;
    const auto from = std::exchange(core.clock, std::max(core.clock, command.now));
    const bool jumps = core.clock > from && core.store.options.planted != Planted::jumps_age;
    if (jumps) time.jump(from, core.clock);
    time.set_wall(command.now, command.wall);
    if (command.confirmed && time.confirm()) look_again(core);
    if (core.format >= topic_format) date_anew(core);
    return Done{};
}

namespace {

/// Makes the leases longer that a move of the clock must not end. A push has its own time limit,
/// which runs on real time. Under a hold only a move of 1 ms ends leases, so that no step ends a
/// lease that began just before it.
void keep_leases(Core& core, Queue& queue, const MoveClock& command) {
    if (queue.tally.leased == 0 || queue.ended || queue.is_foreign) return;
    if (kind_of(queue.space) == Kind::transaction) return;  // Its leases only time check-backs.
    const auto* subscription = core.topics.subscription(queue.id());
    const bool keeps_all = command.keeps_leases || (subscription && subscription->is_pushed());
    if (!keeps_all && !(command.hold > 0 && command.by > 1)) return;
    for (const auto& [sequence, held] : queue.held.by_sequence())
        if (held.phase == HeldPhase::leased && sequence >= queue.floors.retention &&
            (keeps_all || held.until <= core.clock))
            extend(core.store, queue, *queue.held.find(sequence),
                   held.until + std::chrono::milliseconds{command.by});
    core.reschedule(queue);
}

}  // namespace

Outcome on(Core& core, const Context&, const MoveClock& command) {
    if (!clock_move.holds(command.by)) return refuse(Reason::out_of_range, "milliseconds");
    const std::chrono::milliseconds by{command.by};
    core.clock += by;
    core.store.time.move(by, command.still);
    core.schedules.move(by, core.format);
    if (core.format >= ledger_format)
        for (auto& entry : core.queues) keep_leases(core, entry.second, command);
    if (core.shards.keeps_directory()) core.tenants.move(by);
    // Only the clock moved: clients that renewed their subscriptions are still there.
    for (const auto& [id, queue] : core.queues)
        if (auto* subscription = core.topics.subscription(queue.id())) {
            core.topics.renew(*subscription, subscription->renewed + by);
            core.attend_later(*subscription);
            if (subscription->old_secret.value.empty()) continue;
            core.topics.change(*subscription, subscription->filter);  // tells whoever pushes
            subscription->old_secret.expires -= by;
        }
    return Done{};
}

Outcome on(Core& core, const Context& context, const Tick&) {
    core.tick(context.now);
    return Done{};
}

}  // namespace cmq::broker
