#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/errors.h"
#include "api/limits.h"
#include "api/quotas.h"
#include "base/result.h"
#include "base/text.h"
#include "broker/apply/quotas.h"
#include "broker/apply/steering.h"
#include "broker/apply/subscription_limits.h"
#include "broker/codec.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"

namespace cmq::broker {
namespace {

// Obstacles are stored.
constexpr std::string_view target_is_full = "the queue is full";
constexpr std::string_view target_is_missing = "the queue does not exist";
constexpr std::string_view target_is_silent = "the queue's shard does not answer";
constexpr std::string_view target_was_removed = "the queue's shard was removed";

// An outbox stores its own state in the labels of its queue. An empty label is absent.
constexpr const char* obstacle_label = "obstacle";
constexpr const char* legacy_end_label = "legacy_end";

std::string_view outbox_label(const Queue& outbox, const char* name) {
    CMQ_CHECK(is_outbox(outbox));
    const auto& labels = outbox.attributes.labels;
    if (!labels) return {};
    const auto found = labels->find(name);
    return found == labels->end() ? std::string_view() : found->second;
}

void set_outbox_label(Core& core, Queue& outbox, const char* name, std::string_view value) {
    if (value == outbox_label(outbox, name)) return;
    auto labels = outbox.attributes.labels ? *outbox.attributes.labels : Labels{};
    labels.erase(name);
    if (!value.empty()) labels.emplace(name, value);
    core.store.flush.touch(outbox);
    outbox.attributes.labels =
        labels.empty() ? nullptr : std::make_shared<const Labels>(std::move(labels));
}

void set_obstacle(Core& core, Queue& outbox, std::string_view obstacle) {
    if (core.format >= ledger_format) set_outbox_label(core, outbox, obstacle_label, obstacle);
}

/// Returns the sequence below which the messages of `outbox` follow the rules of version 15.
std::uint64_t legacy_end(const Core& core, const Queue& outbox) {
    if (core.format < ledger_format) return outbox.next;
    return parse_digits(outbox_label(outbox, legacy_end_label)).value_or(0);
}

/// Returns `first`, the first message of `outbox`, or else the next that is not a legacy message.
std::optional<std::uint64_t> skip_legacy(Core& core, const Queue& outbox,
                                         std::optional<std::uint64_t> first) {
    const auto end = legacy_end(core, outbox);
    if (!first || *first >= end) return first;
    for (auto number = next_block(outbox, end / block_messages); number;
         number = next_block(outbox, *number + 1)) {
        const auto& block = core.store.blocks.get(outbox.id(), *number);
        const auto bits = block.below(outbox.next) & ~block.below(end) &
                          ~block.masks(outbox.rewinds, outbox.floors).gone;
        if (bits != 0) return block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
    }
    return std::nullopt;
}

OutboxSource link_kind_of(const Core& core, const Queue& source) {
    const auto kind = kind_of(source.space);
    if (kind == Kind::transaction && core.format >= ledger_format)
        return OutboxSource::transactions;
    return kind == Kind::subscription ? OutboxSource::subscription : OutboxSource::queue;
}

OutboxName ends_of(const Queue& outbox) {
    CMQ_CHECK(is_outbox(outbox));
    return parse_outbox_name(outbox.space, outbox.name).value_or(OutboxName{});
}

Namespace space_of_target(Namespace space, std::string_view target) {
    return space_of(space, is_queue_name(target) ? Kind::queue : Kind::subscription);
}

bool is_elsewhere(Core& core, Namespace space, std::string_view name) {
    const bool is_valid =
        kind_of(space) == Kind::subscription ? !name.empty() : is_queue_name(name);
    return is_valid && !core.shards.serves(space, name);
}

Queue* find_outbox(Core& core, Namespace space, const OutboxName& name) {
    const auto& all = core.shards.outboxes.all();
    if (all.empty()) return nullptr;
    const auto found = all.find({space_of(space, Kind::subscription), name.text()});
    return found == all.end() ? nullptr : &core.queues.at(found->second.value);
}

/// Returns the outboxes of a source, which need not exist. Counts, peeks, exports and purges of the
/// source include these.
std::vector<Queue*> outboxes_from(Core& core, Namespace source_space, std::string_view source,
                                  QueueRole role) {
    const auto& all = core.shards.outboxes.all();
    std::vector<Queue*> found;
    if (all.empty() || core.format < ledger_format) return found;
    const auto space = space_of(source_space, Kind::subscription);
    const auto add = [&](OutboxSource kind) {
        const OutboxName name{kind, source, {}};
        if (name.source_kind() != kind_of(source_space)) return;
        const auto prefix = name.text();
        for (auto at = all.lower_bound({space, prefix});
             at != all.end() && at->first.first == space && at->first.second.starts_with(prefix);
             ++at)
            found.push_back(&core.queues.at(at->second.value));
    };
    switch (role) {
        case QueueRole::queue:
            add(OutboxSource::queue);
            add(OutboxSource::move);
            break;
        case QueueRole::subscription:
            add(OutboxSource::subscription);
            add(OutboxSource::move);
            break;
        case QueueRole::transactions:
            add(OutboxSource::transactions);
            break;
        case QueueRole::topic:
        case QueueRole::outbox:
        case QueueRole::ticket:
            break;
    }
    std::ranges::sort(found, {}, &Queue::id);
    return found;
}

/// Before version 16, only the outbox to the queue that a subscription names counts with a source.
std::vector<Queue*> counted_outboxes(Core& core, const Queue& source) {
    if (core.format >= ledger_format) return outboxes_of(core, source);
    const auto* subscription = core.topics.subscription(source.id());
    if (!subscription || subscription->protocol != Protocol::queue) return {};
    auto* outbox = find_outbox(core, source.space,
                               {OutboxSource::subscription, source.name, subscription->address});
    return outbox ? std::vector{outbox} : std::vector<Queue*>();
}

std::vector<Queue*> outboxes_with_transactions(Core& core, const Queue& source) {
    auto all = counted_outboxes(core, source);
    if (const auto* undecided = core.undecided(source))
        std::ranges::copy(outboxes_of(core, *undecided), std::back_inserter(all));
    return all;
}

void empty_outbox(Core& core, Queue& outbox, Ending ending) {
    CMQ_CHECK(is_outbox(outbox));
    raise_floor(core.store, outbox, outbox.next, core.clock, ending);
    core.reschedule(outbox);
    core.shards.outboxes.note_change();
}

/// Its messages do not expire: a target that is down for long must still get them.
Queue& make_outbox(Core& core, Namespace space, const OutboxName& name) {
    auto& outbox = core.create(space_of(space, Kind::subscription), name.text());
    CMQ_CHECK(is_outbox(outbox));
    auto attributes = usual_attributes();
    attributes.retention = forever;
    attributes.max_message_bytes = max_message_bytes.most;
    if (name.kind == OutboxSource::subscription || name.kind == OutboxSource::schedule)
        attributes.max_messages = outbox_backlog_max;
    core.set_attributes(outbox, attributes);
    outbox.created = outbox.modified = core.clock;
    return outbox;
}

/// A link uses its outbox until that is empty, or later messages would overtake those in it.
Queue* choose_way(Core& core, Namespace target_space, const OutboxName& name) {
    auto* outbox = find_outbox(core, target_space, name);
    if (outbox && outbox->tally.undeleted > 0) return outbox;
    if (auto* target = core.find(target_space, name.target)) return target;
    if (!is_elsewhere(core, target_space, name.target)) return nullptr;
    core.shards.outboxes.note_change();  // It is about to get its first message.
    if (outbox) set_obstacle(core, *outbox, {});
    return outbox ? outbox : &make_outbox(core, target_space, name);
}

/// What feeds an outbox. All are null if that is gone.
struct Feeder {
    Queue* queue = nullptr;                // also that of `subscription`
    Subscription* subscription = nullptr;  // null for a drain
    Schedule* schedule = nullptr;

