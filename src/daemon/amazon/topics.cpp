// The actions of SNS: topics, subscriptions, and publishing.
#include <algorithm>
#include <array>
#include <deque>
#include <set>
#include <utility>

#include "amazon/batch.h"
#include "amazon/content.h"
#include "amazon/delivery_policy.h"
#include "amazon/envelope.h"
#include "amazon/kept.h"
#include "amazon/queue_policy.h"
#include "amazon/queue_subscriptions.h"
#include "amazon/redrive_policy.h"
#include "amazon/web_subscriptions.h"
#include "api/attributes.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/catalog/confirmation.h"
#include "broker/catalog/policy.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t notification_bytes_max = broker::max_message_bytes.most;  // and of a batch
constexpr std::size_t other_texts_bytes_max = 262'144;  // of a structured message
constexpr std::ptrdiff_t subject_characters_max = 100, sms_characters_max = 1'600;
constexpr std::size_t list_size = 100;

broker::Namespace topics_of(const Talk& talk) { return space_of(talk.space, broker::Kind::topic); }

Checked<std::string_view> topic_in(const Talk& talk, const std::string& parameter = "TopicArn") {
    const auto name = name_in(CMQ_TRY(talk.input().required(parameter)), "sns");
    if (name && broker::is_topic_name(*name)) return *name;
    return refuse(errors::invalid,
                  "Invalid parameter: " + parameter + " Reason: it must be the ARN of a topic.");
}

Step ask_for_topic(const Talk& talk, std::string_view topic,
                   std::function<Next(const broker::TopicView&)> then) {
    return ask<broker::TopicView>(broker::Query{talk.space, broker::GetTopic{topic}},
                                  std::move(then));
}

/// The one attribute of a Set...Attributes.
Checked<Input::Pairs> attribute_to_set(const Talk& talk) {
    const auto name = CMQ_TRY(talk.input().required("AttributeName"));
    const auto value = CMQ_TRY(talk.input().text("AttributeValue"));
    return Input::Pairs{{name, value.value_or("")}};
}

// Topics.

/// An empty value stands for the default.
Checked<std::int64_t> topic_size_in(std::string_view value) {
    if (value.empty()) return default_notification_bytes;
    const auto bytes = static_cast<std::int64_t>(parse_digits(value).value_or(0));
    if (broker::max_message_bytes.holds(bytes)) return bytes;
    return refuse(errors::invalid,
                  "Invalid parameter: MaximumMessageSize must be an integer from 1024 to 1048576.");
}

Checked<broker::AttributeChanges> topic_changes(Talk& talk, std::string_view topic,
                                                const Input::Pairs& attributes) {
    broker::AttributeChanges changes;
    for (const auto& [name, value] : attributes)
        if (name == "FifoTopic") {
            if (CMQ_TRY(truth_in(name, value)) != broker::is_fifo_name(topic))
                return refuse(errors::invalid,
                              "The name of a FIFO topic, and of no other, ends in .fifo.");
        } else if (name == "ContentBasedDeduplication" && broker::is_fifo_name(topic)) {
            changes.dedup_by_content = CMQ_TRY(truth_in(name, value));
        } else if (name == "MaximumMessageSize") {
            changes.max_message_bytes = CMQ_TRY(topic_size_in(value));
            keep_attribute(talk, changes, name, value);  // Amazon shows the default only if set.
        } else {
            CMQ_TRY(check_topic_attribute(talk, topic, name, value));
            if (name == "DeliveryPolicy" && talk.is_strict_about(leniency("delivery_ranges")))
                CMQ_TRY(check_delivery_ranges(value, ""));
            if (name == "DeliveryPolicy") note_unapplied_delivery(talk, value);
            if (name == "FifoThroughputScope") changes.dedup_by_group = value == "MessageGroup";
            keep_attribute(talk, changes, name, value);
        }
    return changes;
}

Json topic_settings(const Talk& talk, std::string_view topic,
                    const broker::Attributes& attributes) {
    auto all = labels_of(attributes, attribute_label);
    all.emplace("DisplayName", "");
    const auto bytes = broker::sqs_message_bytes_max(attributes);
    if (bytes != default_notification_bytes || all.contains("MaximumMessageSize"))
        all["MaximumMessageSize"] = std::to_string(bytes);
    add_topic_policies(talk.arn_of("sns", topic), all);
    if (!broker::is_fifo_name(topic)) return all;
    all["FifoTopic"] = "true";
    all["ContentBasedDeduplication"] = attributes.dedup_by_content ? "true" : "false";
    return all;
}

Checked<Input::Pairs> listed_tags(const Talk& talk) {
    Input::Pairs tags;
    std::set<std::string_view> keys;
    for (const auto& tag : CMQ_TRY(talk.input().objects("Tags"))) {
        const auto key = CMQ_TRY(tag.required("Key"));
        const auto value = CMQ_TRY(tag.text("Value"));
        if (!keys.insert(key).second)
            return refuse(errors::invalid, "Invalid parameter: Duplicated keys are not allowed.");
        tags.emplace_back(key, value.value_or(""));
    }
    return tags;
}

