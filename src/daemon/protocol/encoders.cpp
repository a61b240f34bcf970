// Encodes replies as JSON, one function for each kind of answer.

#include <array>

#include "api/attributes.h"
#include "api/webhook.h"
#include "base/text.h"
#include "broker/codec.h"
#include "protocol/action_table.h"
#include "protocol/attributes.h"
#include "wire/signature.h"

namespace cmq::protocol {
namespace {

std::int64_t seconds_of(Stamp stamp) { return milliseconds_of(stamp) / 1'000; }

void write_drops(JsonWriter& json, const broker::DropCounts& drops) {
    json.begin_list("dropList");
    for (const auto& [reason, count] : drops)
        json.begin_object().text("reason", reason).count("msgNum", count).end_object();
    json.end_list();
}

}  // namespace

/// `kind` and 8 lower-case letters or digits: a bijection of the id modulo 36^8, so that neighbours
/// do not look alike. It is a bijection because `factor` is not divisible by 2 or 3, as 36^8 is.
std::string id_text(const char* kind, broker::QueueId id) {
    constexpr std::uint64_t space = 2'821'109'907'456;  // 36^8
    constexpr std::uint64_t factor = 1'469'598'103'933;
    constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuvwxyz";
    __extension__ using Wide = unsigned __int128;
    auto value = static_cast<std::uint64_t>(static_cast<Wide>(id.value % space) * factor % space);
    static_assert(factor % 2 != 0 && factor % 3 != 0);
    std::array<char, 8> text;
    for (auto& digit : text) {
        digit = digits[value % 36];
        value /= 36;
    }
    return kind + std::string(text.data(), text.size());
}

std::string_view name_of(broker::Happening what) {
    using enum broker::Happening;
    switch (what) {
        case published:
            return "publish";
        case sent:
            return "send";
        case received:
            return "receive";
        case extended:
            return "extend";
        case released:
            return "release";
        case unheard:
            return "unreceive";
        case lapsed:
            return "visibility-timeout";
        case deleted:
            return "delete";
        case postponed:
            return "reschedule";
        case cancelled:
            return "cancel";
        case dead:
            return "dead-letter";
        case moved:
            return "move";
        case taken:
            return "push-ok";
        case not_taken:
            return "push-fail";
        case given_up:
            return "push-over";
        case rewound:
            return "rewind";
        case purged:
            return "clear";
        case redriven:
            return "redrive";
        case dropped:
            return "drop";
        case waits:
            return "wait";
        case arrived:
            return "arrive";
    }
    return "";
}

namespace {

void write_body(JsonWriter& json, std::string_view body) {
    if (is_utf8(body)) {
        json.text("msgBody", body);
    } else {
        json.text("msgBody", to_utf8_lossy(body)).text("msgBodyBase64", base64_encode(body));
    }
}

/// Writes the properties of a message that are not empty.
void write_properties(JsonWriter& json, const broker::Body& body) {
    const auto properties =
        broker::decode_properties(body.properties).value_or(broker::Properties{});
    const auto& [key, tags, group, attributes, priority] = properties;
    if (!key.empty()) json.text("routingKey", to_utf8_lossy(key));  // older releases took any bytes
    if (!group.empty()) json.text("msgGroup", group);
    if (priority != 0) json.number("msgPriority", priority);
    if (!tags.empty()) {
        json.begin_list("msgTag");
        for (const auto tag : tags) json.element(tag);
        json.end_list();
    }
    if (attributes.empty()) return;
    json.begin_object("msgAttributes");
    for (const auto& [name, value] : attributes) json.text(name, value);
    json.end_object();
}

void write_origin(JsonWriter& json, const std::shared_ptr<const broker::Origin>& origin) {
    if (!origin) return;
    json.text("originalQueueName", origin->queue)
        .number("originalEnqueueTime", seconds_of(origin->born))
        .number("originalDequeueCount", origin->receives);
    if (!origin->reason.empty()) json.text("deadLetterReason", origin->reason);
    if (!origin->errors.empty()) json.text("deadLetterStderr", to_utf8_lossy(origin->errors));
}

void write_delivery(JsonWriter& json, const broker::Delivery& delivery, const broker::Body& body) {
    write_body(json, body.text);
    json.text("msgId", std::to_string(delivery.id.value))
        .text("receiptHandle", std::to_string(delivery.handle.value))
        .number("enqueueTime", seconds_of(delivery.enqueued))
        .number("nextVisibleTime", seconds_of(delivery.next_visible))
        .number("firstDequeueTime", seconds_of(delivery.first_received))
        .number("dequeueCount", delivery.receives);
    write_properties(json, body);
    write_origin(json, delivery.origin);
    if (delivery.copy != 0) json.count("msgCopy", delivery.copy);
    if (delivery.salt != 0) json.count("msgSalt", delivery.salt);
    if (const auto& wanted = delivery.report)
        json.count("maxOutputSize", wanted->output_bytes_max)
            .count("maxAttempts", wanted->attempts_max);
}

/// Names the end of the present phase by what happens then.
void write_until(JsonWriter& json, const broker::Peeked::Item& item) {
    switch (item.phase) {
        case broker::Phase::ready:
            return;
        case broker::Phase::in_flight:
        case broker::Phase::delayed:
            json.number("visibleTime", seconds_of(item.until));
            return;
        case broker::Phase::deleted:
            json.number("rewindableUntil", seconds_of(item.until));
            return;
    }
}

JsonWriter& write_consumer(JsonWriter& json, const broker::ConsumerView& view) {
    return json.text("consumerName", to_utf8_lossy(view.label.name))
        .text("address", to_utf8_lossy(view.address))
        .text("keyId", to_utf8_lossy(view.key))
        .text("program", to_utf8_lossy(view.label.program));
}

void write_peeked(JsonWriter& json, const broker::Peeked::Item& item, const broker::Body& body,
                  const EncodeOptions& options) {
    json.begin_object();
    if (!options.omits_bodies) write_body(json, body.text);
    json.text("msgId", std::to_string(item.id.value))
        .count("sequence", item.sequence.value)
        .text("phase", body.is_damaged() ? "damaged" : name_of(item.phase))
        .number("enqueueTime", seconds_of(item.enqueued))
        .number("dequeueCount", item.receives);
    write_until(json, item);
    write_properties(json, body);
    write_origin(json, item.origin);
    if (item.copy != 0) json.count("msgCopy", item.copy);
    if (item.is_blocked) json.truth("blocked", true);
    if (item.holder) write_consumer(json.begin_object("holder"), *item.holder).end_object();
    json.end_object();
}

void write_result(JsonWriter& json, const broker::Peeked::Item& item, const broker::Body& output) {
    auto result = *item.result;
    if (result.run && output.is_damaged()) {
        result.outcome = broker::JobOutcome::gone;
        result.reason = "its output is damaged";
    }
    json.begin_object()
        .count("job", item.sequence.value + 1)
        .text("msgId", std::to_string(item.id.value))
        .text("bodyStart", to_utf8_lossy(result.body_start))
        .text("outcome", broker::job_outcome_names.at(static_cast<std::size_t>(result.outcome)))
        .count("attempts", result.attempts)
        .text("reason", result.reason);
    if (const auto& run = result.run)
        json.number("exitStatus", run->status)
            .number("durationMilliseconds", run->duration)
            .text("outputBase64", base64_encode(output.text))
            .truth("outputCut", run->is_cut)
            .text("stderr", to_utf8_lossy(output.properties));
    json.end_object();
}

void write_settings(JsonWriter& json, broker::QueueId id, const broker::Attributes& given) {
    json.text("queueId", id_text("queue-", id));
    for (const auto& row : broker::queue_numbers) json.number(row.name, given.*row.value);
    write_texts_and_booleans(json, broker::queue_table, given);
    if (given.dead_letters.empty()) return;
    json.begin_object("deadLetterPolicy")
        .text("deadLetterQueueName", given.dead_letters)
        .number("policy", given.max_receives > 0 ? 0 : 1)
        .number("maxReceiveCount", given.max_receives)
        .number("maxTimeToLive", given.max_age)
        .end_object();
}

void write_queues(JsonWriter& json,
                  const std::vector<std::pair<broker::QueueId, std::string>>& queues) {
    for (const auto& [id, name] : queues)
        json.begin_object()
            .text("queueId", id_text("queue-", id))
            .text("queueName", name)
            .end_object();
}

/// Leaves out what is not set.
void write_route(JsonWriter& json, const broker::SubscriptionRoute& route) {
    for (const auto& [name, texts] :
         {std::pair{"filterTag", &route.tags}, std::pair{"bindingKey", &route.bindings}}) {
        if (texts->empty()) continue;
        json.begin_list(name);
        for (const auto& text : *texts) json.element(text);
        json.end_list();
    }
    if (route.has_policy) json.truth("hasFilterPolicy", true);
    if (!route.dead_letters.empty()) json.text("deadLetterQueueName", route.dead_letters);
}

template <class T>
const T& reply(const broker::Answer& answer) {
    return std::get<T>(*answer.outcome);
}

}  // namespace

namespace encoders {

void nothing(JsonWriter&, const broker::Answer&, const EncodeOptions&) {}

void queue_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("queueId", id_text("queue-", reply<broker::QueueCreated>(answer).id));
}

void attributes(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& view = reply<broker::QueueView>(answer);
    json.text("queueName", view.name);
    write_settings(json, view.id, view.attributes);
    json.number("createTime", seconds_of(view.created))
        .number("lastModifyTime", seconds_of(view.modified))
        .count("activeMsgNum", view.ready)
        .count("inactiveMsgNum", view.in_flight)
        .count("delayMsgNum", view.delayed)
        .count("rewindMsgNum", view.rewindable)
        .count("rewindmsgNum", view.rewindable)
        .number("minMsgTime", seconds_of(view.oldest))
        .number("createUin", 0)
        .number("Bps", 52'428'800)
        .number("qps", 5'000)
        .begin_list("tags")
        .end_list()
        .number("transaction", view.transactions ? 1 : 0);
    if (view.retrying) json.count("retryMsgNum", *view.retrying);
    if (view.sent) json.count("sentMsgNum", *view.sent);
    if (view.drops) write_drops(json, *view.drops);
    if (const auto& policy = view.transactions)
        json.count("undecidedMsgNum", view.undecided)
            .begin_object("transactionPolicy")
            .number("firstQueryInterval", policy->query_interval)
            .number("maxQueryCount", policy->max_queries)
            .end_object();
    write_unlisted_shards(json, view.unlisted_shards);
    if (view.sources.empty()) return;
    json.begin_list("deadLetterSource");
    write_queues(json, view.sources);
    json.end_list();
}

void settings(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& set = reply<broker::AttributesSet>(answer);
    write_settings(json, set.id, set.attributes);
}

void queue_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    if (const auto* counted = std::get_if<broker::QueuesCounted>(&*answer.outcome)) {
        json.count("totalCount", counted->total).begin_list("queueList");
        for (const auto& queue : counted->queues) {
            json.begin_object()
                .text("queueId", id_text("queue-", queue.id))
                .text("queueName", queue.name)
                .count("activeMsgNum", queue.ready)
                .count("inactiveMsgNum", queue.in_flight)
                .count("delayMsgNum", queue.delayed)
                .number("minMsgTime", seconds_of(queue.oldest))
                .count("sentMsgNum", queue.sent)
                .count("waitingReceives", queue.parked)
                .truth("takesDeadLetters", queue.takes_dead_letters)
                .number("createTimeMs", milliseconds_of(queue.created))
                .number("lastModifyTimeMs", milliseconds_of(queue.modified));
            if (!queue.dead_letters.empty()) json.text("deadLetterQueueName", queue.dead_letters);
            if (queue.is_paused) json.truth("paused", true);
            if (queue.bytes) json.count("storedBytes", *queue.bytes);
            if (!queue.drops.empty()) write_drops(json, queue.drops);
            json.end_object();
        }
        json.end_list();
        return;
    }
    const auto& list = reply<broker::QueueList>(answer);
    json.count("totalCount", list.total).begin_list("queueList");
    write_queues(json, list.queues);
    json.end_list();
}

void topic_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("topicId", id_text("topic-", reply<broker::QueueCreated>(answer).id));
}

void topic_attributes(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& [queue, filter, subscriptions] = reply<broker::TopicView>(answer);
    json.text("topicName", queue.name)
        .text("topicId", id_text("topic-", queue.id))
        .count("msgCount", queue.ready)
        .number("maxMsgSize", queue.attributes.max_message_bytes)
        .number("msgRetentionSeconds", queue.attributes.retention)
        .number("createTime", seconds_of(queue.created))
        .number("lastModifyTime", seconds_of(queue.modified))
        .number("filterType", static_cast<std::int64_t>(filter))
        .count("subscriptionCount", subscriptions)
        .number("createUin", 0)
        .number("qps", 5'000)
        .number("LoggingEnabled", 0)
        .begin_list("tags")
        .end_list();
    if (queue.sent) json.count("sentMsgNum", *queue.sent);
    for (const auto& row : broker::topic_numbers)
        if (broker::is_tagged(row)) json.number(row.name, queue.attributes.*row.value);
    write_texts_and_booleans(json, broker::topic_table, queue.attributes);
}

void topic_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    if (const auto* counted = std::get_if<broker::QueuesCounted>(&*answer.outcome)) {
        json.count("totalCount", counted->total).begin_list("topicList");
        for (const auto& topic : counted->queues)
            json.begin_object()
                .text("topicId", id_text("topic-", topic.id))
                .text("topicName", topic.name)
                .count("sentMsgNum", topic.sent)
                .count("subscriptionCount", topic.subscriptions)
                .end_object();
        json.end_list();
        return;
    }
    const auto& list = reply<broker::QueueList>(answer);
    json.count("totalCount", list.total).begin_list("topicList");
    for (const auto& [id, name] : list.queues)
        json.begin_object()
            .text("topicId", id_text("topic-", id))
            .text("topicName", name)
            .end_object();
    json.end_list();
}

void subscription_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("subscriptionId", id_text("subsc-", reply<broker::QueueCreated>(answer).id));
}