    bool is_gone() const { return queue == nullptr && schedule == nullptr; }
    /// Whether the outbox to `target` carries what is published for the subscription.
    bool subscribes(std::string_view target) const {
        return subscription != nullptr && subscription->protocol == Protocol::queue &&
               subscription->address == target;
    }
    /// Returns how many messages the outbox to `target` may deliver in one round.
    std::size_t deliverable(std::string_view target, Stamp now) const {
        if (!subscribes(target)) return outbox_read_max;
        return std::min(outbox_read_max, static_cast<std::size_t>(allowance(*queue, now)));
    }
    const std::string& dead_letter_queue() const {
        const bool feeds_queue =
            subscription != nullptr && subscription->protocol == Protocol::queue;
        return feeds_queue ? subscription->attributes.redrive_queue
                           : queue->attributes.dead_letters;
    }
};

Feeder feeder_of(Core& core, const Queue& outbox) {
    const auto name = ends_of(outbox);
    const auto queues = space_of(outbox.space, Kind::queue);
    Feeder feeder;
    if (name.kind == OutboxSource::schedule) {
        feeder.schedule = core.schedules.find(queues, name.source);
    } else if (name.kind != OutboxSource::subscription) {
        feeder.queue = core.find(space_of(queues, name.source_kind()), name.source);
    } else if (auto* waiting = core.find(outbox.space, name.source)) {
        feeder.queue = waiting;
        feeder.subscription = core.topics.subscription(waiting->id());
    }
    return feeder;
}

Intake intake_of(const Core& core, const OutboxName& name, const Feeder& feeder) {
    if (name.kind == OutboxSource::schedule)
        return core.format >= format_20 ? Intake::any_size : Intake::new_message;
    if (!feeder.subscribes(name.target)) return Intake::moved;
    const auto& subscription = *feeder.subscription;
    const bool has_limit = obeys_size_limit(core, subscription) && !subscription.wants_envelope();
    return has_limit ? Intake::new_message : Intake::any_size;
}

/// Whether a message with this origin came into `outbox` by a link that has changed since.
bool is_stranded(const Core& core, const Queue& outbox, const Feeder& feeder,
                 std::uint64_t sequence, const Origin* origin) {
    if (sequence < legacy_end(core, outbox) || feeder.queue == nullptr) return false;
    const auto target = ends_of(outbox).target;
    if (is_dead_letter_in(outbox, origin)) return feeder.dead_letter_queue() != target;
    return feeder.subscription != nullptr && !feeder.subscribes(target);
}

std::shared_ptr<const Origin> origin_at(Core& core, const Queue& queue, std::uint64_t sequence) {
    return core.store.blocks.get(queue.id(), sequence / block_messages).origin(sequence);
}

std::uint64_t position_in(const Block& block, std::uint64_t sequence) {
    return block.stored(sequence).id.value + block.extent(sequence)->earlier;
}

tl::expected<Queue*, Refusal> look_up_outbox(Core& core, std::uint64_t id) {
    const auto found = core.queues.find(id);
    if (found == core.queues.end() || found->second.ended || !is_outbox(found->second))
        return refuse(Reason::queue_missing);
    auto& outbox = found->second;
    if (auto objection = core.shards.objection_to(outbox.space, outbox.name))
        return tl::unexpected(*std::move(objection));
    return &outbox;
}

// The target's side.

bool is_well_formed(const DeliverOutbox& command) {
    const auto& messages = command.messages;
    const auto is_wrong = [](const OutboxMessage& message) {
        return message.copy >= copies_max || message.origin_reason.size() > reason_bytes_max ||
               message.origin_errors.size() > stderr_bytes_max;
    };
    return messages.size() == command.bodies.size() && messages.size() <= outbox_read_max &&
           messages.empty() == command.ends && command.intake <= Intake::any_size &&
           std::ranges::none_of(messages, is_wrong) &&
           std::ranges::adjacent_find(messages, std::ranges::greater_equal(),
                                      &OutboxMessage::position) == messages.end();
}

/// Forgets the positions of targets that have departed, and of outboxes that will not come again.
/// An empty outbox ends without a word if its target is missing.
void forget_old_positions(Core& core, Stamp now) {
    const ShardView shard(core);
    const auto silent = core.store.time.born_by(now, stream_memory);
    std::vector<std::uint64_t> old;
    for (const auto& [outbox, position] : core.shards.outboxes.positions()) {
        const auto owner =
            owner_of(shard.owners(), shard.layout(), owned_name(position.space, position.target));
        const bool is_over =
            position.used < silent &&
            (position.has_ended || !may_exist(core, position.space, position.target));
        if (owner != shard.id() || is_over) old.push_back(outbox);
    }
    for (const auto outbox : old) core.shards.outboxes.forget(outbox);
}

/// One message of a DeliverOutbox.
struct Parcel {
    const OutboxMessage& message;
    std::string_view body;
    const Properties& properties;
    Intake intake;