/// A topic can be created again with all of its tags, some of them or none.
Checked<void> compare_tags(const Input::Pairs& given, const broker::Attributes& present) {
    const auto tags = labels_of(present, tag_label);
    for (const auto& [key, value] : given)
        if (!tags.contains(key) || tags.at(key).get_ref<const std::string&>() != value)
            return refuse(errors::name_taken,
                          "Invalid parameter: Tags Reason: Topic already exists with different "
                          "tags. Change them with TagResource.");
    return {};
}

Next create_topic(Talk& talk) {
    const auto topic = CMQ_TRY(talk.input().required("Name"));
    if (!broker::is_topic_name(topic))
        return refuse(errors::invalid,
                      "Invalid parameter: Topic Name. It has 1 to 256 letters, digits, hyphens or "
                      "underscores, and may end in .fifo.");
    auto attributes = CMQ_TRY(talk.input().map_of_texts("Attributes"));
    if (std::ranges::count(attributes, "FifoTopic", &Input::Pairs::value_type::first) == 0)
        attributes.emplace_back("FifoTopic", "false");
    const auto given = CMQ_TRY(topic_changes(talk, topic, attributes));
    const auto tags = CMQ_TRY(listed_tags(talk));
    broker::CreateTopic create{topic, given};
    create.attributes.max_message_bytes =
        given.max_message_bytes.value_or(default_notification_bytes);
    CMQ_TRY(add_tags(talk, create.attributes, tags, {}));
    const Json result{{"TopicArn", talk.arn_of("sns", topic)}};
    const auto compare = [=, &talk](const broker::TopicView& view) -> Next {
        const auto& present = view.queue.attributes;
        CMQ_TRY(compare_tags(tags, present));
        const auto wanted = broker::changed(present, given);
        if (wanted && !first_difference(topic_settings(talk, topic, *wanted),
                                        topic_settings(talk, topic, present)))
            return finish(result);
        return refuse(errors::name_taken,
                      "Invalid parameter: Attributes Reason: Topic already exists with different "
                      "attributes. Change them with SetTopicAttributes.");
    };
    return attempt(
        broker::Command{talk.space, create}, [=, &talk](const broker::Outcome& outcome) -> Next {
            if (is_refused(outcome, broker::Reason::topic_exists))
                return ask<broker::TopicView>(
                    broker::Query{talk.space, broker::GetTopic{topic}},
                    {&errors::name_taken, "There is a topic whose name differs only in case."},
                    compare);
            if (!outcome) return refuse(outcome.error());
            return finish(result);
        });
}

/// Ends the subscriptions first, a page at a time. A topic that does not exist is no error.
Next delete_topic(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    CMQ_TRY(talk.permits(broker::DeleteQueue{topic}));
    const broker::ListSubscriptions page{topic, {}, 0, list_size};
    return attempt(
        broker::Query{talk.space, page}, [&talk, topic](const broker::Outcome& outcome) -> Next {
            if (is_refused(outcome, broker::Reason::topic_missing)) return finish();
            if (!outcome) return refuse(outcome.error());
            std::vector<Call> calls;
            for (const auto& one : std::get<broker::SubscriptionList>(*outcome).subscriptions)
                calls.emplace_back(
                    broker::Command{talk.space, broker::Unsubscribe{topic, talk.keep(one.name)}});
            if (calls.empty())
                return after_removing(
                    {broker::Command{topics_of(talk), broker::DeleteQueue{topic}}}, finish());
            auto next_page = CMQ_TRY(delete_topic(talk));
            return after_removing(std::move(calls), std::move(next_page));
        });
}

Next list_topics(Talk& talk) {
    const auto token = CMQ_TRY(talk.input().text("NextToken")).value_or("");
    const auto first = talk.keep(CMQ_TRY(first_name_of(token)));
    return ask_for_names(
        topics_of(talk), {"", first, list_size + 1},
        [&talk, token](std::vector<std::string> names) -> Next {
            const auto next = CMQ_TRY(cut_page(names, token, list_size));
            Json result{{"Topics", Json::array()}};
            for (const auto& name : names)
                result["Topics"].push_back({{"TopicArn", talk.arn_of("sns", name)}});
            if (!next.empty()) result["NextToken"] = next;
            return finish(std::move(result));
        });
}

Next get_topic_attributes(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    return ask_for_topic(talk, topic, [&talk, topic](const broker::TopicView& view) -> Next {
        auto all = topic_settings(talk, topic, view.queue.attributes);
        const auto arn = CMQ_TRY(talk.input().required("TopicArn"));
        all.update(Json{{"TopicArn", arn}, {"Owner", account_in(arn)}});
        return finish_with_counts(talk, topic, all);
    });
}

Next set_topic_attributes(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    const auto attribute = CMQ_TRY(attribute_to_set(talk));
    if (attribute.front().first == "FifoTopic")
        return refuse(errors::invalid, "Invalid parameter: AttributeName");
    const auto changes = CMQ_TRY(topic_changes(talk, topic, attribute));
    const broker::SetQueueAttributes set{topic, changes};
    auto storing = finish_with(broker::Command{topics_of(talk), set});
    if (attribute.front().first != "DeliveryPolicy") return storing;
    CMQ_TRY(talk.permits(set));
    return after_applying_delivery(talk, topic, attribute.front().second, storing);
}

