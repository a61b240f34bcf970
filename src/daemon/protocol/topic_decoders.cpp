// Decodes actions on topics and subscriptions, one function for each.

#include <algorithm>

#include "api/attributes.h"
#include "api/webhook.h"
#include "base/text.h"
#include "base/userinfo.h"
#include "protocol/attributes.h"
#include "protocol/decoding.h"

namespace cmq::protocol {
namespace {

using broker::Content;
using broker::Endpoint;
using broker::Kind;
using broker::Protocol;
using broker::Retry;
using broker::space_of;

/// The attributes of a topic that can be changed.
Decoded<broker::AttributeChanges> topic_attributes(const Fields& fields) {
    broker::AttributeChanges changes;
    for (const auto& row : broker::topic_numbers)
        changes.*row.change = CMQ_TRY(fields.number(row.name));
    return with_texts_and_booleans(broker::topic_table, fields, std::move(changes));
}

/// The list without empty texts, which some SDKs send for values that are not set.
Decoded<std::vector<std::string_view>> filled(const Fields& fields, const char* list) {
    auto texts = CMQ_TRY(fields.list(list));
    std::erase(texts, "");
    return texts;
}

Decoded<broker::Properties> published_properties(const Fields& fields) {
    auto properties = CMQ_TRY(properties_of(fields));
    properties.routing_key = fields.find("routingKey").value_or("");
    if (!is_utf8(properties.routing_key)) return refuse(Row::wrong_type, "routingKey");
    properties.tags = CMQ_TRY(filled(fields, "msgTag"));
    return properties;
}

Decoded<Call> publish(const Fields& fields, broker::Namespace space, Bodies how_many) {
    broker::Publish publish;
    publish.topic = CMQ_TRY(topic_name(fields));
    publish.dedup_id = CMQ_TRY(dedup_id_of(fields));
    CMQ_TRY(read_chain(fields, publish));
    publish.properties = CMQ_TRY(published_properties(fields));
    publish.bodies = CMQ_TRY(bodies_of(fields, how_many));
    return call_of(space, broker::Action{std::move(publish)});
}

/// Returns the value with the given name, or nothing if the parameter is missing.
template <class Value>
Decoded<std::optional<Value>> named(const Fields& fields, const char* parameter,
                                    std::initializer_list<Value> values, Row unknown) {
    const auto text = fields.find(parameter);
    if (!text) return std::nullopt;
    for (const auto value : values)
        if (equal_ignoring_case(*text, name_of(value))) return value;
    return refuse(unknown, parameter);
}

Decoded<std::optional<Retry>> retry_of(const Fields& fields) {
    return named(fields, "notifyStrategy", {Retry::exponential_decay, Retry::backoff},
                 Row::unknown_retry);
}

Decoded<std::optional<Content>> content_of(const Fields& fields) {
    return named(fields, "notifyContentFormat",
                 {Content::json, Content::simplified, Content::envelope, Content::scf},
                 Row::unknown_content);
}

/// Ours. "{}" is none.
Decoded<std::optional<std::string_view>> policy_of(const Fields& fields) {
    const auto policy = fields.find("filterPolicy");
    if (policy && policy->size() > broker::policy_bytes_max)
        return refuse(Row::out_of_range, "filterPolicy");
    return policy == "{}" ? "" : policy;
}

/// The PHP SDK misspells the name of the parameter.
Decoded<std::vector<std::string_view>> bindings_of(const Fields& fields) {
    auto bindings = CMQ_TRY(filled(fields, "bindingKey"));
    if (bindings.empty()) bindings = CMQ_TRY(filled(fields, "bindindKey"));
    if (!std::ranges::all_of(bindings, is_utf8)) return refuse(Row::wrong_type, "bindingKey");
    return bindings;
}

Decoded<Protocol> protocol_of(std::string_view name) {
    for (const auto protocol :
         {Protocol::pull, Protocol::queue, Protocol::http, Protocol::function, Protocol::stream})
        if (equal_ignoring_case(name, name_of(protocol))) return protocol;
    if (equal_ignoring_case(name, "https")) return Protocol::http;
    return refuse(Row::unknown_protocol, "protocol");
}

Decoded<void> check_no_userinfo(std::string_view address) {
    if (!has_userinfo(address)) return {};
    auto refusal = refuse(Row::endpoint_format, "endpoint");
    refusal.value().text.append(": ").append(no_userinfo);
    return refusal;
}

Decoded<void> check_web(std::string_view address) {
    CMQ_TRY(check_no_userinfo(address));
    if (address.size() > broker::endpoint_bytes_max)
        return refuse(Row::endpoint_format, "endpoint");
    if (address.find_first_of(" \t\r\n") != address.npos)
        return refuse(Row::endpoint_blanks, "endpoint");
    if (!parse_url(address)) return refuse(Row::endpoint_format, "endpoint");
    return {};
}

Decoded<std::optional<std::string_view>> secret_of(const Fields& fields) {
    const auto secret = fields.find("secret");
    if (secret && (secret->size() > broker::secret_bytes_max || has_control_characters(*secret)))
        return refuse(Row::out_of_range, "secret");
    if (secret && !is_utf8(*secret)) return refuse(Row::wrong_type, "secret");
    return secret;
}

Decoded<Endpoint> endpoint_of(const Fields& fields) {
    Endpoint endpoint;
    const auto protocol = CMQ_TRY(fields.required("protocol"));
    endpoint.protocol = CMQ_TRY(protocol_of(protocol));
    endpoint.address = fields.find("endpoint").value_or("");
    endpoint.secret = CMQ_TRY(secret_of(fields)).value_or("");
    if (endpoint.protocol == Protocol::pull) {
        if (!endpoint.address.empty()) return refuse(Row::endpoint_format, "endpoint");
        return endpoint;
    }
    if (endpoint.address.empty()) return refuse(Row::missing, "endpoint");
    if (endpoint.protocol != Protocol::queue) {
        CMQ_TRY(check_web(endpoint.address));
        const auto path = parse_url(endpoint.address)->target;
        if (endpoint.protocol == Protocol::stream && !broker::is_queue_name(path.substr(1)))
            return refuse(Row::endpoint_format, "endpoint");
    } else if (!broker::is_queue_name(endpoint.address)) {
        return refuse(Row::endpoint_format, "endpoint");
    }
    return endpoint;
}

Decoded<broker::SubscriptionChanges> changes_of(const Fields& fields) {
    broker::SubscriptionChanges changes;
    for (const auto& row : broker::subscription_numbers) {
        auto range = row.range;
        // 0 ends a rate, a burst or a pause.
        if (range.usual == 0 && row.change != &broker::SubscriptionChanges::max_receives)
            range.least = 0;
        if (row.change == &broker::SubscriptionChanges::max_messages ||
            row.change == &broker::SubscriptionChanges::max_bytes)
            range.least = broker::no_backlog_limit;  // The broker refuses what is too small.
        changes.*row.change = CMQ_TRY(within(fields, row.name, range));
    }
    return with_texts_and_booleans(broker::subscription_table, fields, changes);
}

Call of_subscription(broker::Namespace space, broker::SetSubscription set) {
    return call_of(space, broker::Action{std::move(set)});
}

}  // namespace

std::string_view name_of(Protocol protocol) {
    switch (protocol) {
        case Protocol::pull:
            return "pull";
        case Protocol::queue:
            return "queue";
        case Protocol::http:
            return "http";
        case Protocol::function:
            return "function";
        case Protocol::stream:
            return "cmq";
    }
    return "";
}

namespace decoders {

Decoded<Call> create_topic(const Fields& fields, broker::Namespace space) {
    constexpr broker::Range types{1, 2, 1};
    broker::CreateTopic create;
    create.topic = CMQ_TRY(topic_name(fields));
    if (!CMQ_TRY(may_create(fields, create.topic)))
        return refuse(broker::Reason::topic_name_format, "topicName");
    create.attributes = CMQ_TRY(topic_attributes(fields));
    constexpr broker::Range retention{broker::retention.least, broker::topic_retention, 0};
    create.attributes.retention = CMQ_TRY(within(fields, "msgRetentionSeconds", retention));
    create.filter = static_cast<broker::FilterType>(
        CMQ_TRY(within(fields, "filterType", types)).value_or(types.usual));
    return call_of(space, broker::Action{create});
}

Decoded<Call> set_topic_attributes(const Fields& fields, broker::Namespace space) {
    const auto topic = CMQ_TRY(topic_name(fields));
    const auto attributes = CMQ_TRY(topic_attributes(fields));
    return call_of(space_of(space, Kind::topic),
                   broker::Action{broker::SetQueueAttributes{topic, attributes}});
}

Decoded<Call> get_topic_attributes(const Fields& fields, broker::Namespace space) {
    return call_of(space, broker::Question{broker::GetTopic{CMQ_TRY(topic_name(fields))}});
}

Decoded<Call> query_topic_route(const Fields& fields, broker::Namespace) {
    CMQ_TRY(topic_name(fields));
    return Call{RouteQuery{}, {}};
}

Decoded<Call> delete_topic(const Fields& fields, broker::Namespace space) {
    return call_of(space_of(space, Kind::topic),
                   broker::Action{broker::DeleteQueue{CMQ_TRY(topic_name(fields))}});
}

Decoded<Call> publish_message(const Fields& fields, broker::Namespace space) {
    return publish(fields, space, Bodies::one);
}

Decoded<Call> batch_publish_message(const Fields& fields, broker::Namespace space) {
    return publish(fields, space, Bodies::several);
}

Decoded<Call> subscribe(const Fields& fields, broker::Namespace space) {
    broker::Subscribe command;
    command.topic = CMQ_TRY(topic_name(fields));
    command.name = CMQ_TRY(subscription_name(fields));
    if (command.name == "fifo")  // "topic.fifo" is the name of a queue
        return refuse(broker::Reason::subscription_name_format, "subscriptionName");
    command.to = CMQ_TRY(endpoint_of(fields));
    if (broker::is_redacted_url(command.to.address))
        return refuse(broker::Reason::out_of_range,
                      "endpoint: it has *** in place of its path; give the whole URL");
    if (command.to.protocol == Protocol::stream && command.to.secret.find(':') == std::string::npos)
        return refuse(Row::missing, "secret");
    command.tags = CMQ_TRY(filled(fields, "filterTag"));
    command.bindings = CMQ_TRY(bindings_of(fields));
    command.retry = CMQ_TRY(retry_of(fields)).value_or(command.retry);
    const auto content = CMQ_TRY(content_of(fields));
    if (content == Content::scf && command.to.protocol != Protocol::function)
        return refuse(Row::out_of_range, "notifyContentFormat");
    // A queue gets the bare message, whichever format of the contract the SDK asks for.
    const bool is_bare = command.to.protocol == Protocol::queue && content != Content::envelope;
    command.content = is_bare ? Content::simplified : content.value_or(Content::json);
    command.policy = CMQ_TRY(policy_of(fields)).value_or("");
    command.policy_of_body = CMQ_TRY(truth(fields, "filterBody")).value_or(false);
    command.attributes = CMQ_TRY(changes_of(fields));
    command.lifetime =
        CMQ_TRY(within(fields, "lifetimeSeconds", broker::subscription_lifetime)).value_or(0);
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> set_subscription_attributes(const Fields& fields, broker::Namespace space) {
    broker::SetSubscription set;
    set.topic = CMQ_TRY(topic_name(fields));
    set.name = CMQ_TRY(subscription_name(fields));
    if (fields.find("protocol")) set.to = CMQ_TRY(endpoint_of(fields));
    const auto address = fields.find("endpoint");
    if (address) CMQ_TRY(check_no_userinfo(*address));
    if (!set.to && address) set.to = Endpoint{Protocol{}, *address, {}};
    set.secret = CMQ_TRY(secret_of(fields));
    set.keep_old_secret = CMQ_TRY(within(fields, "keepOldSecretSeconds", broker::rotation_grace));
    set.attributes = CMQ_TRY(changes_of(fields));
    if (auto tags = CMQ_TRY(filled(fields, "filterTag")); !tags.empty()) set.tags = std::move(tags);
    if (auto bindings = CMQ_TRY(bindings_of(fields)); !bindings.empty())
        set.bindings = std::move(bindings);
    set.retry = CMQ_TRY(retry_of(fields));
    set.content = CMQ_TRY(content_of(fields));
    set.policy = CMQ_TRY(policy_of(fields));
    set.policy_of_body = CMQ_TRY(truth(fields, "filterBody"));
    set.loss_check = CMQ_TRY(loss_check_of(fields));
    return of_subscription(space, std::move(set));
}

Decoded<Call> clear_subscription_filter_tags(const Fields& fields, broker::Namespace space) {
    broker::SetSubscription set;
    set.topic = CMQ_TRY(topic_name(fields));
    set.name = CMQ_TRY(subscription_name(fields));
    set.tags.emplace();
    return of_subscription(space, std::move(set));
}

Decoded<Call> get_subscription_attributes(const Fields& fields, broker::Namespace space) {
    broker::GetSubscription get;
    get.topic = CMQ_TRY(topic_name(fields));
    get.name = CMQ_TRY(subscription_name(fields));
    return call_of(space, broker::Question{get});
}

Decoded<Call> list_subscription_by_topic(const Fields& fields, broker::Namespace space) {
    broker::ListSubscriptions list{{}, fields.find("searchWord").value_or(""), 0, 20};
    const bool wants_all = CMQ_TRY(truth(fields, "allTopics")).value_or(false);
    if (wants_all && fields.find("topicName")) return refuse(Row::out_of_range, "allTopics");
    if (!wants_all) list.topic = CMQ_TRY(topic_name(fields));
    list.offset = static_cast<std::uint64_t>(CMQ_TRY(fields.number("offset")).value_or(0));
    list.limit = static_cast<std::uint64_t>(CMQ_TRY(fields.number("limit")).value_or(20));
    return call_of(space, broker::Question{list});
}

Decoded<Call> match_subscriptions(const Fields& fields, broker::Namespace space) {
    broker::MatchSubscriptions match;
    match.topic = CMQ_TRY(topic_name(fields));
    match.properties = CMQ_TRY(published_properties(fields));
    match.body = fields.find("msgBody").value_or("");
    return call_of(space, broker::Question{std::move(match)});
}

Decoded<Call> test_subscription(const Fields& fields, broker::Namespace space) {
    const std::string topic(CMQ_TRY(topic_name(fields)));
    const std::string name(CMQ_TRY(subscription_name(fields)));
    return Call{ClusterCall{broker::TestSubscription{space.value, topic, name}}, {}};
}

Decoded<Call> unsubscribe(const Fields& fields, broker::Namespace space) {
    broker::Unsubscribe command;
    command.topic = CMQ_TRY(topic_name(fields));
    command.name = CMQ_TRY(subscription_name(fields));
    return call_of(space, broker::Action{command});
}

}  // namespace decoders
}  // namespace cmq::protocol