    Grouping grouping() const {
        const auto group = properties.group;
        return {group.empty() ? 0 : digest_of_group(group), properties.priority};
    }
    bool is_new() const { return intake != Intake::moved && message.origin_queue.empty(); }
};

/// Returns why `target` does not take the message; the rules are those of a link within a shard.
std::optional<Refusal> check_parcel(const Core& core, const Queue& target, const Parcel& parcel) {
    const auto& its = target.attributes;
    if (parcel.is_new()) {
        const bool is_from_amazon = !parcel.properties.find(notification_note).empty();
        const auto most = is_from_amazon ? sqs_message_bytes_max(its) : its.max_message_bytes;
        if (parcel.intake != Intake::any_size && std::ssize(parcel.body) > most)
            return Refusal{Reason::body_too_large, std::to_string(parcel.body.size()) +
                                                       " bytes, queue " + target.name + " takes " +
                                                       std::to_string(most)};
        if (its.delay >= its.retention)
            return Refusal{Reason::delay_out_of_range, "the delay of queue " + target.name +
                                                           " is not shorter than its retention"};
        // A quota for the whole cluster counts the bytes already, in the outbox.
        const bool fits =
            core.tenants.quotas_of(target.space).is_cluster_wide() ||
            quota_allows_bytes(core, target.space, stored_size(parcel.body, parcel.properties));
        if (!fits || (its.delay > 0 && !quota_allows_delayed(core, target.space, 1)))
            return Refusal{Reason::queue_full, std::string(quota_field)};
    }
    if (!takes(target, parcel.grouping()) ||
        !fits_backlog(core, target, stored_size(parcel.body, parcel.properties)))
        return Refusal{Reason::queue_full, {}};
    return std::nullopt;
}

/// `stored` has a new id, as ids rise within a queue. Clients see the one that the message had.
void take_parcel(Core& core, Queue& target, const Parcel& parcel, const Stored& stored) {
    CMQ_CHECK(!is_outbox(target));  // A delivery takes one hop.
    const auto& message = parcel.message;
    const auto size = stored_size(parcel.body, parcel.properties);
    Arrival arrival{1, stored, stored.id.value - message.id, parcel.grouping()};
    arrival.copy = message.copy;
    arrival.sizes = {&size, 1};
    arrival.admission = admission_of(core, parcel.body.size(), size);
    const auto first = message.origin_first_received;
    if (!message.origin_queue.empty())
        arrival.origin = std::make_shared<const Origin>(
            Origin{message.origin_queue, core.store.time.at_wall(message.origin_born),
                   message.origin_receives, message.origin_reason, message.origin_errors,
                   first == Stamp{} ? first : core.store.time.at_wall(first),
                   message.origin_earlier_receives});
    if (parcel.is_new()) return put_with_delay(core, target, arrival);
    rejoin_ticket(core, target, arrival);
    put(core, target, arrival);
}

/// Makes the next tick move what waits for the queue of `subscription`.
void move_waiting_soon(Core& core, Subscription* subscription) {
    if (subscription == nullptr || subscription->protocol != Protocol::queue ||
        core.waiting_for(*subscription).tally.undeleted == 0)
        return;
    core.topics.move_at(*subscription, core.clock);
    core.attend_later(*subscription);
}

// The source's side.

/// Returns the record of the last message of `queue`. Unless the queue has groups, receives then
/// treat that message as ready since `since`.
Held& backdate_last(Core& core, Queue& queue, Stamp since) {
    auto& held = *take_ready(core.store, queue, queue.next - 1);
    if (queue.groups) return held;
    queue.held.delay_until(core.store.flush, held, since);
    queue.held.give_back(core.store.flush, held);
    return held;
}

/// Moves a dead letter to the present dead-letter queue. If none takes it, it returns to its
/// source.
void redirect_dead_letter(Core& core, Queue& outbox, const Feeder& feeder, Held& held,
                          const std::shared_ptr<const Origin>& origin) {
    auto& source = *feeder.queue;
    auto* to =
        way_to(core, source, space_of(source.space, Kind::queue), feeder.dead_letter_queue());
    if (to && takes(*to, {Group::none})) {
        if (feeder.subscription) count_dead_letter(core, *feeder.subscription, *to);
        return core.move(outbox, held, *to, core.clock, origin);
    }
    core.move(outbox, held, source, core.clock);
    auto& returned = backdate_last(core, source, origin->born);
    returned.receives = origin->receives;
    note_failure(core, source, returned, origin->reason);
    source.due.age = core.clock;
    core.reschedule(source);
}

/// Takes stranded messages out of an outbox that has no delivery under way. Those of a subscription
/// go all at once, which keeps them in order.
void redirect_stranded(Core& core, Queue& outbox) {
    const auto feeder = feeder_of(core, outbox);
    if (core.format < ledger_format || feeder.queue == nullptr) return;
    const bool has_younger = feeder.queue->tally.undeleted > 0;
    for (auto left = outbox_backlog_max; left > 0; --left) {
        const auto first = skip_legacy(core, outbox, first_ready(core.store, outbox));
        if (!first) break;
        const auto origin = origin_at(core, outbox, *first);
        if (!is_stranded(core, outbox, feeder, *first, origin.get())) break;
        auto& held = *take_ready(core.store, outbox, *first);
        if (origin) {
            redirect_dead_letter(core, outbox, feeder, held, origin);
        } else {
            core.move(outbox, held, *feeder.queue, core.clock);
            if (has_younger) backdate_last(core, *feeder.queue, Stamp{});
        }
        core.shards.outboxes.note_change();
    }
}

/// Returns an outbox that still has messages for an earlier queue of a subscription, or null. New
/// messages for `target` line up behind these, so as not to overtake them.
Queue* earlier_way(Core& core, const Queue& source, std::string_view target) {
    for (auto* outbox : outboxes_of(core, source)) {
        if (outbox->tally.undeleted == 0 || ends_of(*outbox).target == target) continue;
        const auto first = skip_legacy(core, *outbox, first_undeleted(core.store, *outbox));
        if (first && feeder_of(core, *outbox).subscribes(target) &&
            !origin_at(core, *outbox, *first))
            return outbox;
    }
    return nullptr;
}

/// `refusal` comes from check_parcel, or from the courier if it cannot read the body.
Ending ending_of_refusal(std::string_view refusal) {
    if (api::says_damaged(refusal)) return Ending::damage;
    return api::says_expired(refusal) ? Ending::expired : Ending::size;
}

/// Carries out one ConfirmOutbox.
class Confirming {
public:
    Confirming(Core& core, Queue& outbox, const ConfirmOutbox& command)
        : core_(core),
          outbox_(outbox),
          command_(command),
          name_(ends_of(outbox)),
          feeder_(feeder_of(core, outbox)) {}

