// amazon/delivery_policy.h: the DeliveryPolicy of topics and subscriptions, as webhook settings.
//
// The text is kept as it was written (kept.h). Each change of it also sets the retries, rate and
// content type of the subscriptions by HTTP that it concerns. Other members go to Talk::unapplied.
//
// Source: SNS Developer Guide, "Message delivery retries".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Returns the EffectiveDeliveryPolicy of a topic that has `policy`.
Json effective_topic_delivery(std::string_view policy);
/// Adds EffectiveDeliveryPolicy to `all`, the attributes of a subscription by HTTP. A part is
/// null if another API has replaced its setting.
void show_effective_delivery(const broker::Attributes& topic, const broker::SubscriptionView& view,
                             Json& all);

/// Checks the policy of a topic, or a subscription's `own`. errors  invalid: Amazon would refuse
/// it.
Checked<void> check_delivery_ranges(std::string_view topic_policy, std::string_view own);

/// Notes the members of a topic's policy that have no effect.
void note_unapplied_delivery(Talk& talk, std::string_view topic_policy);

/// Returns `changes` with the settings for the policy in `changes.kept`, as far as `format` has
/// them. For a new subscription, `present` is empty.
broker::SubscriptionChanges with_delivery(Talk& talk, broker::FormatVersion format,
                                          const broker::Attributes& topic,
                                          const broker::SubscriptionView& present,
                                          broker::SubscriptionChanges changes);

/// Applies a new `policy` of `topic` to its subscriptions, then takes `storing`. The policy is
/// stored last, so repeating a request that failed halfway completes it.
Step after_applying_delivery(Talk& talk, std::string_view topic, std::string_view policy,
                             const Step& storing);

}  // namespace cmq::amazon
