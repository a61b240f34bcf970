// What API 3.0 shows of queues, topics and subscriptions.

#include "api/attributes.h"
#include "api/limits.h"
#include "protocol/v3.h"

namespace cmq::protocol::v3::encoders {
namespace {

template <class T>
const T& reply(const broker::Answer& answer) {
    return std::get<T>(*answer.outcome);
}

/// "cmq" counts seconds, "tdmq" milliseconds.
enum class Unit : std::int64_t { seconds = 1'000, milliseconds = 1 };
std::int64_t time_of(Stamp stamp, Unit unit) {
    return milliseconds_of(stamp) / static_cast<std::int64_t>(unit);
}

std::string capitalised(std::string_view name) {
    std::string text(name);
    text[0] = static_cast<char>(text[0] - 'a' + 'A');
    return text;
}

void write_names(JsonWriter& json,
                 const std::vector<std::pair<broker::QueueId, std::string>>& queues) {
    for (const auto& [id, name] : queues)
        json.begin_object()
            .text("QueueId", id_text("queue-", id))
            .text("QueueName", name)
            .end_object();
}

void write(JsonWriter& json, const broker::QueueView& queue, Unit unit) {
    const auto& attributes = queue.attributes;
    json.text("QueueId", id_text("queue-", queue.id))
        .text("QueueName", queue.name)
        .number("Qps", 5'000)
        .number("Bps", 52'428'800)
        .number("MaxDelaySeconds", broker::cmq_delay.most);
    for (const auto& row : broker::queue_numbers)
        if (row.since == broker::oldest_format)  // the others are ours, or below
            json.number(capitalised(row.name), attributes.*row.value);
    json.number("CreateTime", time_of(queue.created, unit))
        .number("LastModifyTime", time_of(queue.modified, unit))
        .count("ActiveMsgNum", queue.ready)
        .count("InactiveMsgNum", queue.in_flight)
        .count("DelayMsgNum", queue.delayed)
        .count("RewindMsgNum", queue.rewindable)
        .number("MinMsgTime", time_of(queue.oldest, Unit::seconds))
        .number("CreateUin", 0)
        .truth("Transaction", queue.transactions.has_value())
        .truth("Trace", attributes.trace)
        .begin_list("DeadLetterSource");
    write_names(json, queue.sources);
    json.end_list().begin_list("Tags").end_list();
    if (const auto& policy = queue.transactions)
        json.begin_object("TransactionPolicy")
            .number("FirstQueryInterval", policy->query_interval)
            .number("MaxQueryCount", policy->max_queries)
            .end_object();
    if (!attributes.dead_letters.empty())
        json.begin_object("DeadLetterPolicy")
            .text("DeadLetterQueue", attributes.dead_letters)
            .text("DeadLetterQueueName", attributes.dead_letters)
            .number("Policy", attributes.max_receives > 0 ? 0 : 1)
            .number("MaxTimeToLive", attributes.max_age)
            .number("MaxReceiveCount", attributes.max_receives)
            .end_object();
    if (unit == Unit::milliseconds)
        json.text("TenantId", "").text("NamespaceName", "").number("Status", 1);
    else
        json.number("Migrate", 4);
}

void write(JsonWriter& json, const broker::TopicView& topic, Unit unit) {
    const auto& queue = topic.queue;
    json.text("TopicId", id_text("topic-", queue.id))
        .text("TopicName", queue.name)
        .number("MsgRetentionSeconds", queue.attributes.retention)
        .number("MaxMsgSize", queue.attributes.max_message_bytes)
        .number("Qps", 5'000)
        .number("FilterType", static_cast<std::int64_t>(topic.filter))
        .number("CreateTime", time_of(queue.created, unit))
        .number("LastModifyTime", time_of(queue.modified, unit))
        .count("MsgCount", queue.ready)
        .number("CreateUin", 0)
        .truth("Trace", queue.attributes.trace)
        .begin_list("Tags")
        .end_list();
    if (unit == Unit::milliseconds)
        json.text("TenantId", "")
            .text("NamespaceName", "")
            .number("Status", 1)
            .number("BrokerType", 0)
            .count("SubscriptionCount", topic.subscriptions);
}

void write(JsonWriter& json, const broker::SubscriptionView& view, Unit unit) {
    const auto& waiting = view.queue;
    json.text("SubscriptionName", view.name)
        .text("SubscriptionId", id_text("subsc-", waiting.id))
        .number("TopicOwner", 0)
        .count("MsgCount", waiting.ready + waiting.in_flight + waiting.delayed)
        .number("LastModifyTime", time_of(waiting.modified, unit))
        .number("CreateTime", time_of(waiting.created, unit))
        .text("Endpoint", view.address)
        .text("Protocol", name_of(view.protocol))
        .text("NotifyStrategy", name_of(view.retry))
        .text("NotifyContentFormat", name_of(view.content));
    if (unit == Unit::milliseconds)
        json.text("TopicName", waiting.name.substr(0, waiting.name.rfind('.')));
    const auto list = [&json](const char* name, const std::vector<std::string>& texts) {
        json.begin_list(name);
        for (const auto& text : texts) json.element(text);
        json.end_list();
    };
    list("BindingKey", view.bindings);
    list("FilterTags", view.tags);
}

template <class View>
void write_all(JsonWriter& json, const char* name, const std::vector<View>& views,
               const broker::Answer& answer, Unit unit) {
    json.count("TotalCount", reply<broker::Described>(answer).total).begin_list(name);
    for (const auto& view : views) {
        json.begin_object();
        write(json, view, unit);
        json.end_object();
    }
    json.end_list();
}

}  // namespace

void queue_names(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& list = reply<broker::QueueList>(answer);
    json.count("TotalCount", list.total).begin_list("QueueSet");
    write_names(json, list.queues);
    json.end_list();
}
void queue_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("QueueId", id_text("queue-", reply<broker::QueueCreated>(answer).id));
}
void topic_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("TopicId", id_text("topic-", reply<broker::QueueCreated>(answer).id));
}
void subscription_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("SubscriptionId", id_text("subsc-", reply<broker::QueueCreated>(answer).id));
}
void message_id(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.truth("Result", true)
        .text("MsgId", std::to_string(reply<broker::Sent>(answer).first.value));
}

void queues(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "QueueSet", reply<broker::Described>(answer).queues, answer, Unit::seconds);
}
void queue_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "QueueList", reply<broker::Described>(answer).queues, answer,
              Unit::milliseconds);
}
void queue(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.begin_object("QueueDescribe");
    write(json, reply<broker::QueueView>(answer), Unit::milliseconds);
    json.end_object();
}

void topics(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "TopicSet", reply<broker::Described>(answer).topics, answer, Unit::seconds);
}
void topic_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "TopicList", reply<broker::Described>(answer).topics, answer,
              Unit::milliseconds);
}
void topic(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.begin_object("TopicDescribe");
    write(json, reply<broker::TopicView>(answer), Unit::milliseconds);
    json.end_object();
}

void subscriptions(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "SubscriptionSet", reply<broker::Described>(answer).subscriptions, answer,
              Unit::seconds);
}
void tdmq_subscriptions(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    write_all(json, "SubscriptionSet", reply<broker::Described>(answer).subscriptions, answer,
              Unit::milliseconds);
}

}  // namespace cmq::protocol::v3::encoders
