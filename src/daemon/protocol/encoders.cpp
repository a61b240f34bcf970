// Encodes replies as JSON: messages directly, and the others from their lists of fields.

#include <array>

#include "api/attributes.h"
#include "api/webhook.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/codec.h"
#include "protocol/action_table.h"
#include "protocol/attributes.h"
#include "protocol/field_writer.h"
#include "wire/signature.h"

namespace cmq::protocol {
namespace {

std::int64_t seconds_of(Stamp stamp) { return milliseconds_of(stamp) / 1'000; }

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
        case edited:
            return "edit";
        case rejected:
            return "reject";
        case cut:
            return "cut";
    }
    return "";
}

namespace {

void write_body(JsonWriter& json, std::string_view body, const EncodeOptions& options) {
    if (options.attaches_bodies) {
        json.attach("msgBodySize", body);
    } else if (is_utf8(body)) {
        json.text("msgBody", body);
    } else {
        json.text("msgBody", to_utf8_lossy(body)).text("msgBodyBase64", base64_encode(body));
    }
}

/// Writes the properties of a message that are not empty.
void write_properties(JsonWriter& json, const broker::Body& body) {
    if (body.properties.empty()) return;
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
    if (origin->first_received != Stamp{})
        json.number("originalFirstDequeueTime", seconds_of(origin->first_received));
    if (origin->earlier_receives > 0) json.number("earlierDequeueCount", origin->earlier_receives);
    if (!origin->reason.empty()) json.text("deadLetterReason", origin->reason);
    if (!origin->errors.empty()) json.text("deadLetterStderr", to_utf8_lossy(origin->errors));
}

void write_delivery(JsonWriter& json, const broker::Delivery& delivery, const broker::Body& body,
                    const EncodeOptions& options) {
    write_body(json, body.text, options);
    json.digits("msgId", delivery.id.value)
        .digits("receiptHandle", delivery.handle.value)
        .number("enqueueTime", seconds_of(delivery.enqueued))
        .number("nextVisibleTime", seconds_of(delivery.next_visible))
        .number("firstDequeueTime", seconds_of(delivery.first_received))
        .number("dequeueCount", delivery.receives);
    write_properties(json, body);
    write_origin(json, delivery.origin);
    if (delivery.copy != 0) json.count("msgCopy", delivery.copy);
    if (delivery.sequence && options.attaches_bodies) json.count("sequence", *delivery.sequence);
    if (delivery.salt != 0) json.count("msgSalt", delivery.salt);
    if (const auto& wanted = delivery.report)
        json.count("maxOutputSize", wanted->output_bytes_max)
            .count("maxAttempts", wanted->attempts_max);
    if (delivery.report && delivery.report->job > 0) json.count("jobNumber", delivery.report->job);
    if (delivery.report && delivery.report->is_redriven) json.truth("redriven", true);
    if (delivery.attempt.is_redelivery) json.truth("redelivered", true);
    if (delivery.attempt.is_last) json.truth("lastAttempt", true);
    if (delivery.attempt.follows_timeout) json.truth("followsTimeout", true);
    if (const auto count = delivery.attempt.rewound_receives; count > 0)
        json.count("rewoundDequeueCount", count);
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

void write_peeked(JsonWriter& json, const broker::Peeked::Item& item, const broker::Body& body,
                  const EncodeOptions& options) {
    json.begin_object();
    if (!options.omits_bodies) write_body(json, body.text, options);
    json.digits("msgId", item.id.value)
        .count("sequence", item.sequence.value)
        .text("phase", body.is_damaged() ? "damaged" : name_of(item.phase))
        .number("enqueueTime", seconds_of(item.enqueued))
        .number("dequeueCount", item.receives);
    json.text("bodyChecksum", std::to_string(xxh3(body.text)));
    write_until(json, item);
    write_properties(json, body);
    write_origin(json, item.origin);
    if (item.copy != 0) json.count("msgCopy", item.copy);
    JsonFields(json).write(item);
    json.end_object();
}

void write_result(JsonWriter& json, const broker::Peeked::Item& item, const broker::Body& output,
                  const broker::Body* input) {
    auto result = *item.result;
    if (input && !input->is_damaged())  // It may have been edited.
        result.body_start = input->text.substr(0, broker::body_start_bytes);
    if (result.run && output.is_damaged()) {
        result.outcome = broker::JobOutcome::gone;
        result.reason = "its output is damaged";
    }
    json.begin_object()
        .count("job", item.sequence.value + 1)
        .digits("msgId", item.id.value)
        .text("bodyStart", to_utf8_lossy(result.body_start))
        .text("outcome", broker::job_outcome_names.at(static_cast<std::size_t>(result.outcome)))
        .count("attempts", result.attempts)
        .text("reason", result.reason);
    if (const auto& run = result.run)
        json.number("exitStatus", run->status)
            .number("durationMilliseconds", run->duration)
            .text("outputBase64", base64_encode(result.lacks_output ? "" : output.text))
            .truth("outputCut", run->is_cut)
            .text("stderr", to_utf8_lossy(result.lacks_output ? "" : output.properties));
    if (result.run && result.run->is_open) json.truth("outputOpen", true);
    if (item.in_flight_for) json.number("inFlightSeconds", item.in_flight_for->count());
    if (result.line > 0) json.count("line", result.line);
    if (input && !input->is_damaged()) json.text("inputBase64", base64_encode(input->text));
    json.end_object();
}

void write_listed(JsonFields json, const broker::Answer& answer) {
    const auto write = [&json](const auto& kind) {
        constexpr bool has_list = requires { fields(json, kind); };
        if constexpr (has_list) json.write(kind);
        return has_list;
    };
    const bool is_written = std::visit(write, answer.outcome->alternatives());
    CMQ_CHECK(is_written);
}

template <class T>
const T& reply(const broker::Answer& answer) {
    return std::get<T>(*answer.outcome);
}

}  // namespace

void JsonFields::field(const char* name, const std::string& text, unsigned shown) {
    if ((shown & Shown::if_set) && text.empty()) return;
    json_.text(name, shown & Shown::any_bytes ? to_utf8_lossy(text) : text);
}

void JsonFields::field(const char* name, bool truth, unsigned shown) {
    if (truth || !(shown & Shown::if_set)) json_.truth(name, truth);
}

void JsonFields::field(const char* name, std::int64_t number, unsigned shown) {
    if ((shown & Shown::if_set) && number == 0) return;
    (shown & Shown::digits) ? json_.text(name, std::to_string(number)) : json_.number(name, number);
}

void JsonFields::field(const char* name, std::uint64_t number, unsigned shown) {
    if ((shown & Shown::if_set) && number == 0) return;
    (shown & Shown::digits) ? json_.text(name, std::to_string(number)) : json_.count(name, number);
}

void JsonFields::field(const char* name, Stamp time, unsigned shown) {
    if ((shown & Shown::if_set) && time == Stamp{}) return;
    json_.number(name, shown & Shown::seconds ? seconds_of(time) : milliseconds_of(time));
}

/// An id begins like the name of its field: "queue-", "topic-" or "subsc-".
void JsonFields::field(const char* name, broker::QueueId id, unsigned) {
    json_.text(name, std::string(name).substr(0, 5) + id_text("-", id));
}

void JsonFields::element(const std::string& text, unsigned shown) {
    json_.element(shown & Shown::any_bytes ? to_utf8_lossy(text) : text);
}

void JsonFields::write(const broker::TrackLine& line) {
    const auto& [what, space, queue, id, at, caller, detail, runs] = line.event;
    const auto blank = std::min(caller.find(' '), caller.size());
    write(broker::TraceEntry{at, std::string(name_of(what)), queue,
                             id.value == 0 ? "" : std::to_string(id.value), caller.substr(0, blank),
                             caller.substr(std::min(blank + 1, caller.size())), detail});
}

void JsonFields::computed(const broker::Attributes& given) {
    for (const auto& row : broker::queue_numbers) json_.number(row.name, given.*row.value);
    write_texts_and_booleans(json_, broker::queue_table, given);
    if (given.dead_letters.empty()) return;
    json_.begin_object("deadLetterPolicy")
        .text("deadLetterQueueName", given.dead_letters)
        .number("policy", given.max_receives > 0 ? 0 : 1)
        .number("maxReceiveCount", given.max_receives)
        .number("maxTimeToLive", given.max_age)
        .end_object();
}

void JsonFields::computed(const broker::TopicView& topic) {
    for (const auto& row : broker::topic_numbers)
        if (broker::is_tagged(row)) json_.number(row.name, topic.queue.attributes.*row.value);
    write_texts_and_booleans(json_, broker::topic_table, topic.queue.attributes);
}

void JsonFields::computed(broker::SubscriptionAttributes in_force, const broker::QueueView& queue) {
    in_force.retention = queue.attributes.retention;
    for (const auto& row : broker::subscription_numbers)
        json_.number(row.name, in_force.*row.value);
    write_texts_and_booleans(json_, broker::subscription_table, in_force);
}

/// The digests let a client that has the values tell whether they are the present ones.
void JsonFields::computed(const broker::SubscriptionView& view,
                          const broker::SubscriptionAttributes& attributes) {
    const auto subscription_id = id_text("subsc-", view.queue.id);
    const auto digest = [&](const char* name, const std::string& secret) {
        if (secret.empty()) return;
        json_.text(name, secret == broker::redacted
                             ? secret
                             : auth::sign(subscription_id, auth::Digest::sha256, secret));
    };
    digest("headersDigest", attributes.headers);
    digest("basicAuthDigest", attributes.basic_auth);
    auto headers = broker::parse_webhook_headers(attributes.headers);
    if (attributes.headers == broker::redacted)
        headers = std::vector{broker::WebhookHeader{broker::redacted, {}}};
    if (!headers || headers->empty()) return;
    json_.begin_list("headerNames");
    for (const auto& header : *headers) json_.element(header.name);
    json_.end_list();
}

void JsonFields::computed(const broker::SubscriptionView& view) {
    // The key for another cluster is not shown again.
    if (view.protocol != broker::Protocol::stream && !view.secret.empty())
        view.secret == broker::redacted ? json_.truth("secretHidden", true)
                                        : json_.text("secret", view.secret);
    auto digests = view.former_secrets;
    for (auto& one : digests)
        one = auth::sign(id_text("subsc-", view.queue.id), auth::Digest::sha256, one);
    field("oldSecretDigests", digests, Shown::if_set);
}

namespace encoders {

void nothing(JsonWriter&, const broker::Answer&, const EncodeOptions&) {}

void listed(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_listed(JsonFields(json), answer);
}

void tenants(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options) {
    listed(json, answer, options);
}

void queue_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("queueId", id_text("queue-", reply<broker::QueueCreated>(answer).id));
}

void topic_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("topicId", id_text("topic-", reply<broker::QueueCreated>(answer).id));
}

void topic_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_listed(JsonFields(json, broker::Shown::topics), answer);
}

