#include "amazon/web_subscriptions.h"

#include <algorithm>
#include <string>
#include <utility>

#include "amazon/content.h"
#include "amazon/delivery_policy.h"
#include "amazon/envelope.h"
#include "amazon/kept.h"
#include "amazon/link_token.h"
#include "amazon/queue_subscriptions.h"
#include "amazon/redrive_policy.h"
#include "api/webhook.h"
#include "base/hash.h"
#include "base/text.h"
#include "base/userinfo.h"
#include "broker/catalog/confirmation.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

/// SNS keeps no order, so a message that waits for a retry does not hold up the others.
constexpr std::int64_t web_pushes_at_once = 4;

struct WebEndpoint {
    std::string_view address{};
    std::string_view basic_auth{};  // USER:PASSWORD; empty: none
};

/// Takes the credentials out of "https://USER:PASSWORD@HOST/PATH". No error repeats them.
Checked<WebEndpoint> without_credentials(Talk& talk, std::string_view url) {
    constexpr std::string_view scheme = "https://";
    if (!has_userinfo(url)) return WebEndpoint{url};
    const auto at = url.substr(0, url.find_first_of("/?", scheme.size())).rfind('@');
    if (!url.starts_with(scheme) || at == url.npos)
        return refuse(errors::invalid,
                      "An Endpoint with credentials has the form https://USER:PASSWORD@HOST, with "
                      "both percent-encoded.");
    std::string encoded;  // Unlike in a form, '+' stands for itself.
    for (const char c : url.substr(scheme.size(), at - scheme.size()))
        encoded += c == '+' ? std::string("%2B") : std::string(1, c);
    const auto decoded = protocol::form_decode(encoded);
    if (!decoded || decoded->empty())
        return refuse(errors::invalid, "The credentials in Endpoint must be percent-encoded.");
    return WebEndpoint{talk.keep(std::string(scheme).append(url.substr(at + 1))),
                       talk.keep(*decoded)};
}

Checked<WebEndpoint> web_endpoint_in(Talk& talk, std::string_view protocol_name) {
    const auto given = CMQ_TRY(talk.input().required("Endpoint"));
    if (!given.starts_with(std::string(protocol_name) + "://"))
        return refuse(errors::invalid, "Endpoint must match the specified protocol.");
    if (given.size() > broker::endpoint_bytes_max || !is_xml_text(given))
        return refuse(errors::invalid, "Endpoint must be a URL of up to 500 bytes.");
    const auto endpoint = CMQ_TRY(without_credentials(talk, given));
    const auto url = parse_url(endpoint.address);
    if (!url) return refuse(errors::invalid, "Endpoint is not a URL: " + url.error().message + '.');
    if (broker::is_redacted_url(endpoint.address))
        return refuse(errors::invalid,
                      "Endpoint has *** in place of its path; give the whole URL.");
    if (talk.options->refuses_host && talk.options->refuses_host(url->host))
        return refuse(errors::not_authorized,
                      "Not authorized to subscribe internal endpoints. The broker's setting "
                      "push.private_networks allows them.");
    return endpoint;
}

Checked<std::string_view> links_for(Talk& talk, std::string_view topic, std::string_view name,
                                    std::string nonce) {
    const LinkToken token{std::string(name), std::move(nonce), talk.client->id};
    auto text = token.signed_for(topic, *talk.client);
    return talk.keep(Links{talk.arn_of("sns", topic), std::move(text), talk.origin}.text());
}

std::string nonce_of(const broker::SubscriptionView& view) {
    return LinkToken::parse(Links::parse(view.attributes.links).token).value_or(LinkToken{}).nonce;
}

bool is_token_of(const LinkToken& token, const broker::SubscriptionView& view) {
    const auto nonce = nonce_of(view);
    return !nonce.empty() && auth::equal_in_constant_time(token.nonce, nonce);
}

/// Returns a parameter that is a boolean; false if it is not given.
Checked<bool> is_switched_on(const Talk& talk, std::string_view name) {
    const auto value = CMQ_TRY(talk.input().text(name));
    return truth_in(name, value.value_or("false"));
}

Json arn_result(const Talk& talk, std::string_view topic, std::string_view name) {
    return {{"SubscriptionArn", (talk.arn_of("sns", topic) + ':').append(name)}};
}

Step set_confirmation(const Talk& talk, broker::SubscriptionName named, std::string_view state,
                      Json result) {
    broker::SetSubscription set{named.topic, named.name};
    set.attributes.confirmation = state;
    return finish_with(broker::Command{talk.space, set}, std::move(result));
}