/// For the actions on tags, which have an error of their own.
Next ask_for_tags(Talk& talk, std::function<Next(std::string_view topic, const Json& tags)> then) {
    const auto topic = CMQ_TRY(topic_in(talk, "ResourceArn"));
    return ask<broker::QueueView>(broker::Query{topics_of(talk), broker::GetQueue{topic}},
                                  {&errors::no_resource, "The topic does not exist."},
                                  [topic, then](const broker::QueueView& view) {
                                      return then(topic, labels_of(view.attributes, tag_label));
                                  });
}

Checked<void> permits_tagging(const Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk, "ResourceArn"));
    return talk.permits(broker::SetQueueAttributes{topic, {}});
}

Next tag_resource(Talk& talk) {
    CMQ_TRY(permits_tagging(talk));
    return ask_for_tags(talk, [&talk](std::string_view topic, const Json& present) -> Next {
        const auto tags = CMQ_TRY(listed_tags(talk));
        broker::SetQueueAttributes set{topic, {}};
        CMQ_TRY(add_tags(talk, set.attributes, tags, present));
        return finish_with(broker::Command{topics_of(talk), set}, Json::object());
    });
}

Next untag_resource(Talk& talk) {
    CMQ_TRY(permits_tagging(talk));
    return ask_for_tags(talk, [&talk](std::string_view topic, const Json&) -> Next {
        const auto changes = CMQ_TRY(without_tags(talk));
        return finish_with(
            broker::Command{topics_of(talk), broker::SetQueueAttributes{topic, changes}},
            Json::object());
    });
}

Next list_tags_for_resource(Talk& talk) {
    return ask_for_tags(talk, [](std::string_view, const Json& tags) -> Next {
        auto list = Json::array();
        for (const auto& [key, value] : tags.items())
            list.push_back({{"Key", key}, {"Value", value}});
        return finish({{"Tags", list}});
    });
}

// Subscriptions.

Checked<broker::SubscriptionName> subscription_in(const Talk& talk) {
    const auto parts =
        split(name_in(CMQ_TRY(talk.input().required("SubscriptionArn")), "sns").value_or(""), ':');
    if (parts.size() == 2 && broker::is_topic_name(parts[0]) && has_only(parts[1], "-_"))
        return broker::SubscriptionName{parts[0], parts[1]};
    return refuse(
        errors::invalid,
        "Invalid parameter: SubscriptionArn Reason: it must be the ARN of a subscription.");
}

/// Subscriptions made through another API may have protocols that SNS does not have.
Json subscription_of(const Talk& talk, std::string_view topic,
                     const broker::SubscriptionView& view) {
    const bool is_queue = view.protocol == broker::Protocol::queue;
    const bool is_web = view.protocol == broker::Protocol::http;
    Json all{{"SubscriptionArn", talk.arn_of("sns", topic) + ':' + view.name},
             {"TopicArn", talk.arn_of("sns", topic)},
             {"Owner", talk.scope.account()},
             {"Protocol", is_queue ? "sqs"
                          : is_web ? view.address.substr(0, view.address.find(':'))
                                   : "cmq"},
             {"Endpoint", is_queue ? talk.arn_of("sqs", view.address) : shown_endpoint(view)}};
    show_written_arns(view.attributes.kept, all);
    return all;
}

/// A subscription that its endpoint has ended does not exist for SNS.
Step ask_for_subscription(const Talk& talk, broker::SubscriptionName named,
                          const std::function<Next(const broker::SubscriptionView&)>& then) {
    return ask<broker::SubscriptionView>(
        broker::Query{talk.space, broker::GetSubscription{named.topic, named.name}},
        [then](const broker::SubscriptionView& view) -> Next {
            if (view.attributes.confirmation != broker::confirmation::unsubscribed)
                return then(view);
            return refuse({broker::Reason::subscription_missing, {}});
        });
}

/// Checks what only SNS limits. The broker checks the rest, and knows the scope.
Checked<void> check_filter_policy(std::string_view text) {
    if (text.size() > broker::policy_bytes_max)
        return refuse(errors::invalid, "FilterPolicy may have 16384 bytes.");
    const auto policy = broker::Policy::parse(text, true);
    const auto checked = policy ? policy->check_limits_of_sns() : Status{};
    if (checked) return {};
    return refuse(errors::invalid, "Invalid parameter: FilterPolicy: " + checked.error().message);
}

Checked<broker::SetSubscription> subscription_changes(Talk& talk, std::string_view topic,
                                                      const Input::Pairs& attributes) {
    broker::SetSubscription set;
    for (const auto& [name, value] : attributes)
        if (name == "RawMessageDelivery") {
            set.content = CMQ_TRY(truth_in(name, value)) ? broker::Content::simplified
                                                         : broker::Content::envelope;
        } else if (name == "RedrivePolicy") {
            CMQ_TRY(set_redrive_policy(talk, topic, value, set.attributes));
        } else if (name == "FilterPolicy") {
            CMQ_TRY(check_filter_policy(value));
            set.policy = value == "{}" ? "" : value;
        } else if (name == "FilterPolicyScope") {
            if (value != "MessageAttributes" && value != "MessageBody")
                return refuse(errors::invalid,
                              "FilterPolicyScope must be MessageAttributes or MessageBody.");
            set.policy_of_body = value == "MessageBody";
        } else if (name == "DeliveryPolicy" && talk.is_strict_about(leniency("delivery_ranges"))) {
            CMQ_TRY(check_delivery_ranges("", value));
        } else if (!is_kept_for_subscription(name)) {
            return refuse(errors::invalid,
                          "Here a subscription has no attribute " + quoted_text(name) + '.');
        }
    return set;
}