/// The digests let a client that has the values tell whether they are the present ones.
void write_webhook_secrets(JsonWriter& json, std::string_view subscription_id,
                           const broker::SubscriptionAttributes& attributes) {
    const auto digest = [&](const char* name, const std::string& secret) {
        if (secret.empty()) return;
        json.text(name, secret == broker::redacted
                            ? secret
                            : auth::sign(subscription_id, auth::Digest::sha256, secret));
    };
    digest("headersDigest", attributes.headers);
    digest("basicAuthDigest", attributes.basic_auth);
    auto headers = broker::parse_webhook_headers(attributes.headers);
    if (attributes.headers == broker::redacted)
        headers = std::vector{broker::WebhookHeader{broker::redacted, {}}};
    if (!headers || headers->empty()) return;
    json.begin_list("headerNames");
    for (const auto& header : *headers) json.element(header.name);
    json.end_list();
}

void subscription_attributes(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& view = reply<broker::SubscriptionView>(answer);
    const auto& waiting = view.queue;
    const auto list = [&json](const char* name, const std::vector<std::string>& texts) {
        json.begin_list(name);
        for (const auto& text : texts) json.element(text);
        json.end_list();
    };
    json.text("subscriptionName", view.name)
        .text("subscriptionId", id_text("subsc-", waiting.id))
        .text("topicOwner", "0")
        .text("protocol", name_of(view.protocol))
        .text("protocal", name_of(view.protocol))
        .text("endpoint", view.address)
        .text("notifyStrategy", name_of(view.retry))
        .text("notifyContentFormat", name_of(view.content))
        .count("msgCount", waiting.ready + waiting.in_flight + waiting.delayed)
        .number("createTime", seconds_of(waiting.created))
        .number("lastModifyTime", seconds_of(waiting.modified));
    list("filterTag", view.tags);
    list("filterTags", view.tags);
    list("bindingKey", view.bindings);
    list("bindindKey", view.bindings);  // the PHP SDK reads this spelling
    auto in_force = view.attributes;
    in_force.retention = waiting.attributes.retention;
    for (const auto& row : broker::subscription_numbers) json.number(row.name, in_force.*row.value);
    write_texts_and_booleans(json, broker::subscription_table, view.attributes);
    json.number("lifetimeSeconds", view.lifetime).count("droppedMsgNum", view.dropped);
    json.count("deliveredMsgNum", view.delivered).count("deadLetterMsgNum", view.dead_lettered);
    if (waiting.drops) write_drops(json, *waiting.drops);
    write_webhook_secrets(json, id_text("subsc-", waiting.id), view.attributes);
    if (!view.policy.empty()) json.text("filterPolicy", view.policy);
    if (view.policy_of_body) json.truth("filterBody", true);
    // The key for another cluster is not shown again.
    if (view.protocol != broker::Protocol::stream && !view.secret.empty())
        view.secret == broker::redacted ? json.truth("secretHidden", true)
                                        : json.text("secret", view.secret);
    auto digests = view.former_secrets;
    for (auto& one : digests)
        one = auth::sign(id_text("subsc-", waiting.id), auth::Digest::sha256, one);
    if (!digests.empty()) list("oldSecretDigests", digests);
    if (!view.old_secret.value.empty())
        json.number("oldSecretExpireTime", seconds_of(view.old_secret.expires));
    if (!view.failure.empty())
        json.text("failure", view.failure).number("failingSince", seconds_of(view.failed_at));
    if (view.failed > 0)
        json.count("failedAttempts", view.failed)
            .number("nextAttemptTime", seconds_of(view.next_attempt));
}