/// Returns whether `view` has all the attributes that are `given`.
bool has_given_settings(const broker::SubscriptionView& view,
                        const broker::SetSubscription& given) {
    const bool is_raw = view.content == broker::Content::simplified;
    return (!given.content || (given.content == broker::Content::simplified) == is_raw) &&
           (!given.policy || is_same_json(*given.policy, view.policy)) &&
           given.policy_of_body.value_or(view.policy_of_body) == view.policy_of_body &&
           has_redrive_policy(view, given.attributes);
}

/// Subscribing again repeats the request for confirmation, and renews the links and credentials.
Next subscribe_again(Talk& talk, const broker::Subscribe& command,
                     const broker::SetSubscription& given, const broker::SubscriptionView& present,
                     const Json& if_pending) {
    const auto& state = present.attributes.confirmation;
    if (state == broker::confirmation::unsubscribed)
        return after_removing(
            {broker::Command{talk.space, broker::Unsubscribe{command.topic, command.name}}},
            finish_with(broker::Command{talk.space, command}, if_pending));
    if (state.empty() || present.address != command.to.address)
        return refuse(errors::name_taken, "The subscription " + present.name +
                                              " was made for this endpoint, but was changed "
                                              "through another API. Delete it first.");
    const auto attributes = CMQ_TRY(talk.input().map_of_texts("Attributes"));
    if (!has_given_settings(present, given) || contradicts(present.attributes.kept, attributes))
        return refuse_other_attributes();
    broker::SetSubscription set{command.topic, command.name};
    set.attributes.links = CMQ_TRY(links_for(talk, command.topic, command.name, nonce_of(present)));
    set.attributes.basic_auth = command.attributes.basic_auth;
    return finish_with(broker::Command{talk.space, set},
                       state == broker::confirmation::pending
                           ? if_pending
                           : arn_result(talk, command.topic, command.name));
}

Step add_web_subscription(Talk& talk, const broker::Subscribe& command,
                          const broker::SetSubscription& given, const Json& result) {
    const auto again = [&talk, command, given, result](const broker::SubscriptionView& present) {
        return subscribe_again(talk, command, given, present, result);
    };
    const broker::Query query{talk.space, broker::GetSubscription{command.topic, command.name}};
    return attempt(broker::Command{talk.space, command},
                   [query, again, result](const broker::Outcome& outcome) -> Next {
                       if (is_refused(outcome, broker::Reason::subscription_exists))
                           return ask<broker::SubscriptionView>(query, again);
                       if (!outcome) return refuse(outcome.error());
                       return finish(result);
                   });
}

struct ConfirmationCounts {
    std::uint64_t confirmed = 0, pending = 0, deleted = 0;
};

Step count_on(Talk& talk, std::string_view topic, const Json& attributes,
              ConfirmationCounts counts) {
    broker::Describe page{broker::Kind::subscription, topic, {}};
    page.offset = counts.confirmed + counts.pending + counts.deleted;
    page.limit = broker::subscription_page_max;
    const auto add = [&talk, topic, attributes, counts,
                      offset = page.offset](const broker::Described& found) -> Next {
        auto sum = counts;
        for (const auto& one : found.subscriptions) {
            const auto& state = one.attributes.confirmation;
            ++(state == broker::confirmation::pending        ? sum.pending
               : state == broker::confirmation::unsubscribed ? sum.deleted
                                                             : sum.confirmed);
        }
        if (!found.subscriptions.empty() && offset + found.subscriptions.size() < found.total)
            return count_on(talk, topic, attributes, sum);
        auto all = attributes;
        all["SubscriptionsConfirmed"] = std::to_string(sum.confirmed);
        all["SubscriptionsPending"] = std::to_string(sum.pending);
        all["SubscriptionsDeleted"] = std::to_string(sum.deleted);
        return finish({{"Attributes", all}});
    };
    return ask<broker::Described>(broker::Query{talk.space, page}, add);
}

}  // namespace