/// Returns the queue that gets the messages for `endpoint`.
Checked<std::string> subscribed_queue(std::string_view topic, std::string_view protocol,
                                      std::string_view endpoint) {
    if (protocol != "sqs") return inbox_for(protocol, endpoint);
    const auto queue = name_in(endpoint, "sqs");
    if (!queue || !broker::is_queue_name(*queue))
        return refuse(errors::invalid,
                      "Invalid parameter: SQS endpoint ARN. Endpoint must be the ARN of a queue.");
    if (broker::is_fifo_name(*queue) && !broker::is_fifo_name(topic))
        return refuse(errors::invalid, "A FIFO queue can subscribe only to a FIFO topic.");
    return std::string(*queue);
}

/// Accepts a number in E.164 form, whose digits may have single separators between them.
Checked<void> check_phone_number(std::string_view endpoint) {
    const auto number = endpoint.substr(endpoint.starts_with('+') ? 1 : 0);
    const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
    const auto are_separators = [&](char a, char b) { return !is_digit(a) && !is_digit(b); };
    const auto digits = std::ranges::count_if(number, is_digit);
    if (digits >= 2 && digits <= 15 && number[0] != '0' && is_digit(number[0]) &&
        is_digit(number.back()) &&
        std::ranges::adjacent_find(number, are_separators) == number.end())
        return {};
    return refuse(errors::invalid,
                  "Invalid SMS endpoint: " + protocol::echo(endpoint) +
                      ". Give up to 15 digits with a country code, such as +12025550100.");
}

/// For a subscription that SNS has not made for HTTP or HTTPS.
void note_needless_delivery(Talk& talk, const Input::Pairs& attributes) {
    for (const auto& [name, value] : attributes)
        if (name == "DeliveryPolicy" && !value.empty())
            talk.unapplied = "DeliveryPolicy is for the protocols http and https of SNS";
}

Next subscribe(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    const auto protocol = CMQ_TRY(talk.input().required("Protocol"));
    const bool is_web = protocol == "http" || protocol == "https";
    const bool is_inbox = talk.development && has_inbox(protocol);
    if (protocol != "sqs" && !is_web && !is_inbox)
        return refuse(errors::invalid,
                      "Protocol must be sqs, http or https here. A development broker also takes "
                      "email, email-json, sms and lambda.");
    if (protocol != "sqs" && broker::is_fifo_name(topic))
        return refuse(errors::invalid, "Invalid protocol type: a FIFO topic delivers only to sqs.");
    const auto attributes = CMQ_TRY(talk.input().map_of_texts("Attributes"));
    const auto given = CMQ_TRY(subscription_changes(talk, topic, attributes));
    if (is_web) return subscribe_by_web(talk, topic, protocol, given);
    note_needless_delivery(talk, attributes);
    const auto endpoint = CMQ_TRY(talk.input().required("Endpoint"));
    if (protocol == "sms" && talk.is_strict_about(leniency("phone_number")))
        CMQ_TRY(check_phone_number(endpoint));
    const auto queue = talk.keep(CMQ_TRY(subscribed_queue(topic, protocol, endpoint)));
    CMQ_TRY(check_redrive_order(queue, given.attributes));
    const auto name = talk.keep(is_inbox ? std::string(protocol) + '-' +
                                               hex_sha256(endpoint).substr(0, inbox_digest_digits)
                                         : subscription_name_for(queue));
    broker::Subscribe command{topic, name, {broker::Protocol::queue, queue, {}}};
    command.attributes = given.attributes;
    command.content = given.content.value_or(broker::Content::envelope);
    command.policy = given.policy.value_or("");
    command.policy_of_body = given.policy_of_body.value_or(false);
    command.may_lack_queue = talk.development;
    command.attributes.kept = CMQ_TRY(kept_by_subscribe(talk));
    CMQ_TRY(talk.permits(command));
    const auto compare = [=, &talk](const broker::SubscriptionView& present) -> Next {
        if (present.protocol != broker::Protocol::queue || present.address != queue)
            return refuse(
                errors::name_taken,
                "The subscription " + present.name +
                    " was made for this queue, but delivers elsewhere now. Delete it first.");
        if (given.content.value_or(present.content) == present.content &&
            !contradicts(present.attributes.kept, attributes) &&
            (!given.policy || is_same_json(*given.policy, present.policy)) &&
            given.policy_of_body.value_or(present.policy_of_body) == present.policy_of_body &&
            has_redrive_policy(present, given.attributes))
            return finish_subscribed(talk, topic, present.name);
        return refuse_other_attributes();
    };
    if (is_inbox) return subscribe_inbox(talk, command, compare);
    return subscribe_queue(talk, command, given, compare);
}

