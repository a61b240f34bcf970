#include "protocol/decoding.h"

#include <algorithm>

#include "api/attributes.h"
#include "base/text.h"
#include "wire/form_content.h"
#include "wire/sqs_message.h"

namespace cmq::protocol {

Call call_of(broker::Namespace space, broker::Action action) {
    return Call{broker::Command{space, std::move(action)}, {}};
}

Call call_of(broker::Namespace space, broker::Question question) {
    return Call{broker::Query{space, question}, {}};
}

Decoded<std::string_view> queue_name(const Fields& fields) {
    const auto name = CMQ_TRY(fields.required("queueName"));
    if (!broker::is_queue_name(name)) return refuse(broker::Reason::queue_name_format, "queueName");
    return name;
}

Decoded<std::string_view> topic_name(const Fields& fields) {
    const auto* parameter = fields.names("topicName") ? "topicName" : "TopicName";
    if (!fields.find(parameter)) return refuse(Row::missing, "topicName");
    const auto name = *fields.find(parameter);
    if (!broker::is_topic_name(name)) return refuse(broker::Reason::topic_name_format, "topicName");
    return name;
}

Decoded<std::string_view> subscription_name(const Fields& fields) {
    const auto name = CMQ_TRY(fields.required("subscriptionName"));
    if (!broker::is_plain_name(name))
        return refuse(broker::Reason::subscription_name_format, "subscriptionName");
    return name;
}

Decoded<bool> may_create(const Fields& fields, std::string_view name) {
    return CMQ_TRY(truth(fields, "anyName")).value_or(false) || broker::is_plain_name(name);
}

Decoded<bool> has_any_range(const Fields& fields) {
    return CMQ_TRY(truth(fields, "anyRange")).value_or(false);
}

Decoded<broker::LossCheck> loss_check_of(const Fields& fields) {
    const bool refuses = CMQ_TRY(truth(fields, "refuseLoss")).value_or(false);
    auto check = refuses ? broker::LossCheck::refuse : broker::LossCheck::none;
    if (CMQ_TRY(truth(fields, "dryRun")).value_or(false)) check = broker::LossCheck::dry_run;
    return CMQ_TRY(truth(fields, "withHistory")).value_or(false) ? with_history(check) : check;
}

Decoded<Place> place_of(const Fields& fields, broker::Namespace space) {
    return place_named(CMQ_TRY(fields.required("queueName")), space);
}

Decoded<Place> place_named(std::string_view name, broker::Namespace space) {
    if (broker::is_queue_name(name)) return Place{space, name};
    const auto parts = broker::subscription_in(name);
    if (!parts || !broker::is_topic_name(parts->topic) || !broker::is_plain_name(parts->name))
        return refuse(broker::Reason::queue_name_format, "queueName");
    return Place{broker::space_of(space, broker::Kind::subscription), name};
}

Decoded<void> check_bodies(const std::vector<std::string_view>& bodies, broker::Range counts) {
    using broker::Reason;
    constexpr auto most = static_cast<std::size_t>(broker::max_message_bytes.most);
    if (bodies.empty()) return refuse(Row::missing, "msgBody");
    if (std::ssize(bodies) > counts.most) return refuse(Reason::batch_size, "msgBody");
    std::size_t sum = 0;
    for (const auto body : bodies) {
        if (body.empty()) return refuse(Reason::body_empty, "msgBody");
        if (body.size() > most) return refuse(Reason::body_too_large, "msgBody");
        sum += body.size();
    }
    if (sum > static_cast<std::size_t>(broker::batch_bytes_max))
        return refuse(Reason::batch_too_large, "msgBody");
    return {};
}

Decoded<std::vector<std::string_view>> bodies_of(const Fields& fields, Bodies how_many,
                                                 broker::Range counts) {
    std::vector<std::string_view> bodies;
    if (how_many == Bodies::several) bodies = CMQ_TRY(fields.list("msgBody"));
    if (bodies.empty() && !fields.names("msgBody")) return refuse(Row::missing, "msgBody");
    if (bodies.empty()) bodies.push_back(fields.find("msgBody").value_or(""));
    // The broker decides whether the copy of an SNS envelope may exceed the usual limit.
    const bool is_envelope = bodies.size() == 1 && bodies[0].size() <= broker::answer_bytes_max &&
                             bodies[0].starts_with(R"({"Type":"Notification",)");
    if (!is_envelope) CMQ_TRY(check_bodies(bodies, counts));
    if (!std::ranges::all_of(bodies, is_utf8) && !has_base64_mark(fields))
        return refuse(Row::wrong_type, "msgBody");
    return bodies;
}

Decoded<std::string_view> dedup_id_of(const Fields& fields) {
    const auto id = fields.find("dedupId").value_or("");
    if (id.size() > static_cast<std::size_t>(broker::dedup_id_bytes_max))
        return refuse(Row::out_of_range, "dedupId");
    return id;
}

Decoded<broker::Properties> properties_of(const Fields& fields) {
    broker::Properties properties;
    if (fields.find("msgGroup.0") || fields.find("msgGroup.1"))  // there is one for all bodies
        return refuse(Row::wrong_type, "msgGroup");
    properties.group = fields.find("msgGroup").value_or("");
    if (fields.find("msgPriority.0") || fields.find("msgPriority.1"))
        return refuse(Row::wrong_type, "msgPriority");
    const auto priority = CMQ_TRY(within(fields, "msgPriority", broker::priority_range));
    properties.priority = static_cast<std::uint8_t>(priority.value_or(0));
    const auto names = CMQ_TRY(fields.list("msgAttributeName"));
    const auto values = CMQ_TRY(fields.list("msgAttributeValue"));
    if (names.size() != values.size()) return refuse(Row::missing, "msgAttributeValue");
    auto& attributes = properties.attributes;
    for (std::size_t at = 0; at < names.size(); ++at)
        attributes.emplace_back(names[at], values[at]);
    const auto mark = std::find(attributes.rbegin(), attributes.rend(), base64_mark);
    if (mark != attributes.rend()) {
        const bool is_literal = CMQ_TRY(truth(fields, "literalBody")).value_or(false);
        if (!is_literal) attributes.erase(std::next(mark).base());
    }
    if (!is_utf8(properties.group)) return refuse(Row::wrong_type, "msgGroup");
    if (!std::ranges::all_of(values, is_utf8)) return refuse(Row::wrong_type, "msgAttributeValue");
    return properties;
}

Decoded<std::optional<broker::MessageId>> message_id_in(const Fields& fields,
                                                        std::string_view name) {
    const auto id = amazon::parse_message_id(fields.find(name).value_or(""));
    if (id && id->value <= INT64_MAX) return broker::MessageId{id->value};
    CMQ_TRY(fields.number(name));  // It says what is wrong with the text, if there is one.
    return std::nullopt;
}

Decoded<Stamp> time_of(const Fields& fields, std::string_view name) {
    constexpr std::int64_t milliseconds_from = 1'000'000'000'000;  // such a time is in ms
    CMQ_TRY(fields.required(name));
    const auto time = *CMQ_TRY(fields.number(name));
    if (time >= milliseconds_from * 1'000) return refuse(Row::out_of_range, name);
    return stamp_of(time >= milliseconds_from ? time : time * 1'000);
}

Decoded<std::optional<std::int64_t>> within(const Fields& fields, std::string_view name,
                                            broker::Range range) {
    const auto value = CMQ_TRY(fields.number(name));
    if (value && !range.holds(*value)) return refuse(Row::out_of_range, name);
    return value;
}

}  // namespace cmq::protocol