    void run() {
        const bool was_empty = outbox_.tally.undeleted == 0;
        while (has_first() && first_position() < command_.next) remove_delivered();
        redirect_stranded(core_, outbox_);
        if (!command_.refusal.empty() && has_first() && first_position() == command_.next)
            give_up(ending_of_refusal(command_.refusal), command_.refusal);
        while (command_.is_target_missing && !is_held() && has_first() &&
               first_position() <= command_.last_read &&
               !(waits_for_missing_target() && is_within_retention()))
            give_up(waits_for_missing_target() ? Ending::expired : Ending::missing_target,
                    "there is no queue " + std::string(name_.target));
        while (command_.is_target_full && has_first() && first_position() <= command_.last_read &&
               !waits_for_room())
            feeder_.schedule ? give_up(Ending::backlog_limit, std::string(target_is_full))
                             : give_up(Ending::expired, "retention");
        note_obstacle();
        move_waiting_soon(core_, feeder_.subscription);
        core_.reschedule(outbox_);
        if (outbox_.tally.undeleted > 0) return;
        core_.shards.outboxes.note_change();
        if (!command_.is_target_missing && !(was_empty && feeder_.is_gone())) return;
        raise_floor(core_.store, outbox_, outbox_.next, core_.clock, Ending::purged);
        core_.end(outbox_, core_.clock);
    }

private:
    /// Finds the first message, unless this command has removed as many as it may.
    bool has_first() {
        const auto sequence = first_ready(core_.store, outbox_);
        first_ = sequence.value_or(0);
        return sequence.has_value() && budget_ > 0;
    }
    const Block& first_block() const {
        return core_.store.blocks.get(outbox_.id(), first_ / block_messages);
    }
    std::uint64_t first_position() const { return position_in(first_block(), first_); }
    bool is_first_legacy() const { return first_ < legacy_end(core_, outbox_); }
    Held& take_first() {
        CMQ_CHECK(budget_ > 0);  // has_first() found the message.
        --budget_;
        return *take_ready(core_.store, outbox_, first_);
    }