Next confirm_subscription(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    return confirm_by_token(talk, topic);
}

Next unsubscribe(Talk& talk) {
    const auto [topic, name] = CMQ_TRY(subscription_in(talk));
    if (talk.is_link) return unsubscribe_by_link(talk, {topic, name});
    return end_subscription(talk, {topic, name});
}

Next get_subscription_attributes(Talk& talk) {
    const auto named = CMQ_TRY(subscription_in(talk));
    return ask_for_subscription(
        talk, named, [&talk, named](const broker::SubscriptionView& view) -> Next {
            auto all = subscription_of(talk, named.topic, view);
            all["RawMessageDelivery"] =
                view.content == broker::Content::simplified ? "true" : "false";
            const auto& state = view.attributes.confirmation;
            const bool is_pending = state == broker::confirmation::pending;
            all["PendingConfirmation"] = is_pending ? "true" : "false";
            all["ConfirmationWasAuthenticated"] =
                is_pending || state == broker::confirmation::confirmed ? "false" : "true";
            if (const auto redrive = redrive_policy_of(talk, view); !redrive.empty())
                all["RedrivePolicy"] = redrive;
            if (!view.policy.empty()) all["FilterPolicy"] = view.policy;
            if (!view.policy.empty() || view.policy_of_body)
                all["FilterPolicyScope"] =
                    view.policy_of_body ? "MessageBody" : "MessageAttributes";
            show_kept(view.attributes.kept, all);
            if (state.empty()) return finish({{"Attributes", all}});
            return ask_for_topic(
                talk, named.topic,
                [all, present = view](const broker::TopicView& topic) mutable -> Next {
                    show_effective_delivery(topic.queue.attributes, present, all);
                    return finish({{"Attributes", all}});
                });
        });
}

Next set_subscription_attributes(Talk& talk) {
    const auto named = CMQ_TRY(subscription_in(talk));
    const auto attribute = CMQ_TRY(attribute_to_set(talk));
    auto set = CMQ_TRY(subscription_changes(talk, named.topic, attribute));
    set.topic = named.topic;
    set.name = named.name;
    CMQ_TRY(talk.permits(set));
    return ask_for_subscription(
        talk, named, [=, &talk](const broker::SubscriptionView& view) mutable -> Next {
            if (is_kept_for_subscription(attribute.front().first))
                set.attributes.kept = CMQ_TRY(with_kept(talk, view.attributes.kept, attribute));
            const bool is_web_of_sns = !view.attributes.confirmation.empty();
            if (!is_web_of_sns) note_needless_delivery(talk, attribute);
            if (view.protocol == broker::Protocol::queue) {
                if (broker::is_fifo_name(set.topic))
                    CMQ_TRY(check_redrive_order(view.address, set.attributes));
                return finish_with(broker::Command{talk.space, set});
            }
            if (set.content && !is_web_of_sns)
                return refuse(errors::invalid,
                              "RawMessageDelivery is for the subscription of a queue, or one that "
                              "was made through SNS.");
            if (set.content == broker::Content::envelope && set.content != view.content)
                set.content = broker::Content::json;
            set.attributes = with_dead_letters(set.attributes, view.attributes);
            if (!is_web_of_sns || attribute.front().first != "DeliveryPolicy")
                return finish_with(broker::Command{talk.space, set});
            const auto apply = [&talk, set,
                                present = view](const broker::TopicView& topic) -> Next {
                auto whole = set;
                whole.attributes =
                    with_delivery(talk, topic.queue.attributes, present, set.attributes);
                return finish_with(broker::Command{talk.space, whole});
            };
            return ask_for_topic(talk, set.topic, apply);
        });
}

/// A page of the subscriptions of `topics`, after the one with the id `after` in the first topic.
struct Listing {
    std::deque<std::string> topics;
    std::uint64_t after = 0;
    std::uint64_t position = 0;  // of that subscription in its topic, when it was listed
    Json found = Json::array();
    std::optional<std::string> rest{};  // the name from which more topics must be fetched
};

Step list_on(Talk& talk, std::shared_ptr<Listing> listing, std::uint64_t offset = 0);

Step list_more_topics(Talk& talk, const std::shared_ptr<Listing>& listing) {
    const auto first = talk.keep(*std::exchange(listing->rest, {}));
    const auto go_on = [&talk, listing, first](std::vector<std::string> names) -> Next {
        if (names.empty() || names.front() != first) listing->after = listing->position = 0;
        if (names.size() > list_size) {
            listing->rest = names.back();
            names.pop_back();
        }
        listing->topics.assign(names.begin(), names.end());
        return list_on(talk, listing, listing->position);
    };
    return ask_for_names(topics_of(talk), {"", first, list_size + 1}, go_on);
}

