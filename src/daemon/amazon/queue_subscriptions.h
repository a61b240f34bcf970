// amazon/queue_subscriptions.h: SNS Subscribe for a queue, which may be subscribed already.
//
// In SNS a topic has one subscription per queue. So Subscribe takes over a subscription made by
// another API or a seed (set-up) file; a second subscription would deliver each message twice.
//
// A development broker also accepts e-mail addresses, phone numbers and Lambda functions as
// endpoints. It delivers the messages for each such endpoint to an ordinary queue, the "inbox".
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "amazon/action.h"
#include "api/attributes.h"

namespace cmq::amazon {

/// Returns the continuation that ends a Subscribe request by answering with the SubscriptionArn.
Step finish_subscribed(const Talk& talk, std::string_view topic, std::string_view name);

/// Returns the error for a subscription that exists with other attributes. Clients parse its text.
tl::unexpected<Failure> refuse_other_attributes();

/// Decides the answer to a Subscribe request whose SNS subscription already exists.
using CompareSubscription = std::function<Next(const broker::SubscriptionView&)>;

/// Subscribes a queue to a topic with `command`, unless the queue is subscribed already. `given`
/// holds the attributes that the request sets explicitly.
Step subscribe_queue(Talk& talk, const broker::Subscribe& command,
                     const broker::SetSubscription& given, CompareSubscription compare);

/// Returns true for e-mail, SMS and Lambda, which the broker simulates by delivering to a queue.
bool has_inbox(std::string_view protocol_name);
/// How many hex digits of the endpoint's hash go into an e-mail, SMS or Lambda subscription's name.
inline constexpr std::size_t inbox_digest_digits = 24;
/// Returns the name of the queue that collects the messages for an e-mail, SMS or Lambda endpoint,
/// such as "email-ann-example-com". Fails with `invalid` if `endpoint` is malformed.
Checked<std::string> inbox_for(std::string_view protocol_name, std::string_view endpoint);
Next after_creating_inbox(const Talk& talk, std::string_view inbox, const Step& step);
/// Subscribes the queue given in `command` to the topic, first creating the queue if it is missing.
Next subscribe_inbox(Talk& talk, const broker::Subscribe& command, CompareSubscription compare);

/// Carries out Unsubscribe; a missing subscription is no error. A queue's subscription that was not
/// made through SNS can also be addressed by the name that SNS would have given it.
Step end_subscription(Talk& talk, broker::SubscriptionName named);

}  // namespace cmq::amazon