void subscription_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("subscriptionId", id_text("subsc-", reply<broker::QueueCreated>(answer).id));
}

void message_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& sent = reply<broker::Sent>(answer);
    json.digits("msgId", sent.first.value);
    if (sent.duplicate) json.truth("deduplicated", true);
}

void message_ids(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& sent = reply<broker::Sent>(answer);
    json.begin_list("msgList");
    for (std::uint64_t at = 0; at < sent.count; ++at)
        json.begin_object().digits("msgId", sent.first.value + at).end_object();
    json.end_list();
    if (sent.duplicate) json.truth("deduplicated", true);
}

void message(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options) {
    write_delivery(json, reply<broker::Received>(answer).deliveries[0], answer.bodies[0], options);
}

void messages(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options) {
    const auto& deliveries = reply<broker::Received>(answer).deliveries;
    json.begin_list("msgInfoList");
    for (std::size_t at = 0; at < deliveries.size(); ++at) {
        json.begin_object();
        write_delivery(json, deliveries[at], answer.bodies[at], options);
        json.end_object();
    }
    json.end_list();
}

void next_visible_time(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto* changed = std::get_if<broker::VisibilityChanged>(&*answer.outcome);
    if (!changed) return;
    json.number("nextVisibleTime", seconds_of(changed->next_visible));
    JsonFields(json).write(changed->lease);
}

