// Commands that add messages: sends, and publishes, which do the same for each subscriber.
#include "broker/apply/apply_sends.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
#include <type_traits>

#include "api/limits.h"
#include "api/quotas.h"
#include "api/trace_context.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_results.h"
#include "broker/apply/core.h"
#include "broker/apply/quotas.h"
#include "broker/apply/steering.h"
#include "broker/apply/subscription_limits.h"
#include "broker/catalog/confirmation.h"
#include "broker/catalog/policy.h"
#include "broker/catalog/routes.h"
#include "broker/codec.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;
using Bodies = std::vector<std::string_view>;

/// What the attributes of a message may be.
struct AttributeLimits {
    std::size_t name_bytes = attribute_name_bytes_max;
    bool become_headers = false;  // so they are short, and have no tabs or line breaks
    bool has_notes = true;
    bool counts_content_only = false;  // not trace context, nor the overhead of Base64
    std::size_t count = message_attributes_max, note_count = notes_max;
    std::int64_t note_bytes = note_bytes_max;
};

/// A copy of a notification is one, too, so that an export or another cluster can carry it.
bool is_notification(const Send& send) { return !send.properties.find(notification_note).empty(); }
bool is_notification(const Publish& publish) { return publish.has_envelope; }

template <class Sending>
AttributeLimits limits_of(const Core& core, const Queue& queue, const Sending& sending) {
    if (core.format < sqs_format) return {64, true, false};
    if (core.format >= amazon_format && is_notification(sending))
        return {.counts_content_only = true,
                .count = notification_attributes_max,
                .note_count = notification_attributes_max + notes_max,
                .note_bytes = notification_note_bytes_max};
    return {.become_headers = kind_of(queue.space) == Kind::topic,
            .counts_content_only = core.format >= content_format};
}

bool is_attribute_name(std::string_view name, std::size_t bytes_max) {
    return name.size() <= bytes_max && has_only(name, "-_.");
}

bool is_attribute_value(std::string_view value, const AttributeLimits& limits) {
    if (limits.become_headers) return !has_control_characters(value);
    return std::ranges::none_of(
        value, [](unsigned char c) { return c < ' ' && c != '\t' && c != '\n' && c != '\r'; });
}

/// Returns how many bytes Base64 adds to the binary attributes of SQS, which counts them decoded.
/// Without this allowance, a message that SQS accepted could be too large to be copied.
std::int64_t base64_overhead(const Properties& properties) {
    std::size_t bytes = 0;
    for (const auto& [name, type] : properties.attributes)
        if (name.starts_with(type_note) && type.starts_with("Binary")) {
            const auto own_name = name.substr(type_note.size());
            const auto value = properties.find(own_name);
            if (!own_name.starts_with(note_prefix) && !is_trace_context(own_name, value))
                bytes += value.size() / 4;
        }
    return static_cast<std::int64_t>(bytes);
}

/// Returns how many bytes of the message are attributes.
tl::expected<std::int64_t, Refusal> check(const Properties& properties,
                                          const AttributeLimits& limits) {
    const auto& [key, tags, group, attributes, priority] = properties;
    if (group.size() > group_bytes_max || has_control_characters(group))
        return refuse(Reason::out_of_range, "msgGroup");
    if (priority > priority_max) return refuse(Reason::out_of_range, "msgPriority");
    struct {
        std::size_t count = 0;
        std::int64_t bytes = 0;
    } own, notes, trace;
    for (auto at = attributes.begin(); at != attributes.end(); ++at) {
        const auto& [name, value] = *at;
        const bool is_note = limits.has_notes && name.starts_with(note_prefix);
        const bool is_trace = limits.counts_content_only && is_trace_context(name, value);
        auto& sum = is_note ? notes : is_trace ? trace : own;
        sum.bytes += static_cast<std::int64_t>(name.size() + value.size());
        const auto same = [&](const auto& other) { return other.first == at->first; };
        if (++sum.count > (is_note ? limits.note_count : limits.count) ||
            !is_attribute_name(name, limits.name_bytes + (is_note ? type_note.size() : 0)) ||
            std::any_of(attributes.begin(), at, same))
            return refuse(Reason::out_of_range, "msgAttributeName");
        if (!is_attribute_value(value, limits))
            return refuse(Reason::out_of_range, "msgAttributeValue");
    }
    if (notes.bytes > limits.note_bytes ||
        (limits.become_headers && own.bytes > attribute_bytes_max))
        return refuse(Reason::out_of_range, "msgAttributeValue");
    return own.bytes - (limits.counts_content_only ? base64_overhead(properties) : 0);
}

bool is_from_amazon(const Send& send) { return send.counted_bytes > 0; }
bool is_from_amazon(const Publish& publish) { return publish.has_envelope; }

/// Returns the size of the largest message of `sending` that `queue` takes.
template <class Sending>
std::int64_t size_limit_of(const Queue& queue, const Sending& sending) {
    return is_from_amazon(sending) ? sqs_message_bytes_max(queue.attributes)
                                   : queue.attributes.max_message_bytes;
}

/// An envelope makes a message larger than any limit, yet a copy or an import must carry it.
bool may_exceed_limit(const Core& core, const Queue& queue, const Send& send) {
    return core.format >= ledger_format && send.bodies.size() == 1 && is_notification(send) &&
           queue.attributes.max_message_bytes == max_message_bytes.most;
}
bool may_exceed_limit(const Core&, const Queue&, const Publish&) { return false; }

/// Nothing: the values are in range.
template <class Sending>
std::optional<Refusal> check(const Core& core, const Queue& queue, const Sending& sending,
                             std::span<const std::string_view> bodies,
                             std::int64_t counted_bytes = 0) {
    const auto beside = check(sending.properties, limits_of(core, queue, sending));
    if (!beside) return beside.error();
    // A publish makes a copy for each subscription, so a long one would hold up other commands.
    const auto counts = std::is_same_v<Sending, Send> ? core.batch_range() : batch;
    if (!counts.holds(std::ssize(bodies))) return Refusal{Reason::batch_size, "msgBody"};
    if (sending.dedup_id.size() > static_cast<std::size_t>(dedup_id_bytes_max))
        return Refusal{Reason::out_of_range, "dedupId"};
    if (sending.dedup_by == DedupBy::content && !queue.attributes.dedup_by_content)
        return Refusal{Reason::out_of_range, "dedupBy"};
    const auto most = may_exceed_limit(core, queue, sending) ? std::int64_t{answer_bytes_max}
                                                             : size_limit_of(queue, sending);
    std::int64_t sum = 0;
    for (const auto body : bodies) {
        const auto bytes = static_cast<std::int64_t>(body.size());
        if (bytes == 0) return Refusal{Reason::body_empty, "msgBody"};
        // The error of SQS names the limit.
        if (counted_bytes > most) return Refusal{Reason::body_too_large, std::to_string(most)};
        if (counted_bytes == 0 && bytes + *beside > most)
            return Refusal{Reason::body_too_large, "msgBody"};
        sum += bytes;
    }
    if (counted_bytes == 0 && sum + *beside > std::max(most, batch_bytes_max))
        return Refusal{Reason::batch_too_large, "msgBody"};
    return std::nullopt;
}