void tested(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& test = reply<broker::Tested>(answer);
    json.text("request", test.request)
        .text("body", to_utf8_lossy(test.body))
        .number("status", test.status)
        .text("answer", to_utf8_lossy(test.answer))
        .text("failure", test.failure)
        .number("milliseconds", test.took.count());
}

void subscription_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& list = reply<broker::SubscriptionList>(answer);
    json.count("totalCount", list.total).begin_list("subscriptionList");
    for (const auto& each : list.subscriptions) {
        json.begin_object()
            .text("subscriptionId", id_text("subsc-", each.id))
            .text("subscriptionName", each.name)
            .text("protocol", name_of(each.protocol))
            .text("endpoint", each.address);
        if (const auto& counts = each.counts) {
            json.count("msgCount", counts->waiting)
                .count("deliveredMsgNum", counts->delivered)
                .count("deadLetterMsgNum", counts->dead_lettered)
                .count("droppedMsgNum", counts->dropped);
            if (!counts->failure.empty()) json.text("failure", counts->failure);
            if (counts->is_paused) json.truth("paused", true);
            if (!counts->drops.empty()) write_drops(json, counts->drops);
        }
        if (each.route) write_route(json, *each.route);
        json.end_object();
    }
    json.end_list();
}

void message_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("msgId", std::to_string(reply<broker::Sent>(answer).first.value));
}