    void remove_delivered() {
        const bool is_published = is_first_legacy()
                                      ? feeder_.subscribes(name_.target)
                                      : feeder_.subscription && !first_block().origin(first_);
        if (is_published) core_.topics.count_delivered(*feeder_.subscription);
        if (is_published) take_permits(core_, *feeder_.queue, 1);
        if (!is_published && feeder_.subscription && !is_first_legacy())
            core_.topics.count_dead_letter(*feeder_.subscription);
        auto& held = take_first();
        outbox_.departures.add(held.stored.born, outbox_.next, core_.clock);
        finish(core_.store, outbox_, held, Ending::moved);
    }

    /// See hold_outboxes_to. The first answer of the new target ends that.
    bool is_held() const {
        return obstacle_of(outbox_) == target_was_removed &&
               (command_.is_target_missing || command_.next == 0);
    }

    /// Within a shard, the message would wait in its source until that lets it expire.
    bool waits_for_missing_target() {
        if (feeder_.schedule)
            return core_.format >= format_20 && feeder_.schedule->view.queue == name_.target;
        if (feeder_.queue == nullptr) return false;
        const auto* subscription = feeder_.subscription;
        if (subscription == nullptr)  // A redrive leaves it in the source.
            return is_dead_letter_in(outbox_, first_block().origin(first_).get());
        if (subscription->protocol == Protocol::pull && core_.format >= ledger_format) return true;
        if (subscription->attributes.redrive_queue == name_.target)
            return core_.format >= format_20 && !subscription->attributes.sns_rules;
        return waits_for_missing_queue(core_, *subscription);
    }

    /// An expired message stays while its redrive queue is full, too.
    bool waits_for_room() {
        if (is_first_legacy()) return true;
        if (feeder_.schedule) return core_.format >= format_20;
        if (!feeder_.subscribes(name_.target)) return true;
        if (is_within_retention()) return true;
        const auto* to = way_to(core_, *feeder_.queue, space_of(outbox_.space, Kind::queue),
                                feeder_.dead_letter_queue());
        return to == &outbox_ || (to != nullptr && !takes(*to, {Group::none}));
    }

    bool is_within_retention() const {
        if (feeder_.schedule) return true;
        const auto kept_for = feeder_.queue->attributes.retention;
        const auto born = first_block().stored(first_).born;
        return kept_for == forever ||
               core_.store.time.aged(born, std::chrono::seconds(kept_for)) > core_.clock;
    }

    /// The first message will never reach the target.
    void give_up(Ending reason, const std::string& why) {
        auto origin = first_block().origin(first_);
        auto& held = take_first();
        if (feeder_.subscription) return give_up_published(held, origin != nullptr, reason, why);
        if (feeder_.queue && !is_dead_letter_in(outbox_, origin.get()))
            return core_.move(outbox_, held, *feeder_.queue, core_.clock, std::move(origin));
        if (feeder_.queue) core_.track(*feeder_.queue, held.stored.id, Happening::dropped, why);
        if (feeder_.schedule) count_missed_run(why);
        drop(held, reason);
    }

