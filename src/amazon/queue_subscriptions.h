// amazon/queue_subscriptions.h: Subscribe of SNS for a queue, which may be subscribed already.
//
// In SNS a topic has one subscription for each queue. So Subscribe takes over one that another API
// made, for example from a seed file; with a second one, each message would arrive twice.
#pragma once

#include <functional>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Returns the result of Subscribe.
Step finish_subscribed(const Talk& talk, std::string_view topic, std::string_view name);

/// Decides about a subscription that SNS has made or taken over before.
using CompareSubscription = std::function<Next(const broker::SubscriptionView&)>;

/// Carries out `command`, unless the queue is subscribed already. `given` has the attributes that
/// the request names.
Step subscribe_queue(Talk& talk, const broker::Subscribe& command,
                     const broker::SetSubscription& given, CompareSubscription compare);

}  // namespace cmq::amazon