Next subscribe_by_web(Talk& talk, std::string_view topic, std::string_view protocol,
                      const broker::SetSubscription& given) {
    const auto endpoint = CMQ_TRY(web_endpoint_in(talk, protocol));
    const bool wants_arn = CMQ_TRY(is_switched_on(talk, "ReturnSubscriptionArn"));
    const auto name = talk.keep("web-" + hex_sha256(endpoint.address).substr(0, 24));
    broker::Subscribe command{topic, name, {broker::Protocol::http, endpoint.address, {}}};
    command.retry = broker::Retry::backoff;
    if (given.content == broker::Content::simplified) command.content = broker::Content::simplified;
    command.policy = given.policy.value_or("");
    command.policy_of_body = given.policy_of_body.value_or(false);
    auto& attributes = command.attributes = with_dead_letters(given.attributes, {});
    attributes.kept = CMQ_TRY(kept_by_subscribe(talk));
    attributes.sns_rules = true;
    attributes.parallel = web_pushes_at_once;
    attributes.final_4xx = true;
    attributes.confirmation = broker::confirmation::pending;
    attributes.links = CMQ_TRY(links_for(talk, topic, name, talk.new_uuid()));
    if (!endpoint.basic_auth.empty()) attributes.basic_auth = endpoint.basic_auth;
    auto result = arn_result(talk, topic, name);
    if (!wants_arn) result["SubscriptionArn"] = "pending confirmation";
    CMQ_TRY(talk.permits(command));
    const auto add = [&talk, command, given, result](const broker::TopicView& view) -> Next {
        auto whole = command;
        whole.attributes = with_delivery(talk, view.queue.attributes, {}, command.attributes);
        return add_web_subscription(talk, whole, given, result);
    };
    return ask<broker::TopicView>(broker::Query{talk.space, broker::GetTopic{topic}}, add);
}

Next confirm_by_token(Talk& talk, std::string_view topic) {
    const auto token = LinkToken::parse(CMQ_TRY(talk.input().required("Token")));
    if (!token || !broker::is_plain_name(token->subscription)) return refuse_token();
    const bool is_owner_only = CMQ_TRY(is_switched_on(talk, "AuthenticateOnUnsubscribe"));
    if (is_owner_only && talk.is_link)
        return refuse(errors::not_authorized, "AuthenticateOnUnsubscribe needs a signed request.");
    const auto wanted = is_owner_only  ? broker::confirmation::owner_only
                        : talk.is_link ? broker::confirmation::confirmed
                                       : broker::confirmation::authenticated;
    const broker::SubscriptionName named{topic, talk.keep(token->subscription)};
    CMQ_TRY(talk.permits(broker::SetSubscription{topic, named.name}));
    const auto confirm = [&talk, named, wanted, is_owner_only,
                          claim = *token](const broker::Outcome& outcome) -> Next {
        if (is_refused(outcome, broker::Reason::subscription_missing)) return refuse_token();
        if (!outcome) return refuse(outcome.error());
        const auto& view = std::get<broker::SubscriptionView>(*outcome);
        if (!is_token_of(claim, view)) return refuse_token();
        // A link is not signed, so it names no region.
        Json result{
            {"SubscriptionArn", Links::parse(view.attributes.links).topic_arn + ':' + view.name}};
        if (!broker::confirmation::is_missing(view.attributes.confirmation) && !is_owner_only)
            return finish(std::move(result));
        return set_confirmation(talk, named, wanted, std::move(result));
    };
    return attempt(broker::Query{talk.space, broker::GetSubscription{topic, named.name}}, confirm);
}

Next unsubscribe_by_link(Talk& talk, broker::SubscriptionName named) {
    const auto token = LinkToken::parse(CMQ_TRY(talk.input().required("Token")));
    if (!token || token->subscription != named.name) return refuse_token();
    const auto end = [&talk, named, claim = *token](const broker::Outcome& outcome) -> Next {
        if (is_refused(outcome, broker::Reason::subscription_missing)) return finish();
        if (!outcome) return refuse(outcome.error());
        const auto& view = std::get<broker::SubscriptionView>(*outcome);
        if (!is_token_of(claim, view)) return refuse_token();
        const auto& state = view.attributes.confirmation;
        if (state == broker::confirmation::owner_only)
            return refuse(errors::not_authorized,
                          "This subscription can be ended only by a signed request.");
        if (state == broker::confirmation::unsubscribed) return finish();
        return set_confirmation(talk, named, broker::confirmation::unsubscribed, Json());
    };
    return attempt(broker::Query{talk.space, broker::GetSubscription{named.topic, named.name}},
                   end);
}

std::string shown_endpoint(const broker::SubscriptionView& view) {
    const auto& credentials = view.attributes.basic_auth;
    auto url = view.address;
    if (view.attributes.confirmation.empty() || credentials.empty()) return url;
    const auto user = credentials == broker::redacted
                          ? credentials
                          : protocol::form_encode(credentials.substr(0, credentials.find(':')));
    return url.insert(std::min(url.find("://") + 3, url.size()), user + ":****@");
}

Step finish_with_counts(Talk& talk, std::string_view topic, const Json& attributes) {
    return count_on(talk, topic, attributes, {});
}

}  // namespace cmq::amazon