void message_ids(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& sent = reply<broker::Sent>(answer);
    json.begin_list("msgList");
    for (std::uint64_t at = 0; at < sent.count; ++at)
        json.begin_object().text("msgId", std::to_string(sent.first.value + at)).end_object();
    json.end_list();
}

void message(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_delivery(json, reply<broker::Received>(answer).deliveries[0], answer.bodies[0]);
}

void messages(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& deliveries = reply<broker::Received>(answer).deliveries;
    json.begin_list("msgInfoList");
    for (std::size_t at = 0; at < deliveries.size(); ++at) {
        json.begin_object();
        write_delivery(json, deliveries[at], answer.bodies[at]);
        json.end_object();
    }
    json.end_list();
}

void next_visible_time(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto* changed = std::get_if<broker::VisibilityChanged>(&*answer.outcome);
    if (changed) json.number("nextVisibleTime", seconds_of(changed->next_visible));
}

void moved(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& moved = reply<broker::Moved>(answer);
    json.count("movedMsgNum", moved.count).count("skippedMsgNum", moved.left_alone);
    if (moved.pending > 0) json.count("pendingMsgNum", moved.pending);
    if (moved.next) json.count("nextSequence", *moved.next);
    if (!moved.full.empty()) json.text("fullQueueName", moved.full);
}