/// Reads the first topic from `offset`. Reads overlap by one subscription, which shows whether an
/// unsubscribe has shifted the others meanwhile.
Step list_on(Talk& talk, std::shared_ptr<Listing> listing, std::uint64_t offset) {
    auto& [topics, after, position, found, rest] = *listing;
    if (topics.empty() && rest) return list_more_topics(talk, listing);
    if (topics.empty()) return finish({{"Subscriptions", found}});
    if (found.size() == list_size)
        return finish({{"Subscriptions", found},
                       {"NextToken", topics.front() + ':' + std::to_string(after) + ':' +
                                         std::to_string(position)}});
    const broker::Describe page{
        broker::Kind::subscription, topics.front(), {}, {}, offset, list_size};
    return attempt(
        broker::Query{talk.space, page},
        [&talk, listing, offset](const broker::Outcome& outcome) -> Next {
            const bool is_gone = is_refused(outcome, broker::Reason::topic_missing) &&
                                 !talk.input().find("TopicArn");
            if (!outcome && !is_gone) return refuse(outcome.error());
            const auto list = is_gone ? broker::Described{} : std::get<broker::Described>(*outcome);
            const auto& all = list.subscriptions;
            if (offset > 0 && (all.empty() || all.front().queue.id.value > listing->after))
                return list_on(talk, listing);
            for (const auto& one : all) {
                if (one.queue.id.value <= listing->after) continue;
                if (listing->found.size() == list_size) return list_on(talk, listing);
                listing->after = one.queue.id.value;
                listing->position = offset + static_cast<std::uint64_t>(&one - all.data());
                const auto& state = one.attributes.confirmation;
                if (state == broker::confirmation::unsubscribed) continue;
                listing->found.push_back(subscription_of(talk, listing->topics.front(), one));
                if (state == broker::confirmation::pending)
                    listing->found.back()["SubscriptionArn"] = "PendingConfirmation";
            }
            if (offset + all.size() < list.total)
                return list_on(talk, listing, offset + all.size() - 1);
            listing->topics.pop_front();
            listing->after = listing->position = 0;
            return list_on(talk, listing);
        });
}

/// Lists those of `topic`, or of all topics if that is empty. A token is "topic:id:position". The
/// id outlasts an unsubscribe, and the position spares reading the earlier pages again.
Next list_subscriptions_of(Talk& talk, std::string_view topic) {
    const auto token = CMQ_TRY(talk.input().text("NextToken")).value_or("");
    const auto parts = split(token.empty() ? ":0:0" : token, ':');
    const auto after = parts.size() == 3 ? parse_digits(parts[1]) : std::nullopt;
    const auto position = after ? parse_digits(parts[2]) : std::nullopt;
    if (!after || !position)
        return refuse(errors::invalid, "NextToken is not one that was given out.");
    const auto first = parts[0];
    const auto listing = std::make_shared<Listing>();
    if (topic.empty()) listing->rest = first;
    if (!topic.empty() && topic >= first) listing->topics.emplace_back(topic);
    if (!topic.empty() && topic != first) return list_on(talk, listing);
    listing->after = *after;
    listing->position = *position;
    return list_on(talk, listing, *position);
}

Next list_subscriptions_by_topic(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    return list_subscriptions_of(talk, topic);
}

Next list_subscriptions(Talk& talk) { return list_subscriptions_of(talk, {}); }

// Publishing.

tl::unexpected<Failure> refuse_too_long(const Kind& kind) {
    return refuse(kind,
                  "Invalid parameter: Message too long. A message or batch, with its attributes, "
                  "may have the MaximumMessageSize of the topic: by default 262144 bytes.");
}

/// Takes `step` if the topic allows a request of `bytes`. Only a large one costs a look-up: the
/// broker checks each message, though neither the sum of a batch nor the names of data types.
Step within_size_limit(const Talk& talk, std::string_view topic, std::size_t bytes,
                       const Kind& kind, Step step) {
    if (std::cmp_less_equal(bytes, default_notification_bytes)) return step;
    return ask_for_topic(talk, topic, [bytes, &kind, step](const broker::TopicView& view) -> Next {
        if (std::cmp_greater(bytes, broker::sqs_message_bytes_max(view.queue.attributes)))
            return refuse_too_long(kind);
        return step;
    });
}

/// The queues of a topic that stand in for e-mail, SMS and Lambda.
struct Inboxes {
    std::set<std::string> protocols{};
    std::string note{};  // see inboxes_note
};

/// Passes the inboxes of `topic` to `then`. If the query fails, the publish reports the cause.
Step ask_for_inboxes(Talk& talk, std::string_view topic,
                     const std::function<Next(Talk&, const Inboxes&)>& then,
                     const Inboxes& earlier = {}, std::uint64_t offset = 0) {
    const broker::Describe page{broker::Kind::subscription, topic, {}, {}, offset, list_size};
    return attempt(
        broker::Query{talk.space, page}, [=, &talk](const broker::Outcome& outcome) -> Next {
            if (!outcome) return then(talk, earlier);
            const auto& list = std::get<broker::Described>(*outcome);
            auto inboxes = earlier;
            for (const auto& one : list.subscriptions) {
                const auto protocol = subscription_of(talk, topic, one).value("Protocol", "");
                if (!has_inbox(protocol)) continue;
                inboxes.protocols.insert(protocol);
                inboxes.note += ' ' + one.address + '=' + protocol;
            }
            if (offset + list_size >= list.total) return then(talk, inboxes);
            return ask_for_inboxes(talk, topic, then, inboxes, offset + list_size);
        });
}

