// amazon/web_subscriptions.h: SNS subscriptions with an HTTP or HTTPS endpoint. Each is a webhook
// that gets requests in the SNS format, once its endpoint has confirmed the subscription
// (broker/catalog/confirmation.h).
#pragma once

#include <string_view>

#include "amazon/action.h"
#include "api/attributes.h"

namespace cmq::amazon {

/// Subscribes an HTTP or HTTPS endpoint. `given` holds the attributes that the request sets.
Next subscribe_by_web(Talk& talk, std::string_view topic, std::string_view protocol,
                      const broker::SetSubscription& given);
Next confirm_by_token(Talk& talk, std::string_view topic);
/// Serves an UnsubscribeURL. The subscription stays for a while, hidden from SNS, so that its
/// endpoint can restore it.
Next unsubscribe_by_link(Talk& talk, broker::SubscriptionName named);

/// Returns a subscription's endpoint URL for display, with its user name and a masked password.
std::string shown_endpoint(const broker::SubscriptionView& view);

/// Finishes GetTopicAttributes: adds the numbers of confirmed, pending and deleted subscriptions.
Step finish_with_counts(Talk& talk, std::string_view topic, const Json& attributes);

}  // namespace cmq::amazon