void deleted_count(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.count("deletedMsgNum", reply<broker::Moved>(answer).count);
}

void released_count(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.count("releasedMsgNum", reply<broker::Moved>(answer).count);
}

void schedules(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.begin_list("scheduleList");
    for (const auto& each : reply<broker::ScheduleList>(answer).schedules)
        json.begin_object()
            .text("scheduleName", each.name)
            .text("queueName", each.queue)
            .text("msgBody", each.body)
            .number("intervalSeconds", each.every)
            .text("cronExpression", each.cron)
            .text("timeZone", each.time_zone)
            .number("nextTime", seconds_of(each.next))
            .number("lastTime", seconds_of(each.last))
            .count("sentMsgNum", each.runs)
            .count("missedMsgNum", each.missed)
            .text("failure", each.failure)
            .end_object();
    json.end_list();
}

void track(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.begin_list("traceList");
    for (const auto& line : reply<broker::TrackFound>(answer).lines) {
        const auto& event = line.event;
        const auto blank = std::min(event.caller.find(' '), event.caller.size());
        const std::string_view caller = event.caller;
        json.begin_object()
            .number("time", milliseconds_of(event.at))
            .text("event", name_of(event.what))
            .text("queueName", event.queue)
            .text("msgId", event.id.value == 0 ? "" : std::to_string(event.id.value))
            .text("clientIp", caller.substr(0, blank))
            .text("secretId", caller.substr(std::min(blank + 1, caller.size())))
            .text("detail", to_utf8_lossy(event.detail))
            .end_object();
    }
    json.end_list();
}

