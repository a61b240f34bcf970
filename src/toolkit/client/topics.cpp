#include "client/topics.h"

#include <array>

#include "api/attributes.h"
#include "api/limits.h"
#include "client/answer.h"
#include "client/attributes.h"
#include "client/calls.h"
#include "client/session.h"

namespace cmq::client {
namespace {

using Repeat = Session::Repeat;

/// "queue:orders" and the like; messages of a subscription without a target are pulled.
void add_target(auth::Parameters& parameters, const std::string& to) {
    constexpr std::string_view another_cluster = "cmq+";
    if (to.starts_with(another_cluster)) {
        parameters.emplace_back("protocol", "cmq");
        parameters.emplace_back("endpoint", to.substr(another_cluster.size()));
        return;
    }
    const auto colon = to.find(':');
    const auto kind = to.substr(0, colon);
    const bool is_named = kind == "queue" || kind == "function";
    parameters.emplace_back("protocol", to.empty() ? "pull" : kind);
    if (!to.empty()) parameters.emplace_back("endpoint", is_named ? to.substr(colon + 1) : to);
}

auth::Parameters of_subscription(std::string_view topic, std::string_view name,
                                 const SubscribeOptions& options = {}) {
    auto parameters = of_topic(topic);
    parameters.emplace_back("subscriptionName", name);
    add_list(parameters, "filterTag", options.tags);
    add_list(parameters, "bindingKey", options.bindings);
    if (!options.secret.empty()) parameters.emplace_back("secret", options.secret);
    add_numbers(parameters, broker::subscription_table, options.attributes);
    add_texts_and_booleans(parameters, broker::subscription_table, options.attributes);
    if (!options.retry.empty())
        parameters.emplace_back("notifyStrategy", options.retry == "backoff"
                                                      ? "BACKOFF_RETRY"
                                                      : "EXPONENTIAL_DECAY_RETRY");
    if (!options.content.empty())
        parameters.emplace_back("notifyContentFormat", options.content == "json"  ? "JSON"
                                                       : options.content == "scf" ? "SCF"
                                                       : options.content == "envelope"
                                                           ? "ENVELOPE"
                                                           : "SIMPLIFIED");
    if (!options.policy.empty()) parameters.emplace_back("filterPolicy", options.policy);
    if (!options.scope.empty()) add_choice(parameters, "filterBody", options.scope == "body");
    return parameters;
}

void add_topic_attributes(auth::Parameters& parameters, const broker::AttributeChanges& changes) {
    add_numbers(parameters, broker::topic_table, changes);
    add_texts_and_booleans(parameters, broker::topic_table, changes);
}

}  // namespace

std::string digest_for(const SubscriptionName& subscription, std::string_view secret) {
    return secret.empty() ? "" : auth::sign(subscription.id, auth::Digest::sha256, secret);
}

Call creating_topic(std::string_view topic, bool by_routing_key,
                    const broker::AttributeChanges& with) {
    auto parameters = of_topic(topic);
    parameters.emplace_back("filterType", by_routing_key ? "2" : "1");
    if (!broker::is_plain_name(topic)) parameters.emplace_back("anyName", "true");
    add_topic_attributes(parameters, with);
    return {"CreateTopic", std::move(parameters)};
}

Status Topics::create(std::string_view topic, bool by_routing_key,
                      const broker::AttributeChanges& with) {
    const auto call = creating_topic(topic, by_routing_key, with);
    return decode_done(CMQ_TRY(session_.call(call.action, call.parameters)));
}

Status Topics::set(std::string_view topic, const broker::AttributeChanges& changes) {
    auto parameters = of_topic(topic);
    add_topic_attributes(parameters, changes);
    const auto answer = CMQ_TRY(session_.call("SetTopicAttributes", parameters));
    return decode_done(answer);
}

Status Topics::remove(std::string_view topic) {
    const auto answer = CMQ_TRY(session_.call("DeleteTopic", of_topic(topic)));
    return decode_done(answer);
}

Result<TopicDetails> Topics::find(std::string_view topic) {
    const auto answer =
        CMQ_TRY(session_.call("GetTopicAttributes", of_topic(topic), Repeat::elsewhere));
    return decode_topic_details(answer);
}

Result<std::vector<QueueName>> Topics::all(std::string_view search) {
    return all_pages<QueueName>([&](std::size_t offset) -> Result<QueueList> {
        auto parameters = page_from(offset, broker::queue_page_max);
        if (!search.empty()) parameters.emplace_back("searchWord", search);
        return decode_topic_list(
            CMQ_TRY(session_.call("ListTopic", parameters, Repeat::elsewhere)));
    });
}

Call subscribing(std::string_view topic, std::string_view name, const SubscribeOptions& options) {
    auto parameters = of_subscription(topic, name, options);
    add_target(parameters, options.to);
    if (options.lifetime.count() != 0)
        parameters.emplace_back("lifetimeSeconds", std::to_string(options.lifetime.count()));
    return {"Subscribe", std::move(parameters)};
}

Status Topics::subscribe(std::string_view topic, std::string_view name,
                         const SubscribeOptions& options) {
    CMQ_TRY(check_auto_rewind(session_, options.attributes));
    const auto call = subscribing(topic, name, options);
    return decode_done(CMQ_TRY(session_.call(call.action, call.parameters)));
}

Status Topics::set_subscription(std::string_view topic, std::string_view name,
                                const SubscribeOptions& options, broker::LossCheck check) {
    CMQ_TRY(check_auto_rewind(session_, options.attributes));
    if (check != broker::LossCheck::none) CMQ_TRY(session_.format());  // as in Client::set_queue
    auto parameters = of_subscription(topic, name, options);
    if (!options.to.empty() || options.removes_target) add_target(parameters, options.to);
    if (const auto& kept = options.keep_old_secret)
        parameters.emplace_back("keepOldSecretSeconds", std::to_string(kept->count()));
    add_check(parameters, check);
    const auto answer =
        CMQ_TRY(session_.call("SetSubscriptionAttributes", parameters, Repeat::once));
    return decode_done(answer);
}

Status Topics::clear_tags(std::string_view topic, std::string_view name) {
    const auto answer = CMQ_TRY(
        session_.call("ClearSubscriptionFilterTags", of_subscription(topic, name), Repeat::once));
    return decode_done(answer);
}

Result<SubscriptionTest> Topics::test_subscription(std::string_view topic, std::string_view name) {
    const auto answer = CMQ_TRY(session_.call("TestSubscription", of_subscription(topic, name)));
    return decode_subscription_test(answer);
}

Status Topics::unsubscribe(std::string_view topic, std::string_view name) {
    const auto answer = CMQ_TRY(session_.settle("Unsubscribe", of_subscription(topic, name)));
    return decode_done(answer);
}

Result<SubscriptionDetails> Topics::subscription(std::string_view topic, std::string_view name) {
    const auto answer = CMQ_TRY(session_.call("GetSubscriptionAttributes",
                                              of_subscription(topic, name), Repeat::elsewhere));
    return decode_subscription_details(answer);
}

Result<std::vector<SubscriptionName>> Topics::subscriptions(std::string_view topic) {
    return all_pages<SubscriptionName>([&](std::size_t offset) -> Result<SubscriptionList> {
        auto parameters = page_from(offset, broker::subscription_page_max);
        parameters.emplace_back("topicName", topic);
        return decode_subscriptions(
            CMQ_TRY(session_.call("ListSubscriptionByTopic", parameters, Repeat::elsewhere)));
    });
}

Result<std::vector<SubscriptionName>> Topics::matching(std::string_view topic,
                                                       const SendOptions& options,
                                                       const std::string& body) {
    const std::array bodies{body.empty() ? std::string(" ") : body};  // a publish needs one
    const auto call = CMQ_TRY(publishing(topic, bodies, options));
    const auto answer =
        CMQ_TRY(session_.call("MatchSubscriptions", call.parameters, Repeat::elsewhere));
    return CMQ_TRY(decode_subscriptions(answer)).subscriptions;
}

Result<std::vector<SubscriptionName>> Topics::all_subscriptions(std::string_view search) {
    return all_pages<SubscriptionName>([&](std::size_t offset) -> Result<SubscriptionList> {
        auto parameters = page_from(offset, broker::queue_counts_max);
        add_choice(parameters, "allTopics", true);
        if (!search.empty()) parameters.emplace_back("searchWord", search);
        return decode_subscriptions(
            CMQ_TRY(session_.call("ListSubscriptionByTopic", parameters, Repeat::elsewhere)));
    });
}

}  // namespace cmq::client
