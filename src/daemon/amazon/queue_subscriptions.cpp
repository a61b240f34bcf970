#include "amazon/queue_subscriptions.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/text.h"

namespace cmq::amazon {
namespace {

/// One request, while it looks through the subscriptions of its topic.
struct QueueSubscribing {
    broker::Subscribe command;
    broker::SetSubscription given;
    CompareSubscription compare;
};

/// Makes a Subscribe or SetSubscription.
template <class Subscribing>
Step attempt_with_sns_rules(const Talk& talk, Subscribing command,
                            const std::function<Next(const broker::Outcome&)>& then) {
    command.attributes.sns_rules = true;
    return attempt(broker::Command{talk.space, command}, then);
}

Step add_queue_subscription(const Talk& talk, const std::shared_ptr<QueueSubscribing>& request) {
    return attempt_with_sns_rules(
        talk, request->command, [&talk, request](const broker::Outcome& outcome) -> Next {
            const broker::GetSubscription named{request->command.topic, request->command.name};
            if (is_refused(outcome, broker::Reason::subscription_exists))  // made meanwhile
                return ask<broker::SubscriptionView>(broker::Query{talk.space, named},
                                                     request->compare);
            if (!outcome) return refuse(outcome.error());
            return finish_subscribed(talk, named.topic, named.name);
        });
}

/// The subscription keeps its name, and its filter policy unless the request has one. Its payload
/// format is that of the request, because the application has to parse it.
Step take_over_subscription(Talk& talk, const QueueSubscribing& request,
                            const broker::SubscriptionView& present) {
    auto set = request.given;
    set.topic = request.command.topic;
    set.name = talk.keep(present.name);
    if (!request.command.may_lack_queue) set.to = request.command.to;  // The queue must then exist.
    set.content = request.command.content;
    set.attributes = request.command.attributes;
    if (set.policy) set.policy_of_body = request.command.policy_of_body;
    auto done = finish_subscribed(talk, set.topic, set.name);
    return attempt_with_sns_rules(talk, set, [done](const broker::Outcome& outcome) -> Next {
        if (!outcome) return refuse(outcome.error());
        return done;
    });
}

/// Tags and binding keys select nothing that SNS publishes, and a temporary subscription ends.
bool can_be_taken_over(const broker::SubscriptionView& view) {
    return view.tags.empty() && view.bindings.empty() && view.lifetime == 0;
}

/// Goes on with the subscriptions that the request may mean.
Step look_for_queue_subscription(Talk& talk, const std::shared_ptr<QueueSubscribing>& request) {
    const auto& command = request->command;
    const auto look = [&talk, request, &command](const broker::Described& found) -> Next {
        const broker::SubscriptionView* to_take_over = nullptr;
        for (const auto& one : found.subscriptions) {
            const bool delivers_there =
                one.protocol == broker::Protocol::queue && one.address == command.to.address;
            if (one.name == command.name || (delivers_there && one.attributes.sns_rules))
                return request->compare(one);
            if (delivers_there && can_be_taken_over(one) && !to_take_over) to_take_over = &one;
        }
        if (to_take_over) return take_over_subscription(talk, *request, *to_take_over);
        return add_queue_subscription(talk, request);
    };
    const broker::FindSubscriptions question{command.topic, command.name, command.to.address};
    return ask<broker::Described>(broker::Query{talk.space, question}, look);
}

Step end_by_queue(Talk& talk, broker::SubscriptionName named, std::uint64_t offset) {
    broker::Describe page{broker::Kind::subscription, named.topic, {}};
    page.offset = offset;
    page.limit = broker::subscription_page_max;
    const auto look = [&talk, named, offset](const broker::Outcome& outcome) -> Next {
        if (is_refused(outcome, broker::Reason::topic_missing)) return finish();
        if (!outcome) return refuse(outcome.error());
        const auto& found = std::get<broker::Described>(*outcome);
        for (const auto& one : found.subscriptions)
            if (one.protocol == broker::Protocol::queue &&
                one.content == broker::Content::envelope &&
                subscription_name_for(one.address) == named.name)
                return after_removing(
                    {broker::Command{talk.space,
                                     broker::Unsubscribe{named.topic, talk.keep(one.name)}}},
                    finish());
        const auto next = offset + found.subscriptions.size();
        if (next == offset || next >= found.total) return finish();
        return end_by_queue(talk, named, next);
    };
    return attempt(broker::Query{talk.space, page}, look);
}

}  // namespace

Step end_subscription(Talk& talk, broker::SubscriptionName named) {
    return attempt(broker::Command{talk.space, broker::Unsubscribe{named.topic, named.name}},
                   [&talk, named](const broker::Outcome& outcome) -> Next {
                       if (is_refused(outcome, broker::Reason::subscription_missing))
                           return end_by_queue(talk, named, 0);
                       if (outcome || is_refused(outcome, broker::Reason::topic_missing))
                           return finish();
                       return refuse(outcome.error());
                   });
}

Step finish_subscribed(const Talk& talk, std::string_view topic, std::string_view name) {
    return finish({{"SubscriptionArn", (talk.arn_of("sns", topic) + ':').append(name)}});
}

Step subscribe_queue(Talk& talk, const broker::Subscribe& command,
                     const broker::SetSubscription& given, CompareSubscription compare) {
    return look_for_queue_subscription(talk, std::make_shared<QueueSubscribing>(QueueSubscribing{
                                                 command, given, std::move(compare)}));
}

tl::unexpected<Failure> refuse_other_attributes() {
    return refuse(errors::name_taken,
                  "Invalid parameter: Attributes Reason: Subscription already exists with "
                  "different attributes. Change them with SetSubscriptionAttributes.");
}

bool has_inbox(std::string_view protocol_name) {
    return protocol_name == "email" || protocol_name == "email-json" || protocol_name == "sms" ||
           protocol_name == "lambda";
}

Checked<std::string> inbox_for(std::string_view protocol_name, std::string_view endpoint) {
    if (endpoint.size() > broker::endpoint_bytes_max || !is_xml_text(endpoint))
        return refuse(errors::invalid, "Endpoint must be a text of up to 500 bytes.");
    if (protocol_name == "lambda") {
        constexpr std::string_view kind = "function:";
        endpoint = name_in(endpoint, "lambda").value_or("");
        if (!endpoint.starts_with(kind) || endpoint == kind)
            return refuse(errors::invalid, "Endpoint must be the ARN of a function.");
        endpoint.remove_prefix(kind.size());
    } else if (protocol_name == "sms") {
        if (endpoint.starts_with('+')) endpoint.remove_prefix(1);
        if (endpoint.empty() || endpoint.find_first_not_of("0123456789-./") != endpoint.npos)
            return refuse(errors::invalid,
                          "Invalid SMS endpoint: give a number such as +15550100.");
    } else if (!has_inbox(protocol_name) || endpoint.find('@') == endpoint.npos) {
        return refuse(errors::invalid, "Endpoint must be an e-mail address.");
    }
    auto name = std::string(protocol_name) + '-' + lower(endpoint);
    std::ranges::replace_if(
        name,
        [](char c) {
            return !has_only({&c, 1}, "_");
        },
        '-');
    return name.substr(0, broker::name_bytes_max);
}

Next after_creating_inbox(const Talk& talk, std::string_view inbox, const Step& step) {
    broker::CreateQueue create{inbox, {}};
    create.attributes.max_message_bytes = broker::max_message_bytes.most;
    CMQ_TRY(talk.permits(create));
    return attempt(broker::Command{talk.space, create},
                   [step](const broker::Outcome& outcome) -> Next {
                       if (outcome || is_refused(outcome, broker::Reason::queue_exists))
                           return step;
                       return refuse(outcome.error());
                   });
}

Next subscribe_inbox(Talk& talk, const broker::Subscribe& command, CompareSubscription compare) {
    const auto request =
        std::make_shared<QueueSubscribing>(QueueSubscribing{command, {}, std::move(compare)});
    const auto step = CMQ_TRY(
        after_creating_inbox(talk, command.to.address, add_queue_subscription(talk, request)));
    // A topic that does not exist must leave no queue behind.
    return ask<broker::TopicView>(broker::Query{talk.space, broker::GetTopic{command.topic}},
                                  [step](const broker::TopicView&) -> Next { return step; });
}

}  // namespace cmq::amazon
