// amazon/delivery_policy.h: translates the SNS attribute DeliveryPolicy into webhook settings.
//
// The policy's text is stored verbatim (amazon/kept.h). A change also sets the retries, rate and
// content type of the affected HTTP subscriptions. Unsupported settings are only logged.
//
// Source: SNS Developer Guide, "Message delivery retries".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

Json effective_topic_delivery(std::string_view policy);
/// Adds EffectiveDeliveryPolicy to `all`, the attributes of an HTTP subscription. A part of that
/// policy, such as throttlePolicy, is null if a non-SNS API has overridden the setting.
void show_effective_delivery(const broker::Attributes& topic, const broker::SubscriptionView& view,
                             Json& all);

/// Checks the value ranges in the DeliveryPolicy of a topic, or in a subscription's `own` policy.
/// errors  invalid: Amazon would refuse the policy.
Checked<void> check_delivery_ranges(std::string_view topic_policy, std::string_view own);

/// Records which parts of an SNS DeliveryPolicy the broker ignores, so that they are logged.
void note_unapplied_delivery(Talk& talk, std::string_view topic_policy);

/// Returns `changes` plus webhook settings for the DeliveryPolicy that `changes` sets.
/// `present` is the current subscription; empty when one is being created.
broker::SubscriptionChanges with_delivery(Talk& talk, const broker::Attributes& topic,
                                          const broker::SubscriptionView& present,
                                          broker::SubscriptionChanges changes);

/// Applies a topic's new DeliveryPolicy to its subscriptions, then runs `storing` to save the
/// policy. Saving comes last so that, after a failure halfway, a retry can finish the change.
Step after_applying_delivery(Talk& talk, std::string_view topic, std::string_view policy,
                             const Step& storing);

}  // namespace cmq::amazon
