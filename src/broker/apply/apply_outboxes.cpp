#include "broker/apply/apply_outboxes.h"

#include <algorithm>
#include <bit>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "api/quotas.h"
#include "broker/apply/quotas.h"
#include "broker/codec.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"

namespace cmq::broker {
namespace {

OutboxName ends_of(const Queue& outbox) {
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

/// Returns the outbox to the queue that `subscription` names; null: there is none.
Queue* outbox_of(Core& core, const Subscription& subscription) {
    if (subscription.protocol != Protocol::queue) return nullptr;
    const auto& waiting = core.waiting_for(subscription);
    return find_outbox(core, waiting.space,
                       {OutboxSource::subscription, waiting.name, subscription.address});
}

/// Its messages do not expire: a target that is down for long must still get them.
Queue& make_outbox(Core& core, Namespace space, const OutboxName& name) {
    auto& outbox = core.create(space_of(space, Kind::subscription), name.text());
    auto attributes = usual_attributes();
    attributes.retention = forever;
    attributes.max_message_bytes = max_message_bytes.most;
    if (name.kind != OutboxSource::queue) attributes.max_messages = outbox_backlog_max;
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
    return outbox ? outbox : &make_outbox(core, target_space, name);
}

/// What feeds an outbox. All are null if that is gone.
struct Feeder {
    Queue* queue = nullptr;  // also that of `subscription`
    Subscription* subscription = nullptr;
    Schedule* schedule = nullptr;

    bool is_gone() const { return queue == nullptr && schedule == nullptr; }
    /// Whether the outbox to `target` carries what is published for the subscription.
    bool subscribes(std::string_view target) const {
        return subscription != nullptr && subscription->protocol == Protocol::queue &&
               subscription->address == target;
    }
};

Feeder feeder_of(Core& core, const Queue& outbox) {
    const auto name = ends_of(outbox);
    const auto queues = space_of(outbox.space, Kind::queue);
    Feeder feeder;
    if (name.kind == OutboxSource::schedule) {
        feeder.schedule = core.schedules.find(queues, name.source);
    } else if (name.kind == OutboxSource::queue) {
        feeder.queue = core.find(queues, name.source);
    } else if (auto* waiting = core.find(outbox.space, name.source)) {
        feeder.queue = waiting;
        feeder.subscription = core.topics.subscription(waiting->id());
    }
    return feeder;
}

Intake intake_of(const OutboxName& name, const Feeder& feeder) {
    if (name.kind == OutboxSource::schedule) return Intake::new_message;
    if (!feeder.subscribes(name.target)) return Intake::moved;
    return feeder.subscription->wants_envelope() ? Intake::envelope : Intake::new_message;
}

/// A message that is redriven keeps its origin within the outbox, in case it has to go back.
bool died_in(const std::shared_ptr<const Origin>& origin, const OutboxName& name) {
    return origin && origin->queue == name.source;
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
        return message.copy >= copies_max || message.origin_reason.size() > reason_bytes_max;
    };
    return messages.size() == command.bodies.size() && messages.size() <= outbox_read_max &&
           messages.empty() == command.ends && command.intake <= Intake::envelope &&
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
        const auto owner = owner_of(shard.owners(), owned_name(position.space, position.target));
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
        if (parcel.intake != Intake::envelope && std::ssize(parcel.body) > most)
            return Refusal{Reason::body_too_large, std::to_string(parcel.body.size()) +
                                                       " bytes, queue " + target.name + " takes " +
                                                       std::to_string(most)};
        if (its.delay >= its.retention)
            return Refusal{Reason::delay_out_of_range, "the delay of queue " + target.name +
                                                           " is not shorter than its retention"};
        if (!quota_allows_bytes(core, target.space, stored_size(parcel.body, parcel.properties)))
            return Refusal{Reason::queue_full, std::string(quota_field)};
    }
    if (!takes(target, parcel.grouping())) return Refusal{Reason::queue_full, {}};
    return std::nullopt;
}

/// `stored` has a new id, as ids rise within a queue. Clients see the one that the message had.
void take_parcel(Core& core, Queue& target, const Parcel& parcel, const Stored& stored) {
    const auto& message = parcel.message;
    const auto size = stored_size(parcel.body, parcel.properties);
    Arrival arrival{1, stored, stored.id.value - message.id, parcel.grouping()};
    arrival.copy = message.copy;
    arrival.sizes = {&size, 1};
    arrival.admission = admission_of(core, parcel.body.size(), size);
    if (!message.origin_queue.empty())
        arrival.origin = std::make_shared<const Origin>(
            Origin{message.origin_queue, core.store.time.at_wall(message.origin_born),
                   message.origin_receives, message.origin_reason});
    if (parcel.is_new()) return put_with_delay(core, target, arrival);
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
        if (!command_.refusal.empty() && has_first() && first_position() == command_.next)
            give_up(command_.refusal.ends_with("retention") ? Ending::retention : Ending::size,
                    command_.refusal);
        while (command_.is_target_missing && has_first() &&
               first_position() <= command_.last_read && !waits_for_missing_target())
            give_up(Ending::missing_target, "there is no queue " + std::string(name_.target));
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
    Held& take_first() {
        --budget_;
        return *take_ready(core_.store, outbox_, first_);
    }

    void remove_delivered() {
        if (feeder_.subscribes(name_.target)) core_.topics.count_delivered(*feeder_.subscription);
        finish(core_.store, outbox_, take_first(), Ending::moved);
    }

    /// Within a shard, the message would wait in its source until that lets it expire.
    bool waits_for_missing_target() const {
        if (feeder_.queue == nullptr) return false;
        if (const auto* subscription = feeder_.subscription) {
            const auto& its = subscription->attributes;
            if (its.sns_rules || !its.redrive_queue.empty()) return false;
        } else if (!died_in(first_block().origin(first_), name_)) {
            return false;  // A redrive leaves it in the source.
        }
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
        if (feeder_.queue && !died_in(origin, name_))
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
        core_.topics.count_dead_letter(subscription);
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
        if (!feeder_.subscribes(name_.target)) return;
        core_.topics.note(*feeder_.subscription,
                          command_.is_target_missing ? "the queue does not exist"
                          : command_.is_target_full  ? "the queue is full"
                                                     : "",
                          core_.clock);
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
    const auto kind = kind_of(source.space) == Kind::subscription ? OutboxSource::subscription
                                                                  : OutboxSource::queue;
    return choose_way(core, target_space, {kind, source.name, target});
}

Queue* way_to(Core& core, const ScheduleView& schedule) {
    return choose_way(core, schedule.space,
                      {OutboxSource::schedule, schedule.name, schedule.queue});
}

bool is_outbox(const Queue& queue) {
    return parse_outbox_name(queue.space, queue.name).has_value();
}

std::string_view destination_of(const Queue& queue) {
    return is_outbox(queue) ? ends_of(queue).target : std::string_view(queue.name);
}

std::uint64_t count_under_way(Core& core, const Subscription& subscription) {
    const auto* outbox = outbox_of(core, subscription);
    return outbox ? outbox->tally.undeleted : 0;
}

void purge_under_way(Core& core, const Subscription& subscription) {
    auto* outbox = outbox_of(core, subscription);
    if (outbox == nullptr) return;
    raise_floor(core.store, *outbox, outbox->next, core.clock, Ending::purged);
    core.reschedule(*outbox);
    core.shards.outboxes.note_change();
}

std::vector<OutboxView> ShardView::busy_outboxes() const {
    std::vector<OutboxView> busy;
    for (const auto& entry : core_->shards.outboxes.all()) {
        const auto& outbox = core_->queues.at(entry.second.value);
        if (outbox.is_foreign()) continue;
        const auto feeder = feeder_of(*core_, outbox);
        if (outbox.tally.undeleted == 0 && !feeder.is_gone()) continue;
        const auto name = ends_of(outbox);
        busy.push_back({outbox.id().value, space_of_target(outbox.space, name.target),
                        std::string(name.source), std::string(name.target), outbox.tally.undeleted,
                        feeder.is_gone(), intake_of(name, feeder)});
    }
    return busy;
}

Outcome read_outbox(Core& core, const ReadOutbox& question, Stamp now) {
    const auto found = look_up_outbox(core, question.outbox);
    if (!found) return tl::unexpected(found.error());
    const auto& outbox = **found;
    Peeked peeked;
    if (core.shards.is_paused(now)) return peeked;
    const auto name = ends_of(outbox);
    for (auto number = next_block(outbox, 0); number && peeked.items.size() < outbox_read_max;
         number = next_block(outbox, *number + 1)) {
        const auto& block = core.store.blocks.get(outbox.id(), *number);
        auto bits = block.below(outbox.next) & ~block.masks(outbox.rewinds, outbox.floors).gone;
        for (; bits != 0 && peeked.items.size() < outbox_read_max; bits &= bits - 1) {
            const auto sequence = block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
            const auto stored = block.stored(sequence);
            auto& item = peeked.items.emplace_back();
            item.sequence = Sequence{position_in(block, sequence)};
            item.id = stored.id;
            item.body = stored.body;
            item.enqueued = stored.born;
            item.copy = block.extent(sequence)->copy;
            if (auto origin = block.origin(sequence); died_in(origin, name))
                item.origin = std::move(origin);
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