void peeked(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options) {
    const auto& reply_ = reply<broker::Peeked>(answer);
    json.begin_list("msgInfoList");
    for (std::size_t at = 0; at < reply_.items.size(); ++at)
        write_peeked(json, reply_.items[at], answer.bodies[at], options);
    json.end_list();
    if (reply_.next) json.count("nextSequence", *reply_.next);
}

void results(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& page = reply<broker::Peeked>(answer);
    const auto counts = page.ticket.value_or(broker::TicketCounts{});
    json.count("jobNum", counts.jobs)
        .count("finishedJobNum", counts.finished)
        .count("succeededJobNum", counts.succeeded)
        .count("collectedJobNum", counts.collected)
        .count("throughJob", page.next.value_or(0))
        .begin_list("resultList");
    for (std::size_t at = 0; at < page.items.size(); ++at)
        write_result(json, page.items[at], answer.bodies[at]);
    json.end_list();
}

void consumer_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& list = reply<broker::ConsumerList>(answer);
    json.begin_list("consumerList");
    for (const auto& view : list.consumers)
        write_consumer(json.begin_object(), view)
            .count("heldMsgNum", view.held)
            .count("waitingNum", view.waiting)
            .number("lastSeenTimeMs", milliseconds_of(view.last_seen))
            .end_object();
    json.end_list().count("unattributedMsgNum", list.unattributed);
}

void rewind_peeked(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& peeked = reply<broker::RewindPeeked>(answer);
    json.number("startConsumeTime", milliseconds_of(peeked.to)).count("rewindMsgNum", peeked.count);
}

void route(JsonWriter& json, const broker::Answer&, const EncodeOptions& options) {
    json.begin_list("addr");
    for (const auto& address : options.tcp_addresses) json.element(address);
    json.end_list();
}

}  // namespace encoders
}  // namespace cmq::protocol