/// Returns whether a message that is delayed by `wait` seconds would expire before its delivery.
bool expires_first(const Core& core, const Queue& queue, std::int64_t wait) {
    return core.format >= content_format && wait >= queue.attributes.retention;
}

/// Returns how long the messages of `send` stay hidden.
tl::expected<std::chrono::milliseconds, Refusal> delay_of(const Core& core, const Queue& queue,
                                                          const Send& send, Stamp now) {
    const bool is_open = kind_of(queue.space) == Kind::transaction;
    const bool has_time = send.at != Stamp{};
    const auto usual = is_open ? queue.attributes.visibility_timeout : queue.attributes.delay;
    std::chrono::milliseconds wait =
        seconds(send.delay != 0 || send.skips_delay ? send.delay : usual);
    if (has_time) wait = std::max(core.store.time.at_wall(send.at), now) - now;
    if (has_time && (is_open || wait > seconds(delay.most)))
        return refuse(Reason::delay_out_of_range, "deliverTime");
    if (queue.attributes.fifo && (send.delay > 0 || has_time))
        return refuse(Reason::delay_out_of_range, "fifo");
    if (!is_open && expires_first(core, queue, std::chrono::floor<seconds>(wait).count()))
        return refuse(Reason::delay_out_of_range, "retention");
    return wait;
}

Grouping group_of(const Properties& properties) {
    return {properties.group.empty() ? 0 : digest_of_group(properties.group), properties.priority};
}

bool has_room_for_chain(const Queue& queue, Grouping grouping) {
    // Each message of the added history may keep a chain alive, which must not refuse a send.
    const auto extra = std::min<std::uint64_t>(queue.added.messages, groups_max);
    return !queue.groups || queue.groups->size() < groups_max + extra ||
           queue.groups->has(chain_of(queue.attributes, grouping));
}

/// Returns the size of the bodies of `send` but the first `skipped`.
std::uint64_t size_of_send(const Send& send, std::size_t skipped) {
    std::uint64_t bytes = 0;
    for (const auto body : std::span(send.bodies).subspan(skipped))
        bytes += stored_size(body, send.properties);
    return send.ticket.empty() ? bytes : 2 * bytes;  // A ticket has a copy of each job.
}

/// Nothing: there is room.
std::optional<Refusal> check_room(Core& core, Queue& queue, const Send& send, std::int64_t wait,
                                  std::size_t count) {
    if (!has_room(queue, count)) return Refusal{Reason::queue_full, {}};
    if (wait > 0 && !quota_allows_delayed(core, queue.space, count))
        return Refusal{Reason::too_many_held, std::string(quota_field)};
    if (wait > 0 && !may_hold(core.store, queue.tally.delayed, count))
        return Refusal{Reason::too_many_held, {}};
    if (!has_room_for_chain(queue, group_of(send.properties)))
        return Refusal{Reason::too_many_groups, "msgGroup"};
    return std::nullopt;
}

/// Plans when to look for messages that are too old.
void foresee(Queue& queue, Stamp now) {
    const auto& attributes = queue.attributes;
    if (attributes.max_age > 0 && queue.due.age == never)
        queue.due.age = now + seconds(attributes.max_age);
    if (queue.due.retention == never && attributes.retention != forever)
        queue.due.retention = now + seconds(attributes.retention);
    if (attributes.rewind > 0 && (queue.due.rewind == never || queue.dates_deletions()))
        queue.due.rewind = std::min(queue.due.rewind, now + seconds(attributes.rewind));
}

/// Gives ids to new messages, and returns the first of these.
Stored number(Core& core, const Context& context, const Bodies& bodies) {
    return {BodyAt{context.index, context.slot}, core.next_id(bodies.size()), context.now};
}

Stored behind(const Stored& first, std::uint32_t places) {
    return {BodyAt{first.body.index, first.body.slot + places}, MessageId{first.id.value + places},
            first.born};
}

/// How many messages at the start of `stream` the queue has taken before.
std::size_t taken_before(const Core& core, const Queue& queue, const Stream& stream) {
    if (stream.source.empty()) return 0;
    const auto last = core.streams.last(queue.id(), stream.source);
    return static_cast<std::size_t>(std::ranges::upper_bound(stream.positions, last) -
                                    stream.positions.begin());
}

/// Returns the tags, routing key and SNS MessageId of a publish, for the track. Attributes are left
/// out, because a key that may not peek can read the track.
std::string details_of(const Publish& publish) {
    const auto& properties = publish.properties;
    std::string text;
    for (const auto tag : properties.tags)
        text.append(text.empty() ? ", tagged " : " ").append(tag);
    if (!properties.routing_key.empty()) text.append(", by ").append(properties.routing_key);
    if (publish.has_envelope)
        text.append(", SNS MessageId ").append(properties.find(notification_note));
    return text;
}

/// Appends messages that are ready after `wait`.
void put_later(Core& core, Queue& queue, const Arrival& arrival, std::chrono::milliseconds wait) {
    if (wait.count() == 0) return put(core, queue, arrival);
    const auto sequence = queue.next;
    const auto now = arrival.first.born;
    append(core.store, queue, arrival);
    auto shown = arrival.first;
    if (core.format >= ledger_format) shown.id.value -= arrival.earlier;
    for (std::uint32_t at = 0; at < arrival.count; ++at)
        hold_until(core.store, queue, sequence + at, behind(shown, at), now + wait);
    foresee(queue, now);
    core.reschedule(queue);
}

