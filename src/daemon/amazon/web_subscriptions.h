// amazon/web_subscriptions.h: the subscriptions of SNS by HTTP and HTTPS. Each is a webhook that
// gets its requests in the format of SNS, once its endpoint has confirmed
// (broker/catalog/confirmation.h).
#pragma once

#include <string_view>

#include "amazon/action.h"
#include "api/attributes.h"

namespace cmq::amazon {

/// `given` has the attributes that the request names.
Next subscribe_by_web(Talk& talk, std::string_view topic, std::string_view protocol,
                      const broker::SetSubscription& given);
Next confirm_by_token(Talk& talk, std::string_view topic);
/// The subscription stays for a while, out of sight of SNS, so that its endpoint can restore it.
Next unsubscribe_by_link(Talk& talk, broker::SubscriptionName named);

/// Returns the URL of a subscription, with the user name that was given in it.
std::string shown_endpoint(const broker::SubscriptionView& view);

/// Finishes GetTopicAttributes: adds the numbers of confirmed, pending and deleted subscriptions.
Step finish_with_counts(Talk& talk, std::string_view topic, const Json& attributes);

}  // namespace cmq::amazon