/// With the MessageStructure json a message has a text for each protocol. The one for `protocol`
/// becomes its body, and those for web servers and inboxes become notes.
Checked<void> choose_texts(Talk& talk, Input input, const char* protocol, Content& content,
                           const Inboxes& inboxes = {}) {
    const auto structure = CMQ_TRY(input.text("MessageStructure"));
    if (!structure) return {};
    if (content.body.size() > notification_bytes_max) return refuse_too_long(errors::invalid);
    const auto texts = Json::parse(content.body, nullptr, false);
    const auto has = [&](const char* key) {
        return texts.contains(key) && texts.at(key).is_string();
    };
    if (structure != "json" || !has("default"))
        return refuse(errors::invalid,
                      "MessageStructure must be json, and Message a JSON object with a string as "
                      "\"default\".");
    std::size_t other_bytes = 0;
    const auto* for_queues = has(protocol) ? protocol : "default";
    std::vector<const char*> keys{protocol, "default", "http", "https"};
    for (const auto& other : inboxes.protocols) keys.push_back(other.c_str());
    if (!inboxes.note.empty())
        content.properties.attributes.emplace_back(inboxes_note, talk.keep(inboxes.note));
    for (const auto* key : keys) {
        if (!has(key)) continue;
        const auto text = talk.keep(texts.at(key).get<std::string>());
        if (text.empty() || !is_xml_text(text))
            return refuse(errors::invalid,
                          "The text for " + quoted_text(key) +
                              " is empty, or has characters that a message may not have.");
        if (std::string_view(key) == for_queues) {
            content.body = text;
        } else {
            content.properties.attributes.emplace_back(
                talk.keep(std::string(text_note).append(key)), text);
            other_bytes += text.size();
        }
    }
    if (other_bytes <= other_texts_bytes_max) return {};
    return refuse(errors::invalid,
                  "Invalid parameter: Message too long. Apart from the one for queues, its texts "
                  "may have 262144 bytes in all.");
}

/// Returns an empty text if there is none.
Checked<std::string_view> subject_in(Input input) {
    const auto subject = CMQ_TRY(input.text("Subject"));
    if (!subject) return std::string_view();
    if (subject->empty() || characters_in(*subject) > subject_characters_max ||
        has_control_characters(*subject) || !is_xml_text(*subject))
        return refuse(
            errors::invalid,
            "Invalid parameter: Subject. It has 1 to 100 characters, and no control characters.");
    return *subject;
}

/// A message that no subscription wants is no error.
Checked<Work> publishing(Talk& talk, std::string_view topic, Input input, const Inboxes& inboxes) {
    const bool is_fifo = broker::is_fifo_name(topic);
    auto content = CMQ_TRY(content_in(talk, input, "Message", is_fifo));
    const auto attribute_bytes = content.bytes - content.body.size();
    CMQ_TRY(choose_texts(talk, input, "sqs", content, inboxes));
    const auto subject = CMQ_TRY(subject_in(input));
    const auto id = talk.keep(talk.new_uuid());
    auto envelope = envelope_of({id, talk.arn_of("sns", topic), talk.origin, subject, talk.now},
                                content.body, content.properties);
    if (content.bytes <= notification_bytes_max &&
        envelope.size() + attribute_bytes > broker::answer_bytes_max)
        return refuse(errors::invalid,
                      "Invalid parameter: Message too long. Its JSON envelope and its attributes "
                      "may have 2097152 bytes in all.");
    content.properties.attributes.emplace_back(notification_note, id);
    broker::Publish command{topic,
                            content.dedup_id,
                            content.properties,
                            {content.body, talk.keep(std::move(envelope))}};
    command.dedup_by = content.dedup_by;
    command.has_envelope = true;
    const auto result = [id, is_fifo](const broker::Outcome& outcome) -> Checked<Texts> {
        const bool is_unwanted = is_refused(outcome, broker::Reason::nobody_subscribes) ||
                                 is_refused(outcome, broker::Reason::nothing_matches);
        if (is_refused(outcome, broker::Reason::out_of_range) && outcome.error().field == "dedupBy")
            return refuse_without_dedup_id("topic");
        if (is_refused(outcome, broker::Reason::body_too_large))
            return refuse_too_long(errors::invalid);
        if (!outcome && !is_unwanted) return refuse(outcome.error());
        Texts all{{"MessageId", std::string(id)}};
        if (is_fifo)
            all.emplace_back("SequenceNumber",
                             sequence_number_of(outcome ? std::get<broker::Sent>(*outcome).first
                                                        : broker::MessageId{}));
        return all;
    };
    return Work{std::move(command), result, is_fifo ? content.properties.group : "", content.bytes};
}