/// Stores all bodies but the first `skipped`.
Sent store_bodies(Core& core, Queue& queue, const Context& context, const Send& send,
                  std::chrono::milliseconds wait, std::size_t skipped) {
    const auto count = static_cast<std::uint32_t>(send.bodies.size() - skipped);
    auto first = number(core, context, send.bodies);
    first = behind(first, static_cast<std::uint32_t>(skipped));
    Arrival arrival{count, first, 0, group_of(send.properties)};
    std::array<std::uint32_t, static_cast<std::size_t>(long_batch.most)> sizes{};
    if (core.format >= tenant_format) {
        for (std::uint32_t at = 0; at < count; ++at)
            sizes.at(at) = stored_size(send.bodies[skipped + at], send.properties);
        arrival.sizes = std::span(sizes).first(count);
        const auto largest = std::ranges::max(arrival.sizes);
        arrival.admission = admission_of(core, largest - stored_size({}, send.properties), largest);
    }
    if (kind_of(queue.space) == Kind::transaction)
        arrival.admission.producer = producer_of(core, context);
    if (!send.ticket.empty()) arrival.admission = add_jobs(core, context, queue, send, arrival);
    put_later(core, queue, arrival, wait);
    return {first.id, count, false};
}

/// A digest of the content, the same on every node.
std::uint64_t digest_of(const Bodies& texts, std::uint64_t seed) {
    for (const auto text : texts) seed = xxh3(text, seed);
    return seed;
}
std::uint64_t content_of(const Send& send) {
    const auto seed = static_cast<std::uint64_t>(send.delay);
    return digest_of(send.bodies, send.block.empty() ? seed : xxh3(send.block, seed));
}
std::uint64_t content_of(const Publish& publish) {
    const auto& properties = publish.properties;
    const auto seed = digest_of(properties.tags, xxh3(properties.routing_key));
    return digest_of(publish.bodies, xxh3(publish.block, seed));
}

/// Replaces content_of from content_format on: it leaves out the trace context.
template <class Sending>
std::uint64_t untraced_content_of(const Sending& sending) {
    const auto& [key, tags, group, attributes, priority] = sending.properties;
    auto digest = xxh3(group, digest_of(tags, xxh3(key, tags.size())));
    if (priority != 0) digest = xxh3("priority", digest + priority);
    for (const auto& [name, value] : attributes)
        if (!is_trace_context(name, value)) digest = xxh3(value, xxh3(name, digest));
    if constexpr (std::is_same_v<Sending, Send>) {
        digest += static_cast<std::uint64_t>(sending.delay + milliseconds_of(sending.at));
        if (!sending.ticket.empty()) digest = xxh3(sending.ticket, digest);
    }
    return digest_of(sending.bodies, digest + sending.bodies.size());
}

/// Returns the digest of what the producer sent. From format_20 on, it leaves out an envelope and
/// SNS's notes, which the broker adds anew to each attempt.
std::uint64_t sent_content_of(const Core& core, const Publish& publish) {
    if (!publish.has_envelope || core.format < format_20) return untraced_content_of(publish);
    auto bare = publish;
    bare.bodies.resize(1);
    std::erase_if(bare.properties.attributes, [](const auto& one) {
        return one.first == notification_note || one.first == "AWS.DeduplicationId";
    });
    return untraced_content_of(bare);
}
std::uint64_t sent_content_of(const Core&, const Send& send) { return untraced_content_of(send); }

/// The first attempt may have been made before content_format came into force.
template <class Sending>
bool has_content(const Core& core, const Sending& sending, std::uint64_t digest) {
    return (core.format >= content_format && digest == sent_content_of(core, sending)) ||
           digest == content_of(sending);
}

/// The name under which a dedupId is remembered.
std::string dedup_key(const Queue& queue, std::string_view group, std::string_view id) {
    if (!queue.attributes.dedup_by_group) return std::string(id);
    return std::string(group).append(1, '\0').append(id);
}

template <class Sending>
bool has_predecessors(const Queue& queue, const Sending& send, Stamp now) {
    const auto group = send.follows_group.value_or(send.properties.group);
    return std::ranges::all_of(send.follows, [&](std::string_view id) {
        return queue.dedup.sends && queue.dedup.sends->find(dedup_key(queue, group, id), now);
    });
}

/// Replaces the links that `send` follows by its own, so a chain of any length keeps one entry.
/// Requires has_predecessors.
template <class Sending>
void advance_chain(Core& core, Queue& queue, const Sending& send, Stamp now) {
    const auto& sends = queue.dedup.sends;
    const auto group = send.follows_group.value_or(send.properties.group);
    for (const auto id : send.follows)
        sends->forget_link(core.store.flush, dedup_key(queue, group, id));
    if (send.link_id.empty()) return;
    const auto key = dedup_key(queue, send.properties.group, send.link_id);
    // The next message id keeps the entries sorted for Dedup::withdraw.
    if (!sends || !sends->find(key, now)) core.remember(queue, key, {{core.next_id(0)}, {}}, now);
}

/// Nothing: its dedupId was not used in the last minutes, or it has none.
template <class Sending>
std::optional<Outcome> sent_before(const Core& core, const Queue& queue, const Sending& sending,
                                   Stamp now) {
    if (sending.dedup_id.empty() || !queue.dedup.sends) return std::nullopt;
    const auto earlier =
        queue.dedup.sends->find(dedup_key(queue, sending.properties.group, sending.dedup_id), now);
    if (!earlier || earlier->is_link()) return std::nullopt;
    if (sending.dedup_by == DedupBy::id_and_content && earlier->content &&
        !has_content(core, sending, *earlier->content))
        return refuse(Reason::dedup_id_used, "dedupId");
    return earlier->sent;
}

/// Returns `answer`, which sent_before has given for `sending`.
template <class Sending>
Outcome count_duplicate(Queue& queue, const Sending& sending, Outcome answer) {
    if (answer) queue.flow.deduplicated += std::get<Sent>(*answer).count;
    queue.flow.note("duplicate", sending.dedup_by == DedupBy::content
                                     ? "deduplicated by content"
                                     : "reused deduplication id " + std::string(sending.dedup_id));
    return answer;
}

template <class Sending>
void remember(Core& core, Queue& queue, const Context& context, const Sending& sending, Sent sent) {
    if (sending.dedup_id.empty()) return;
    Dedup::Earlier earlier{sent, {}};
    if (core.format >= content_format) {
        earlier.content = sent_content_of(core, sending);
    } else if (core.format >= FormatVersion{2}) {
        earlier.content = content_of(sending);
    }
    core.remember(queue, dedup_key(queue, sending.properties.group, sending.dedup_id), earlier,
                  context.now);
}

/// Nothing: the topic accepts these tags and this routing key.
std::optional<Refusal> check(const Properties& properties, FilterType type) {
    if (properties.tags.size() > filters_max) return Refusal{Reason::too_many_filters, "msgTag"};
    if (!std::ranges::all_of(properties.tags, is_tag))
        return Refusal{Reason::out_of_range, "msgTag"};
    const auto& key = properties.routing_key;
    if (key.size() > routing_key_bytes_max) return Refusal{Reason::out_of_range, "routingKey"};
    if (std::ranges::count(key, '.') > routing_key_dots_max)
        return Refusal{Reason::too_many_words, "routingKey"};
    if (type == FilterType::routing_key && key.empty())
        return Refusal{Reason::no_routing_key, "routingKey"};
    return std::nullopt;
}

