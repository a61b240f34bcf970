// amazon/queue_subscriptions.h: SNS Subscribe for a queue, which may be subscribed already.
//
// In SNS a topic has one subscription per queue. So Subscribe takes over a subscription made by
// another API or a seed file; a second subscription would deliver each message twice.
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

/// Returns true for e-mail, SMS and Lambda, whose messages the broker puts in a queue instead.
bool has_inbox(std::string_view protocol_name);
/// An e-mail, SMS or Lambda subscription's name ends in this many hex digits of its address's hash.
inline constexpr std::size_t inbox_digest_digits = 24;
/// Returns the name of the queue that stands in for an e-mail address, phone number or function,
/// such as "email-ann-example-com". errors  invalid.
Checked<std::string> inbox_for(std::string_view protocol_name, std::string_view endpoint);
/// Creates the queue `inbox` unless it exists, then runs `step`.
Next after_creating_inbox(const Talk& talk, std::string_view inbox, const Step& step);
/// Creates the queue that `command` names unless it exists, and subscribes it.
Next subscribe_inbox(Talk& talk, const broker::Subscribe& command, CompareSubscription compare);

/// Carries out Unsubscribe; a missing subscription is no error. A queue's subscription that was not
/// made through SNS can also be addressed by the name that SNS would have given it.
Step end_subscription(Talk& talk, broker::SubscriptionName named);

}  // namespace cmq::amazon