    /// The drop counts with the source, which outlives the outbox.
    void drop(Held& held, Ending reason) {
        if (feeder_.queue) count_ended_outside(core_.store, *feeder_.queue, reason);
        finish(core_.store, outbox_, held, feeder_.queue ? Ending::moved : reason);
    }

    void give_up_published(Held& held, bool is_dead_letter, Ending reason, const std::string& why) {
        auto& subscription = *feeder_.subscription;
        const auto& waiting = *feeder_.queue;
        const auto& redrive_queue = subscription.attributes.redrive_queue;
        auto* to =
            is_dead_letter || redrive_queue == name_.target
                ? nullptr
                : way_to(core_, waiting, space_of(waiting.space, Kind::queue), redrive_queue);
        if (to == nullptr || !takes(*to, {Group::none})) {
            core_.track(waiting, held.stored.id, Happening::dropped, why);
            count_dropped(core_, subscription, 1);
            return drop(held, reason);
        }
        ++core_.dead_letters;
        ++feeder_.queue->flow.dead;
        count_dead_letter(core_, subscription, *to);
        core_.track(waiting, held.stored.id, Happening::dead, "to ", redrive_queue, ": ", why);
        core_.move(outbox_, held, *to, core_.clock,
                   std::make_shared<const Origin>(
                       Origin{waiting.name, held.stored.born, 0, why.substr(0, reason_bytes_max)}));
    }

    /// The run counted as done when its message entered the outbox.
    void count_missed_run(const std::string& why) {
        auto& view = feeder_.schedule->view;
        core_.store.flush.touch(*feeder_.schedule);
        view.runs -= std::min<std::uint64_t>(view.runs, 1);
        ++view.missed;
        view.failure = command_.is_target_missing ? "the queue is missing" : why;
    }

    void note_obstacle() {
        std::string_view obstacle;
        if (command_.next == 0 && core_.format >= ledger_format) obstacle = target_is_silent;
        if (command_.is_target_full) obstacle = target_is_full;
        if (command_.is_target_missing) obstacle = target_is_missing;
        if (is_held()) obstacle = target_was_removed;
        set_obstacle(core_, outbox_, obstacle);
        if (feeder_.subscribes(name_.target))
            core_.topics.note(*feeder_.subscription, obstacle, core_.clock);
    }