/// Why a queue will never take a message.
struct Undeliverable {
    Ending reason = Ending::size;
    std::string why{};  // for people; empty: the queue may take it
};

/// A message cannot be delivered to the subscribed queue. It becomes a dead letter if the
/// subscription has a redrive policy whose queue has room, and is dropped otherwise.
void give_up_on(Core& core, Subscription& subscription, Arrival message,
                const Undeliverable& cause) {
    const auto& [reason, why] = cause;
    auto& waiting = core.waiting_for(subscription);
    ++waiting.flow.arrived;
    waiting.flow.note("attempt", why);
    const auto& redrive_queue = subscription.attributes.redrive_queue;
    auto* to = way_to(core, waiting, space_of(waiting.space, Kind::queue), redrive_queue);
    if (!to || !takes(*to, message.grouping)) {
        core.track(waiting, message.first.id, Happening::dropped, why);
        count_ended_outside(core.store, waiting, reason);
        return count_dropped(core, subscription, 1);
    }
    ++core.dead_letters;
    ++waiting.flow.dead;
    count_dead_letter(core, subscription, *to);
    core.track(waiting, message.first.id, Happening::dead, "to ", redrive_queue, ": ", why);
    core.track(*to, message.first.id, Happening::arrived, "from ", waiting.name);
    message.origin = std::make_shared<const Origin>(
        Origin{waiting.name, message.first.born, 0, why.substr(0, reason_bytes_max)});
    put(core, *to, message);
}

/// Whether a raw message would have more attributes than SQS takes.
bool exceeds_sqs_attributes(const Subscription& subscription, const Publish& publish) {
    if (!subscription.attributes.sns_rules || subscription.wants_envelope()) return false;
    const auto count = std::ranges::count_if(publish.properties.attributes, [](const auto& one) {
        return !one.first.starts_with(note_prefix) && !is_trace_context(one.first, one.second);
    });
    return static_cast<std::size_t>(count) > message_attributes_max;
}

/// Checks a published message of `bytes`. `most` is the size limit for its publisher.
Undeliverable why_refused(const Core& core, const Subscription& subscription, const Queue& target,
                          std::uint64_t bytes, std::int64_t most) {
    if (bytes > static_cast<std::uint64_t>(most) && obeys_size_limit(core, subscription))
        return {Ending::size, std::to_string(bytes) + " bytes, queue " + target.name + " takes " +
                                  std::to_string(most)};
    if (expires_first(core, target, target.attributes.delay))
        return {Ending::expired,
                "the delay of queue " + target.name + " is not shorter than its retention"};
    return {};
}

/// Returns why `target` will never take a message of `bytes`; empty: it may. `target` is null if
/// the subscribed queue does not exist.
Undeliverable why_undeliverable(Core& core, const Subscription& subscription, const Queue* target,
                                const Publish& publish, std::size_t bytes) {
    if (!target) {
        const bool waits = waits_for_missing_queue(core, subscription);
        return {Ending::missing_target, waits ? "" : "there is no queue " + subscription.address};
    }
    if (auto cause =
            why_refused(core, subscription, *target, bytes, size_limit_of(*target, publish));
        !cause.why.empty())
        return cause;
    if (exceeds_sqs_attributes(subscription, publish))
        return {Ending::size, "raw delivery takes at most 10 attributes"};
    return {};
}

/// Behind an outbox, ConfirmOutbox counts the message instead.
void count_forwarded(Core& core, Queue& waiting, const Queue& way) {
    ++waiting.flow.deleted;
    if (is_outbox(way)) return;
    count_delivered(core, waiting);
    take_permits(core, waiting, 1);
}

/// Puts a message straight into the queue that the subscription names, unless earlier ones still
/// wait for room there, or its pause or rate holds it back.
void deliver(Core& core, Subscription& subscription, const Publish& publish, const Arrival& message,
             std::size_t bytes) {
    auto& waiting = core.waiting_for(subscription);
    ++waiting.published;
    if (subscription.protocol != Protocol::queue) {
        core.track(waiting, message.first.id, Happening::waits);
        return append_waiting(core, subscription, message, bytes);
    }
    auto* target =
        way_to(core, waiting, space_of(waiting.space, Kind::queue), subscription.address);
    if (const auto cause = why_undeliverable(core, subscription, target, publish, bytes);
        !cause.why.empty())
        return give_up_on(core, subscription, message, cause);
    const auto now = message.first.born;
    const bool can_move =
        target && takes(*target, message.grouping) && may_forward(waiting, target, now);
    if (can_move && waiting.tally.undeleted == 0) {
        if (core.traces(*target))
            core.track(*target, message.first.id, Happening::arrived, "from ", waiting.name);
        else
            core.track(waiting, message.first.id, Happening::moved, "to ", subscription.address);
        ++waiting.flow.arrived;
        count_forwarded(core, waiting, *target);
        return put_with_delay(core, *target, message);
    }
    if (!target)
        core.track(waiting, message.first.id, Happening::waits, "there is no queue ",
                   subscription.address);
    append_waiting(core, subscription, message, bytes);
    // What a former endpoint or consumer still has in flight does not hold up this message.
    const bool moves_now = can_move && waiting.tally.leased > 0 && core.format >= format_20;
    if (!moves_now && subscription.move_at != never) return;
    core.topics.move_at(subscription, moves_now ? now : next_forward(waiting, now));
    core.attend_later(subscription);
}

/// Creates the queue in which messages of transactions wait. Nothing: they can be sent.
std::optional<Refusal> begin_transaction(Core& core, const Context& context, const Send& send) {
    const auto found = core.look_up(space_of(context.space, Kind::queue), send.queue);
    if (!found) return found.error();
    const auto& queue = **found;
    if (core.format < transaction_format) return Refusal{Reason::format_too_old, {}};
    if (queue.attributes.fifo) return Refusal{Reason::no_transactions, {}};
    if (!core.undecided(queue))
        core.adapt_undecided(queue, {.query_interval = query_interval.usual});
    const auto waiting = core.undecided(queue)->tally.undeleted;
    if (!has_room(queue, waiting + send.bodies.size())) return Refusal{Reason::queue_full, {}};
    return std::nullopt;
}

/// One message of a publish, for one subscription.
struct Copy {
    Subscription* to = nullptr;
    std::uint32_t place = 0;   // among the bodies
    std::uint16_t number = 0;  // as Delivery::copy
};