void deleted_count(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.count("deletedMsgNum", reply<broker::Moved>(answer).count);
}

void released_count(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.count("releasedMsgNum", reply<broker::Moved>(answer).count);
}

void peeked(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options) {
    const auto& reply_ = reply<broker::Peeked>(answer);
    json.begin_list("msgInfoList");
    for (std::size_t at = 0; at < reply_.items.size(); ++at)
        write_peeked(json, reply_.items[at], answer.bodies[at], options);
    json.end_list();
    JsonFields(json).write(reply_);
}

void running_job(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& page = reply<broker::Peeked>(answer);
    if (page.items.empty()) return;
    json.digits("msgId", page.items[0].id.value);
    json.number("visibleTime", seconds_of(page.items[0].until));
    JsonFields listed(json);
    peeked_fields(listed, page.items[0]);
    if (!page.hides_bodies && !answer.bodies[0].is_damaged())
        json.text("inputBase64", base64_encode(answer.bodies[0].text));
}

void results(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& page = reply<broker::Peeked>(answer);
    JsonFields(json).write(page.ticket.value_or(broker::TicketCounts{}));
    json.count("throughJob", page.next.value_or(0)).begin_list("resultList");
    const broker::Body* input = nullptr;
    for (std::size_t at = 0; at < page.items.size(); ++at) {
        const auto& item = page.items[at];
        if (item.result) write_result(json, item, answer.bodies[at], input);
        input = item.result ? nullptr : &answer.bodies[at];
    }
    json.end_list();
    if (page.lost_jobs.empty()) return;
    json.begin_list("lostList");
    for (const auto job : page.lost_jobs) json.begin_object().count("job", job).end_object();
    json.end_list();
}

void route(JsonWriter& json, const broker::Answer&, const EncodeOptions& options) {
    json.begin_list("addr");
    for (const auto& address : options.tcp_addresses) json.element(address);
    json.end_list();
}

}  // namespace encoders
}  // namespace cmq::protocol