    Core& core_;
    Queue& outbox_;
    const ConfirmOutbox& command_;
    const OutboxName name_;
    const Feeder feeder_;
    std::uint64_t first_ = 0;  // a sequence; see has_first
    std::int64_t budget_ = due_at_once_max;
};

}  // namespace

bool may_exist(Core& core, Namespace space, std::string_view name) {
    return core.find(space, name) != nullptr || is_elsewhere(core, space, name);
}

Queue* way_to(Core& core, const Queue& source, Namespace target_space, std::string_view target) {
    if (auto* earlier = earlier_way(core, source, target)) return earlier;
    return choose_way(core, target_space, {link_kind_of(core, source), source.name, target});
}

Queue* way_to(Core& core, const ScheduleView& schedule) {
    return choose_way(core, schedule.space,
                      {OutboxSource::schedule, schedule.name, schedule.queue});
}

bool lacks_room(Core& core, const ScheduleView& schedule) {
    if (schedule.failure != full_queue_failure) return false;
    const auto* outbox =
        find_outbox(core, schedule.space, {OutboxSource::schedule, schedule.name, schedule.queue});
    if (outbox && outbox->tally.undeleted > 0)
        return !has_room(*outbox, 1) || refusal_of_target(*outbox) == Reason::queue_full;
    const auto* target = core.find(schedule.space, schedule.queue);
    return target != nullptr && !has_room(*target, 1);
}

Queue* way_of_move(Core& core, const Queue& source, Namespace target_space, std::string_view target,
                   const TargetCapacities& targets) {
    if (core.format < ledger_format) return way_to(core, source, target_space, target);
    const std::string name(target);
    const auto capacity = targets && targets->contains(name)
                              ? targets->at(name)
                              : TargetCapacity{true, max_messages.usual, max_message_bytes.most};
    if (!capacity.exists) return nullptr;
    auto* way = choose_way(core, target_space, {OutboxSource::move, source.name, target});
    if (way == nullptr || !is_outbox(*way)) return way;
    core.store.flush.touch(*way);
    way->attributes.max_messages = capacity.messages;
    way->attributes.max_message_bytes = capacity.message_bytes;
    set_obstacle(core, *way, {});
    return way;
}

Moved conclude_move(Core& core, Queue& source, const TargetCapacities& targets) {
    Moved result;
    for (auto* outbox : outboxes_of(core, source)) {
        const auto name = ends_of(*outbox);
        if (name.kind != OutboxSource::move || outbox->tally.undeleted == 0 || !targets ||
            !targets->contains(std::string(name.target)))
            continue;
        const bool is_full = obstacle_of(*outbox) == target_is_full;
        if (is_full) result.full = name.target;
        if (!is_full || source.attributes.fifo) {  // At its end they would be out of order.
            result.left_alone += outbox->tally.undeleted;
            continue;
        }
        for (; std::cmp_less(result.count, redrive.most); ++result.count) {
            const auto first = first_ready(core.store, *outbox);
            if (!first) break;
            auto origin = origin_at(core, *outbox, *first);
            if (is_uncommitted(origin.get())) ++result.uncommitted;
            core.move(*outbox, *take_ready(core.store, *outbox, *first), source, core.clock,
                      std::move(origin));
        }
        core.shards.outboxes.note_change();
    }
    return result;
}

std::string_view destination_of(const Queue& queue) {
    return is_outbox(queue) ? ends_of(queue).target : std::string_view(queue.name);
}

std::string_view obstacle_of(const Queue& outbox) { return outbox_label(outbox, obstacle_label); }

std::optional<Reason> refusal_of_target(const Queue& outbox) {
    const auto obstacle = obstacle_of(outbox);
    if (obstacle == target_is_full) return Reason::queue_full;
    if (obstacle == target_is_missing) return Reason::queue_missing;
    return std::nullopt;
}

bool obeys_size_limit(const Core& core, const Subscription& subscription) {
    return core.format < format_20 || subscription.attributes.sns_rules;
}

bool waits_for_missing_queue(Core& core, const Subscription& subscription) {
    const auto& its = subscription.attributes;
    if (its.sns_rules) return false;
    if (its.redrive_queue.empty()) return true;
    if (core.format < format_20) return false;
    const auto& waiting = core.waiting_for(subscription);
    const auto* to = way_to(core, waiting, space_of(waiting.space, Kind::queue), its.redrive_queue);
    return to == nullptr || !takes(*to, {Group::none});
}

/// Follows Confirming::run.
std::int64_t retention_of_outbox(Core& core, Queue& outbox) {
    const auto feeder = feeder_of(core, outbox);
    const auto first = first_undeleted(core.store, outbox);
    if (!feeder.queue || !first) return forever;
    const auto obstacle = obstacle_of(outbox);
    const bool is_missing = obstacle == target_is_missing;
    const bool drops =
        feeder.subscribes(ends_of(outbox).target)
            ? feeder.dead_letter_queue().empty() && (is_missing || obstacle == target_is_full)
            : is_missing && is_dead_letter_in(outbox, origin_at(core, outbox, *first).get());
    return drops ? feeder.queue->attributes.retention : forever;
}

std::vector<Queue*> outboxes_of(Core& core, const Queue& source) {
    return outboxes_from(core, source.space, source.name, source.role);
}

/// A message that is redriven keeps its origin within the outbox, in case it has to go back.
bool is_dead_letter_in(const Queue& outbox, const Origin* origin) {
    const auto name = ends_of(outbox);
    return origin != nullptr && name.kind != OutboxSource::move && origin->queue == name.source;
}

void count_dead_letter(Core& core, Subscription& subscription, const Queue& to) {
    if (core.format < ledger_format || !is_outbox(to)) core.topics.count_dead_letter(subscription);
}

std::uint64_t count_under_way(Core& core, const Queue& source) {
    std::uint64_t count = 0;
    for (const auto* outbox : counted_outboxes(core, source)) count += outbox->tally.undeleted;
    return count;
}

void purge_under_way(Core& core, const Queue& source) {
    for (auto* outbox : outboxes_with_transactions(core, source))
        empty_outbox(core, *outbox, Ending::purged);
}

bool purge_orphans(Core& core, Namespace space, std::string_view source) {
    if (core.format < successor_format) return false;
    const auto role = queue_role_of(space, source);
    bool has_purged =
        role == QueueRole::queue && purge_orphans(core, space_of(space, Kind::transaction), source);
    if (core.find(space, source) != nullptr) return has_purged;
    for (auto* outbox : outboxes_from(core, space, source, role)) {
        if (outbox->tally.undeleted == 0) continue;
        empty_outbox(core, *outbox, Ending::purged);
        has_purged = true;
    }
    return has_purged;
}

void end_refused(Core& core, const Queue& source, Ending ending) {
    for (auto* outbox : outboxes_with_transactions(core, source)) {
        const auto obstacle = obstacle_of(*outbox);
        if (ends_of(*outbox).kind != OutboxSource::move &&
            ((obstacle == target_is_full && core.format < successor_format) ||
             obstacle == target_is_missing || obstacle == target_was_removed))
            empty_outbox(core, *outbox, ending);
    }
}

/// An outbox that is not stopped follows with its next ConfirmOutbox.
void follow_links(Core& core, const Queue& source) {
    core.shards.outboxes.note_change();  // A pause holds up only the outbox to the present target.
    for (auto* outbox : outboxes_with_transactions(core, source))
        if (!obstacle_of(*outbox).empty()) redirect_stranded(core, *outbox);
}

void mark_legacy_messages(Core& core) {
    CMQ_CHECK(core.format < ledger_format);
    for (auto& [id, queue] : core.queues)
        if (is_outbox(queue) && queue.tally.undeleted > 0)
            set_outbox_label(core, queue, legacy_end_label, std::to_string(queue.next));
}

void hold_outboxes_to(Core& core, ShardId removed) {
    for (const auto& entry : core.shards.outboxes.all()) {
        auto& outbox = core.queues.at(entry.second.value);
        const auto target = ends_of(outbox).target;
        const auto name = owned_name(space_of_target(outbox.space, target), target);
        if (outbox.tally.undeleted > 0 && owner_of(core.shards.owners(), name) == removed)
            set_obstacle(core, outbox, target_was_removed);
    }
}

std::vector<OutboxView> ShardView::busy_outboxes() const {
    std::vector<OutboxView> busy;
    for (const auto& entry : core_->shards.outboxes.all()) {
        const auto& outbox = core_->queues.at(entry.second.value);
        if (outbox.is_foreign) continue;
        const auto feeder = feeder_of(*core_, outbox);
        if (outbox.tally.undeleted == 0 && !feeder.is_gone()) continue;
        const auto name = ends_of(outbox);
        if (feeder.deliverable(name.target, core_->clock) == 0) continue;
        busy.push_back({outbox.id().value, space_of_target(outbox.space, name.target),
                        std::string(name.source), std::string(name.target), outbox.tally.undeleted,
                        feeder.is_gone(), intake_of(*core_, name, feeder)});
    }
    return busy;
}

Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now) {
    const auto found = look_up_outbox(core, question.outbox);
    if (!found) return tl::unexpected(found.error());
    const auto& outbox = **found;
    Peeked peeked;
    if (core.shards.is_paused(now)) return peeked;
    const auto feeder = feeder_of(core, outbox);
    const auto most = feeder.deliverable(ends_of(outbox).target, now);
    for (auto number = next_block(outbox, 0); number && peeked.items.size() < most;
         number = next_block(outbox, *number + 1)) {
        const auto& block = core.store.blocks.get(outbox.id(), *number);
        auto bits = block.below(outbox.next) & ~block.masks(outbox.rewinds, outbox.floors).gone;
        for (; bits != 0 && peeked.items.size() < most; bits &= bits - 1) {
            const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
            const auto stored = block.stored(sequence);
            auto& item = peeked.items.emplace_back();
            item.sequence = Sequence{position_in(block, sequence)};
            item.id = stored.id;
            item.body = stored.body;
            item.enqueued = stored.born;
            item.copy = block.extent(sequence)->copy;
            auto origin = block.origin(sequence);
            if (!obstacle_of(outbox).empty() ||
                is_stranded(core, outbox, feeder, sequence, origin.get()))
                item.phase = Phase::delayed;
            if (is_dead_letter_in(outbox, origin.get())) item.origin = std::move(origin);
        }
    }
    return peeked;
}