Presence presence_for(const Subscription& subscription) {
    return subscription.attributes.sns_rules ? Presence::as_in_sns : Presence::any_value;
}

/// Returns the copies to make, by subscription, then by place.
tl::expected<std::vector<Copy>, Refusal> plan_copies(Topic& topic, const Publish& publish,
                                                     std::span<const std::string_view> messages,
                                                     FormatVersion format) {
    std::vector<Copy> copies;
    Candidates candidates(publish.properties, messages, format);
    const auto chosen = topic.routes.match(publish.properties);
    copies.reserve(chosen.size() * messages.size());
    static_assert(subscriptions_max <= copies_max);
    for (std::uint16_t number = 0; const auto id : chosen) {
        auto& subscription = topic.subscriptions.at(id);
        if (confirmation::is_missing(subscription.attributes.confirmation)) continue;
        const auto presence = presence_for(subscription);
        for (std::uint32_t at = 0; at < messages.size(); ++at)
            if (!subscription.policy || candidates.passes(at, *subscription.policy, presence))
                copies.push_back({&subscription, at, number});
        ++number;
    }
    if (candidates.is_too_much()) return refuse(Reason::out_of_range, "filterPolicy");
    if (copies.empty()) return refuse(Reason::nothing_matches);
    return copies;
}

bool is_envelope(const Publish& publish, const Copy& copy) {
    return publish.has_envelope && copy.to->wants_envelope();
}

std::uint32_t size_of_copy(const Publish& publish, const Copy& copy) {
    const auto place = is_envelope(publish, copy) ? copy.place + 1 : copy.place;
    return stored_size(publish.bodies[place], publish.properties);
}

/// Nothing: every backlog has room for its copies, which follow one another.
std::optional<Refusal> check_backlogs(Core& core, const Publish& publish,
                                      const std::vector<Copy>& copies) {
    for (auto copy = copies.begin(); copy != copies.end();) {
        const auto* to = copy->to;
        std::uint64_t messages = 0, bytes = 0;
        for (; copy != copies.end() && copy->to == to; ++copy, ++messages)
            bytes += size_of_copy(publish, *copy);
        if (auto refusal = check_capacity(core, *to, messages, bytes)) return refusal;
    }
    return std::nullopt;
}

/// Nothing: the backlogs and the quotas have room for the copies.
std::optional<Refusal> check_room(Core& core, Namespace space, const Publish& publish,
                                  const std::vector<Copy>& copies) {
    if (auto refusal = check_backlogs(core, publish, copies)) return refusal;
    const bool limits_delays = core.tenants.quotas_of(space).delayed.has_value();
    std::uint64_t bytes = 0, delayed = 0;
    for (const auto& copy : copies) {
        bytes += size_of_copy(publish, copy);
        if (!limits_delays || copy.to->protocol != Protocol::queue) continue;
        const auto* target = core.find(space_of(space, Kind::queue), copy.to->address);
        if (target && target->attributes.delay > 0) ++delayed;
    }
    if (!quota_allows_bytes(core, space, bytes))
        return Refusal{Reason::queue_full, std::string(quota_field)};
    if (quota_allows_delayed(core, space, delayed)) return std::nullopt;
    return Refusal{Reason::too_many_held, std::string(quota_field)};
}

/// Returns whether `sending` is valid and no repetition, so that only a lack of room refuses it.
template <class Sending>
bool is_new_and_valid(Core& core, Namespace space, std::string_view name, const Sending& sending,
                      std::span<const std::string_view> bodies, std::int64_t counted_bytes) {
    const auto* queue = core.find(space, name);
    return queue && !check(core, *queue, sending, bodies, counted_bytes) &&
           !sent_before(core, *queue, sending, core.clock);
}

std::size_t count_subscriptions(const std::vector<Copy>& copies, std::uint32_t place) {
    return static_cast<std::size_t>(std::ranges::count(copies, place, &Copy::place));
}

/// Adds a publish of `count` messages to the track. If `first` is 0, its messages have no ids.
void track_publish(Core& core, const Queue& queue, const Topic& topic, const Publish& publish,
                   std::size_t count, MessageId first, const std::vector<Copy>& copies) {
    for (std::uint32_t at = 0; core.traces(queue) && at < count; ++at)
        core.track(queue, {first.value == 0 ? 0 : first.value + at}, Happening::published, "for ",
                   count_subscriptions(copies, at), " of ", topic.subscriptions.size(),
                   " subscriptions", details_of(publish));
}

/// Counts published messages in Queue::flow of their topic.
void count_routed(Queue& topic, std::size_t messages, const std::vector<Copy>& copies) {
    topic.published += messages;
    topic.flow.arrived += messages;
    for (std::uint32_t at = 0; at < messages; ++at)
        if (std::ranges::find(copies, at, &Copy::place) == copies.end()) ++topic.flow.filtered;
}

/// Returns what filters look at: `tag paid, type="payed", price=12`. Only strings have quotes.
std::string filtered_properties(const Properties& properties) {
    std::string all;
    for (const auto tag : properties.tags) all.append(", tag ").append(tag);
    if (!properties.routing_key.empty())
        all.append(", routing key ").append(properties.routing_key);
    for (const auto& [name, value] : properties.attributes) {
        if (name.starts_with(note_prefix)) continue;
        const auto type = properties.find(std::string(type_note).append(name));
        const std::string shown(value.substr(0, flow_text_bytes_max));
        const bool is_string = type.empty() || type == "String";
        all.append(", ").append(name).append(is_string ? "=\"" + shown + '"' : '=' + shown);
    }
    return all.empty() ? "no tag, routing key or attribute" : all.substr(2);
}

/// Keeps what the filters saw of the messages that have none of the `copies`, in the topic's flow
/// and track. A message that any subscription takes is no evidence of a mistake.
void note_rejections(Core& core, Queue& queue, const Topic& topic, const Properties& properties,
                     std::span<const std::string_view> messages, const std::vector<Copy>& copies) {
    const auto reads_body = [](const auto& entry) { return entry.second.filter.policy_of_body; };
    for (std::uint32_t at = 0; at < messages.size(); ++at) {
        if (std::ranges::find(copies, at, &Copy::place) != copies.end()) continue;
        auto seen = filtered_properties(properties);
        if (std::ranges::any_of(topic.subscriptions, reads_body))
            seen.append(", and the body ").append(messages[at].substr(0, 200));
        queue.flow.note("rejected", "the last message that nobody took had " + seen);
        if (core.format >= format_21)
            core.track(queue, {}, Happening::rejected,
                       to_utf8_lossy(seen.substr(0, flow_text_bytes_max)));
    }
}