/// Sends an SMS to the inbox of its number. The envelope has that number in place of a topic.
Next publish_to_phone(Talk& talk) {
    if (!talk.development)
        return refuse(errors::invalid,
                      "Invalid parameter: PhoneNumber Reason: this broker sends no SMS. A "
                      "development broker puts them into a queue.");
    const auto number = CMQ_TRY(talk.input().required("PhoneNumber"));
    if (talk.is_strict_about(leniency("phone_number"))) CMQ_TRY(check_phone_number(number));
    const auto inbox = talk.keep(CMQ_TRY(inbox_for("sms", number)));
    auto content = CMQ_TRY(content_in(talk, talk.input(), "Message", false));
    if (std::cmp_greater(content.bytes, default_notification_bytes))
        return refuse_too_long(errors::invalid);
    CMQ_TRY(choose_texts(talk, talk.input(), "sms", content));
    if (characters_in(content.body) > sms_characters_max)
        return refuse(errors::invalid,
                      "Invalid parameter: Message too long. An SMS may have 1600 characters.");
    const auto id = talk.new_uuid();
    Json envelope{{"Type", "Notification"},
                  {"MessageId", id},
                  {"PhoneNumber", number},
                  {"Message", content.body},
                  {"Timestamp", to_rfc3339(talk.now)}};
    for (const auto& one : content.attributes)
        envelope["MessageAttributes"][std::string(one.name)] = {{"Type", one.type},
                                                                {"Value", one.text()}};
    const broker::Send send{inbox, 0, {}, {talk.keep(to_text(envelope))}};
    CMQ_TRY(talk.permits(send));
    return after_creating_inbox(
        talk, inbox, finish_with(broker::Command{talk.space, send}, {{"MessageId", id}}));
}

Checked<std::string_view> target_in(const Talk& talk) {
    return topic_in(talk, talk.input().find("TargetArn") ? "TargetArn" : "TopicArn");
}

Next publish_to_topic(Talk& talk, const Inboxes& inboxes) {
    const auto topic = CMQ_TRY(target_in(talk));
    auto work = CMQ_TRY(publishing(talk, topic, talk.input(), inboxes));
    const auto bytes = work.bytes;
    return within_size_limit(
        talk, topic, bytes, errors::invalid,
        after_checking_policies(talk, topic, finish_with(talk, std::move(work))));
}

Next publish(Talk& talk) {
    const auto input = talk.input();
    if (!input.find("TargetArn") && !input.find("TopicArn") && input.find("PhoneNumber"))
        return publish_to_phone(talk);
    if (!talk.development || !input.find("MessageStructure")) return publish_to_topic(talk, {});
    const auto topic = CMQ_TRY(target_in(talk));
    return ask_for_inboxes(talk, topic, publish_to_topic);
}

Next publish_entries(Talk& talk, const Inboxes& inboxes) {
    const auto topic = CMQ_TRY(topic_in(talk));
    std::size_t bytes = 0;
    const auto work_of = [&](Input entry) {
        auto work = publishing(talk, topic, entry, inboxes);
        if (work) bytes += work->bytes;
        return work;
    };
    auto step =
        CMQ_TRY(finish_batch(talk, "PublishBatchRequestEntries", notification_bytes_max, work_of));
    return within_size_limit(talk, topic, bytes, errors::long_batch,
                             after_checking_policies(talk, topic, std::move(step)));
}

Next publish_batch(Talk& talk) {
    const auto topic = CMQ_TRY(topic_in(talk));
    const auto entries = CMQ_TRY(talk.input().objects("PublishBatchRequestEntries"));
    const auto is_structured = [](Input one) { return one.find("MessageStructure") != nullptr; };
    if (!talk.development || std::ranges::none_of(entries, is_structured))
        return publish_entries(talk, {});
    return ask_for_inboxes(talk, topic, publish_entries);
}

}  // namespace

std::span<const Action> topic_actions() {
    static constexpr std::array all{
        Action{"Publish", publish, "PublishMessage"},
        Action{"PublishBatch", publish_batch, "BatchPublishMessage"},
        Action{"CreateTopic", create_topic, "CreateTopic"},
        Action{"DeleteTopic", delete_topic, "DeleteTopic"},
        Action{"ListTopics", list_topics, "ListTopic"},
        Action{"GetTopicAttributes", get_topic_attributes, "GetTopicAttributes"},
        Action{"SetTopicAttributes", set_topic_attributes, "SetTopicAttributes"},
        Action{"AddPermission", add_permission, "SetTopicAttributes"},
        Action{"RemovePermission", remove_permission, "SetTopicAttributes"},
        Action{"TagResource", tag_resource, "SetTopicAttributes"},
        Action{"UntagResource", untag_resource, "SetTopicAttributes"},
        Action{"ListTagsForResource", list_tags_for_resource, "GetTopicAttributes"},
        Action{"Subscribe", subscribe, "Subscribe"},
        Action{"ConfirmSubscription", confirm_subscription, "SetSubscriptionAttributes"},
        Action{"Unsubscribe", unsubscribe, "Unsubscribe"},
        Action{"GetSubscriptionAttributes", get_subscription_attributes,
               "GetSubscriptionAttributes"},
        Action{"SetSubscriptionAttributes", set_subscription_attributes,
               "SetSubscriptionAttributes"},
        Action{"ListSubscriptionsByTopic", list_subscriptions_by_topic, "ListSubscriptionByTopic"},
        Action{"ListSubscriptions", list_subscriptions, "ListSubscriptionByTopic"},
    };
    return all;
}

}  // namespace cmq::amazon