Outcome on(Core& core, const Context& context, const DeliverOutbox& command) {
    const auto properties = decode_properties(command.block);
    if (!properties || !is_well_formed(command)) return refuse(Reason::out_of_range, "outbox");
    auto& outboxes = core.shards.outboxes;
    if (command.ends) {
        outboxes.mark_ended(command.outbox, context.now);
        forget_old_positions(core, context.now);
        return Moved{};
    }
    auto last = outboxes.last_taken(command.outbox);
    if (last < command.after) return Moved{0, 0, last + 1};
    if (core.store.options.planted == Planted::outbox_forgets_position) last = 0;
    if (last >= command.messages.back().position) return Moved{0, 0, last + 1};
    const bool skips = last >= command.messages.front().position;
    const auto reached = core.reach(context, command.queue);
    if (!reached && skips) return Moved{0, 0, last + 1};
    if (!reached) return tl::unexpected(reached.error());
    auto& target = **reached;
    const auto first_id = core.next_id(command.bodies.size());
    Moved moved;
    for (std::uint32_t at = 0; at < command.messages.size(); ++at) {
        const Parcel parcel{command.messages[at], command.bodies[at], *properties, command.intake};
        if (parcel.message.position <= last) continue;
        auto refusal = check_parcel(core, target, parcel);
        if (refusal && at == 0) return tl::unexpected(*std::move(refusal));
        if (refusal) break;
        if (command.is_probe) return Moved{0, 0, last + 1};
        core.track(target, {parcel.message.id}, Happening::arrived, "from ", command.source);
        const BodyAt body{context.index, context.slot + at};
        take_parcel(core, target, parcel, {body, MessageId{first_id.value + at}, context.now});
        last = parcel.message.position;
        ++moved.count;
    }
    outboxes.advance(command.outbox, target.space, target.name, last, context.now);
    move_waiting_soon(core, core.topics.subscription(target.id()));
    moved.next = last + 1;
    return moved;
}

Outcome on(Core& core, const Context& context, const ConfirmOutbox& command) {
    const auto found = look_up_outbox(core, command.outbox);
    if (!found) return tl::unexpected(found.error());
    if (core.shards.is_paused(context.now)) return refuse(Reason::change_under_way);
    Confirming(core, **found, command).run();
    return Done{};
}

}  // namespace cmq::broker