/// Returns `refusal`, which says why a publish has no copies.
Outcome count_unrouted(Queue& topic, std::size_t messages, const Refusal& refusal) {
    if (refusal.reason != Reason::out_of_range) count_routed(topic, messages, {});
    if (refusal.reason == Reason::nobody_subscribes)
        topic.flow.note("filter", "the topic has no subscription");
    return tl::unexpected(refusal);
}

bool is_watcher(const Core& core, const Queue& topic, QueueId subscription) {
    const std::string_view name = core.queues.at(subscription.value).name;
    return is_watcher_name(name.substr(topic.name.size() + 1));
}

/// Returns the copies that count towards the answer to a publish: those of watchers do only if the
/// topic has no lasting subscription. Returns nothing if all count.
std::optional<std::vector<Copy>> without_watchers(const Core& core, const Queue& queue,
                                                  const Topic& topic,
                                                  const std::vector<Copy>& copies) {
    const auto watches = [&](const Copy& copy) {
        return copy.to->lifetime != 0 && is_watcher(core, queue, copy.to->id());
    };
    const auto lasts = [](const auto& entry) { return entry.second.lifetime == 0; };
    if (core.format < format_21 || std::ranges::none_of(copies, watches) ||
        std::ranges::none_of(topic.subscriptions, lasts))
        return std::nullopt;
    auto others = copies;
    std::erase_if(others, watches);
    return others;
}

/// Without its watchers, such a topic would refuse a publish, whatever their filters are.
bool has_only_watchers(const Core& core, const Queue& queue, const Topic& topic) {
    const auto watches = [&](const auto& entry) { return is_watcher(core, queue, entry.first); };
    return !topic.subscriptions.empty() && std::ranges::all_of(topic.subscriptions, watches);
}

/// Notes for a strict test the messages that only watchers get: the topic has no other subscriber,
/// or they pass only the filters of pending ones. It has a budget for filters of its own, so it
/// cannot refuse the publish.
void note_unheard(Core& core, Queue& queue, Topic& topic, const Publish& publish,
                  std::span<const std::string_view> messages) {
    if (has_only_watchers(core, queue, topic))
        core.hold->watched_only[queue.id()] += messages.size();
    Candidates candidates(publish.properties, messages, core.format);
    const auto chosen = topic.routes.match(publish.properties);
    for (std::uint32_t at = 0; at < messages.size(); ++at) {
        std::string pending;
        bool is_taken = false;
        for (const auto id : chosen) {
            const auto& one = topic.subscriptions.at(id);
            if (one.policy && !candidates.passes(at, *one.policy, presence_for(one))) continue;
            const auto& state = one.attributes.confirmation;
            if (state == confirmation::pending) pending = core.queues.at(id.value).name;
            is_taken |= !confirmation::is_missing(state) && !is_watcher(core, queue, id);
        }
        if (!pending.empty() && !is_taken)
            queue.flow.note(flow_unconfirmed, "a message was lost: the subscriber " + pending +
                                                  " had not confirmed, and no other took it");
    }
}

/// Checks a message that an edit makes larger by `growth` bytes. The API that sent it is not known,
/// so the limit is the highest that the queue or topic has.
tl::expected<void, Refusal> check_growth(Core& core, const Queue& queue, const Send& edited,
                                         std::uint64_t growth) {
    const auto* subscription = core.topics.subscription(queue.id());
    const auto& limiting = subscription ? core.queues.at(subscription->topic().value) : queue;
    const auto beside = CMQ_TRY(check(edited.properties, limits_of(core, queue, edited)));
    if (std::ssize(edited.bodies.front()) + beside > sqs_message_bytes_max(limiting.attributes))
        return refuse(Reason::body_too_large, "msgBody");
    if (!fits_backlog(core, queue, growth))
        return refuse(Reason::cannot_edit,
                      "the subscription's backlog would exceed its size limit");
    if (quota_allows_bytes(core, queue.space, growth)) return {};
    return refuse(Reason::queue_full, std::string(quota_field));
}

}  // namespace

tl::expected<std::vector<QueueId>, Refusal> subscribers_of(Core& core, Topic& topic,
                                                           const MatchSubscriptions& question) {
    // A message cannot be empty, so a blank stands for a body that no filter policy can read.
    const std::string_view body = question.body.empty() ? " " : question.body;
    const Publish publish{question.topic, {}, question.properties, {body}};
    auto refusal = check(core, core.queues.at(topic.id().value), publish, publish.bodies);
    if (!refusal) refusal = check(publish.properties, topic.routes.type());
    if (refusal) return tl::unexpected(std::move(*refusal));
    const auto copies = plan_copies(topic, publish, publish.bodies, core.format);
    std::vector<QueueId> ids;
    if (copies) {
        const auto& queue = core.queues.at(topic.id().value);
        for (const auto& copy : without_watchers(core, queue, topic, *copies).value_or(*copies))
            ids.push_back(copy.to->id());
    } else if (copies.error().reason != Reason::nothing_matches) {
        return tl::unexpected(copies.error());
    }
    return ids;
}

void Core::remember(Queue& queue, std::string_view id, const Dedup::Earlier& earlier, Stamp now) {
    store.flush.touch(queue);
    if (!queue.dedup.sends) queue.dedup.sends = std::make_unique<Dedup>(store.time);
    queue.dedup.sends->remember(store.flush, queue.id(), queue.dedup.next++, id, earlier, now);
}

std::optional<Refusal> check_delay(const Core& core, std::int64_t wait) {
    if (!delay.holds(wait)) return Refusal{Reason::delay_out_of_range, "delaySeconds"};
    if (!cmq_delay.holds(wait) && core.format < jobs_format)
        return Refusal{Reason::format_too_old, {}};
    return std::nullopt;
}

bool takes(const Queue& queue, Grouping grouping) {
    return has_room(queue, 1) && has_room_for_chain(queue, grouping);
}

bool has_room(const Queue& queue, std::size_t messages) {
    return queue.tally.undeleted + messages <=
           static_cast<std::uint64_t>(queue.attributes.max_messages);
}

void put(Core& core, Queue& queue, const Arrival& arrival) {
    append(core.store, queue, arrival);
    foresee(queue, arrival.first.born);
    core.wake(queue);
    core.reschedule(queue);
}

void put_with_delay(Core& core, Queue& queue, const Arrival& arrival) {
    const bool may_wait = may_hold(core.store, queue.tally.delayed, 1);
    put_later(core, queue, arrival, seconds(may_wait ? queue.attributes.delay : 0));
}

