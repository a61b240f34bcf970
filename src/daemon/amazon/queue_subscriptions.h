// amazon/queue_subscriptions.h: Subscribe of SNS for a queue, which may be subscribed already.
//
// In SNS a topic has one subscription for each queue. So Subscribe takes over one that another API
// made, for example from a seed file; with a second one, each message would arrive twice.
//
// A development broker also takes e-mail addresses, phone numbers and functions. Each has an inbox:
// an ordinary queue that is subscribed in its place.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "amazon/action.h"
#include "api/attributes.h"

namespace cmq::amazon {

/// Returns the result of Subscribe.
Step finish_subscribed(const Talk& talk, std::string_view topic, std::string_view name);

/// For a Subscribe that is repeated with other attributes. Libraries recognise it by its text.
tl::unexpected<Failure> refuse_other_attributes();

/// Decides about a subscription that SNS has made or taken over before.
using CompareSubscription = std::function<Next(const broker::SubscriptionView&)>;

/// Carries out `command`, unless the queue is subscribed already. `given` has the attributes that
/// the request names.
Step subscribe_queue(Talk& talk, const broker::Subscribe& command,
                     const broker::SetSubscription& given, CompareSubscription compare);

bool has_inbox(std::string_view protocol_name);
/// Its subscription is named after the protocol and a digest of the endpoint.
inline constexpr std::size_t inbox_digest_digits = 24;
bool is_inbox_subscription(const broker::SubscriptionView& view);
/// Returns the name of the inbox, such as "email-ann-example-com". errors  invalid.
Checked<std::string> inbox_for(std::string_view protocol_name, std::string_view endpoint);
/// Creates `inbox` unless it exists, then takes `step`.
Next after_creating_inbox(const Talk& talk, std::string_view inbox, const Step& step);
/// Creates the queue that `command` names unless it exists, and subscribes it.
Next subscribe_inbox(Talk& talk, const broker::Subscribe& command, CompareSubscription compare);

/// Unsubscribe; a subscription that does not exist is no error. The envelopes in a queue call its
/// subscription by subscription_name_for, so that name also finds one that another API made.
Step end_subscription(Talk& talk, broker::SubscriptionName named);

}  // namespace cmq::amazon