void deliver_waiting(Core& core, Queue& waiting, Held& held, Queue& target) {
    const auto& its = target.attributes;
    // Only an older release allowed such a delay, and it did not apply to messages that had waited.
    const bool is_exempt =
        core.format >= successor_format && expires_first(core, target, its.delay);
    const bool has_rules = core.format >= ledger_format && !is_exempt;
    const auto& block = core.store.blocks.get(waiting.id(), held.sequence() / block_messages);
    const auto publisher = block.admission(held.sequence()).publisher;
    // Without a publisher it is small, or from a format that did not keep the size of its body.
    const auto bytes =
        publisher == Admission::Publisher::none ? 0 : block.body_bytes(held.sequence());
    const auto most =
        publisher == Admission::Publisher::sns ? sqs_message_bytes_max(its) : its.max_message_bytes;
    const auto& subscription = *core.topics.subscription(waiting.id());
    if (const auto cause = why_refused(core, subscription, target, bytes, most);
        has_rules && !cause.why.empty())
        return give_up_waiting(core, waiting, held, cause.reason, cause.why);
    if (!core.traces(target))  // else the track of `target` says it
        core.track(waiting, held.stored.id, Happening::moved, "to ", destination_of(target));
    const Stored moved{held.stored.body, held.stored.id, core.clock};
    waiting.departures.add(held.stored.born, waiting.next, core.clock);
    core.move(waiting, held, target, core.clock);
    count_forwarded(core, waiting, target);
    if (!has_rules || its.delay == 0 || !may_hold(core.store, target.tally.delayed, 1)) return;
    hold_until(core.store, target, target.next - 1, moved, core.clock + seconds(its.delay));
    core.reschedule(target);
}

Admission admission_of(const Core& core, std::size_t body_bytes, std::uint32_t bytes,
                       Admission::Publisher publisher) {
    if (core.format < ledger_format || bytes <= max_message_bytes.least) return {};
    return {bytes - std::min(bytes, static_cast<std::uint32_t>(body_bytes)), publisher};
}

std::uint64_t producer_of(const Core& core, const Context& context) {
    return core.format < ledger_format || context.key.empty() ? 0 : xxh3(context.key);
}

bool exceeds_quota(Core& core, const Command& command) {
    const auto space = command.space;
    if (const auto* send = std::get_if<Send>(&command.action))
        return send->stream.source.empty() && !repeats_jobs(core, space, *send) &&
               !quota_allows_bytes(core, space, size_of_send(*send, 0)) &&
               is_new_and_valid(core, space, send->queue, *send, send->bodies, send->counted_bytes);
    const auto* publish = std::get_if<Publish>(&command.action);
    if (!publish || publish->bodies.empty()) return false;
    // Which copies it makes is not known here, but none is smaller than this.
    const auto smallest =
        std::ranges::min(publish->bodies, {}, [](std::string_view body) { return body.size(); });
    const auto messages =
        std::span(publish->bodies).first(publish->has_envelope ? 1 : publish->bodies.size());
    return !quota_allows_bytes(core, space, stored_size(smallest, publish->properties)) &&
           is_new_and_valid(core, space_of(space, Kind::topic), publish->topic, *publish, messages,
                            0);
}

Outcome on(Core& core, const Context& context, const Send& send) {
    return send_to_queue(core, context, send, SizeLimit::applies);
}

Outcome send_to_queue(Core& core, const Context& context, const Send& send, SizeLimit size_limit) {
    const bool is_open = kind_of(context.space) == Kind::transaction;
    if (is_open)
        if (auto refusal = begin_transaction(core, context, send))
            return tl::unexpected(std::move(*refusal));
    const auto reached = core.reach(context, send.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    const auto& [source, positions] = send.stream;
    const bool is_numbered =
        positions.size() == send.bodies.size() &&
        std::ranges::adjacent_find(positions, std::greater_equal<>()) == positions.end();
    if (!source.empty() && (!is_numbered || source.size() > stream_source_bytes_max))
        return refuse(Reason::out_of_range, "streamPosition");
    if (auto refusal = check_delay(core, send.delay)) return tl::unexpected(std::move(*refusal));
    const auto hidden_for = CMQ_TRY(delay_of(core, queue, send, context.now));
    const auto wait = std::chrono::ceil<seconds>(hidden_for).count();
    if (auto refusal = check(core, queue, send, send.bodies, send.counted_bytes);
        refusal && (size_limit == SizeLimit::applies || refusal->reason != Reason::body_too_large))
        return tl::unexpected(std::move(*refusal));
    const auto known_jobs = CMQ_TRY(check_jobs(core, context, queue, send));
    const bool is_in_turn = has_predecessors(queue, send, context.now);
    if (auto answer = sent_before(core, queue, send, context.now)) {
        if (*answer && is_in_turn) advance_chain(core, queue, send, context.now);
        return count_duplicate(queue, send, *std::move(answer));
    }
    if (!is_in_turn) return refuse(Reason::out_of_range, std::string(follows_field));
    const auto skipped = known_jobs + taken_before(core, queue, send.stream);
    if (skipped == send.bodies.size()) {
        set_halt_limit(core, queue, send);
        return Sent{{}, 0, true};
    }
    if (auto refusal = check_room(core, queue, send, wait, send.bodies.size() - known_jobs))
        return tl::unexpected(std::move(*refusal));
    if (!quota_allows_bytes(core, queue.space, size_of_send(send, skipped)))
        return refuse(Reason::queue_full, std::string(quota_field));
    const auto silent = core.store.time.born_by(context.now, stream_memory);
    if (!source.empty() && !core.streams.make_room(queue.id(), source, silent))
        return refuse(Reason::too_many_streams, "streamId");
    const auto sent = store_bodies(core, queue, context, send, hidden_for, skipped);
    const std::string delayed = is_open     ? "in a transaction"
                                : wait == 0 ? ""
                                            : "comes after " + std::to_string(wait) + " s";
    for (std::uint32_t at = 0; at < sent.count && core.traces(queue, sent.count); ++at)
        core.track(queue, {sent.first.value + at}, Happening::sent, delayed);
    if (!core.traces(queue, sent.count) && core.traces_as_one(queue)) {
        std::vector<MessageId> ids;
        for (std::uint32_t at = 0; at < sent.count; ++at) ids.push_back({sent.first.value + at});
        core.track_as_one(queue, ids, Happening::sent);
    }
    if (!send.stream.source.empty())
        core.streams.advance(queue.id(), source, positions.back(), context.now);
    remember(core, queue, context, send, sent);
    advance_chain(core, queue, send, context.now);
    core.reschedule(queue);
    return sent;
}

Outcome on(Core& core, const Context& context, const EditMessage& edit) {
    core.next_id(edit.bodies.size());  // A repair expects an id for each slot of a log entry.
    auto& queue = *CMQ_TRY(core.reach(context, edit.queue));
    if (edit.bodies.size() != 1) return refuse(Reason::batch_size, "msgBody");
    const auto body = edit.bodies.front();
    if (body.empty()) return refuse(Reason::body_empty, "msgBody");
    const auto sequence = edit.message.sequence.value;
    if (sequence >= outbox_sequences)
        return refuse(Reason::cannot_edit, "it is on its way to another shard");
    if (!is_there(core.store, queue, edit.message)) return refuse(Reason::message_missing);
    if (const auto* held = queue.held.find(sequence); held && held->phase == HeldPhase::leased)
        return refuse(Reason::cannot_edit, "it is in flight; pause delivery and release it first");
    auto& block = core.store.blocks.get(queue.id(), sequence / block_messages);
    if (block.stored(sequence).body != edit.replaced)
        return refuse(Reason::cannot_edit, body_has_changed);
    // Decoding the command has checked the properties.
    const Send edited{{}, 0, {}, {body}, {}, decode_properties(edit.block).value_or(Properties{})};
    const auto size = stored_size(body, edited.properties);
    if (const auto before = block.bytes_of(block.bit(sequence)); size > before)
        CMQ_TRY(check_growth(core, queue, edited, size - before));
    replace_body(core.store, queue, sequence, {context.index, context.slot}, size);
    auto admission = block.admission(sequence);
    admission.extra_bytes = stored_size({}, edited.properties);
    admission.publisher =
        is_notification(edited) ? Admission::Publisher::sns : Admission::Publisher::cmq;
    block.set_admission(sequence, admission);
    core.track(queue, edit.message.id, Happening::edited);
    return Done{};
}

namespace {

/// Gives each copy to its subscription. `first` is the first message of `publish`.
void deliver_copies(Core& core, const Publish& publish, const Stored& first,
                    std::span<const Copy> copies) {
    const auto group = group_of(publish.properties);
    for (const auto& copy : copies) {
        auto message = behind(first, copy.place);
        message.body.slot += is_envelope(publish, copy);
        Arrival arrival{1, message, 0, group};
        if (core.format >= amazon_format) arrival.copy = copy.number;
        const auto size = size_of_copy(publish, copy);
        if (core.format >= tenant_format) arrival.sizes = {&size, 1};
        arrival.admission = admission_of(
            core, publish.bodies[copy.place].size(), size,
            is_from_amazon(publish) ? Admission::Publisher::sns : Admission::Publisher::cmq);
        // The queue's limit on the size of a message does not count the envelope.
        deliver(core, *copy.to, publish, arrival, publish.bodies[copy.place].size());
    }
}

/// Gives the `messages` of a valid, new publish to the subscriptions of the topic `queue`.
Outcome route_publish(Core& core, const Context& context, Queue& queue, const Publish& publish,
                      std::span<const std::string_view> messages) {
    auto& topic = *core.topics.find(queue.id());
    if (core.hold) note_unheard(core, queue, topic, publish, messages);
    const auto planned = topic.subscriptions.empty()
                             ? refuse(Reason::nobody_subscribes)
                             : plan_copies(topic, publish, messages, core.format);
    if (!planned && planned.error().reason != Reason::out_of_range && core.format >= format_20)
        track_publish(core, queue, topic, publish, messages.size(), {}, {});
    if (!planned && planned.error().reason == Reason::nothing_matches)
        note_rejections(core, queue, topic, publish.properties, messages, {});
    if (!planned) return count_unrouted(queue, messages.size(), planned.error());
    const auto unwatched = without_watchers(core, queue, topic, *planned);
    const auto& taken = unwatched ? *unwatched : *planned;
    if (auto refusal = taken.empty() ? std::nullopt : check_room(core, queue.space, publish, taken))
        return tl::unexpected(std::move(*refusal));
    // Watchers go without their copies if a quota has no room for them.
    const auto& copies =
        unwatched && check_room(core, queue.space, publish, *planned) ? taken : *planned;
    const Subscription* last = nullptr;
    for (const auto& [to, place, copy] : copies) {  // first, as new dead letters need lower ids
        if (std::exchange(last, to) == to || to->protocol != Protocol::queue) continue;
        if (auto* target = core.find(context.space, to->address))
            core.fire_due(*target, context.now);
    }
    const auto first = number(core, context, publish.bodies);
    track_publish(core, queue, topic, publish, messages.size(), first.id, taken);
    note_rejections(core, queue, topic, publish.properties, messages, taken);
    deliver_copies(core, publish, first, copies);
    count_routed(queue, messages.size(), taken);
    if (taken.empty()) return refuse(Reason::nothing_matches);
    if (core.format >= shard_format) core.topics.count_published(topic, messages.size());
    const Sent sent{first.id, static_cast<std::uint32_t>(messages.size()), false, taken.size()};
    remember(core, queue, context, publish, sent);
    return sent;
}

}  // namespace

Outcome on(Core& core, const Context& context, const Publish& publish) {
    const Context of_topics{space_of(context.space, Kind::topic), context.now, context.index,
                            context.slot};
    const auto reached = core.reach(of_topics, publish.topic);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    auto* topic = core.topics.find(queue.id());
    if (!topic) return refuse(Reason::topic_missing, "topicName");
    std::span<const std::string_view> messages = publish.bodies;
    if (publish.has_envelope && messages.size() != 2) return refuse(Reason::batch_size, "msgBody");
    if (publish.has_envelope) messages = messages.first(1);
    if (auto refusal = check(core, queue, publish, messages))
        return tl::unexpected(std::move(*refusal));
    if (auto refusal = check(publish.properties, topic->routes.type()))
        return tl::unexpected(std::move(*refusal));
    const bool is_in_turn = has_predecessors(queue, publish, context.now);
    if (auto answer = sent_before(core, queue, publish, context.now)) {
        if (*answer && is_in_turn) advance_chain(core, queue, publish, context.now);
        // SNS gives a duplicate a MessageId of its own.
        if (publish.has_envelope && core.format >= format_20)
            core.track(queue, {}, Happening::published, "a duplicate", details_of(publish));
        return count_duplicate(queue, publish, *std::move(answer));
    }
    if (!is_in_turn) return refuse(Reason::out_of_range, std::string(follows_field));
    auto outcome = route_publish(core, context, queue, publish, messages);
    if (outcome || outcome.error().reason == Reason::nothing_matches) {
        advance_chain(core, queue, publish, context.now);
        if (outcome || !publish.link_id.empty()) core.reschedule(queue);
    }
    return outcome;
}

}  // namespace cmq::broker
