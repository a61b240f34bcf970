// amazon/delivery_policy.h: the DeliveryPolicy of topics and subscriptions, as webhook settings.
//
// The policy's text is stored verbatim (kept.h). Changing it also sets the retries, rate and
// content type of the affected HTTP subscriptions. Unsupported settings are only logged.
//
// Source: SNS Developer Guide, "Message delivery retries".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Returns the EffectiveDeliveryPolicy of a topic that has `policy`.
Json effective_topic_delivery(std::string_view policy);
/// Adds EffectiveDeliveryPolicy to `all`, the attributes of an HTTP subscription. A section, such
/// as throttlePolicy, is null if its setting was since changed through an API other than SNS.
void show_effective_delivery(const broker::Attributes& topic, const broker::SubscriptionView& view,
                             Json& all);

/// Checks the value ranges in the DeliveryPolicy of a topic, or in a subscription's `own` policy.
/// errors  invalid: Amazon would refuse the policy.
Checked<void> check_delivery_ranges(std::string_view topic_policy, std::string_view own);

/// Records which parts of an SNS DeliveryPolicy the broker ignores, so that they are logged.
void note_unapplied_delivery(Talk& talk, std::string_view topic_policy);

/// Returns `changes` plus the webhook settings that implement the DeliveryPolicy in it, as far as
/// format version `format` supports them. `present` is the subscription so far; empty if it is new.
broker::SubscriptionChanges with_delivery(Talk& talk, broker::FormatVersion format,
                                          const broker::Attributes& topic,
                                          const broker::SubscriptionView& present,
                                          broker::SubscriptionChanges changes);

/// Applies a topic's new DeliveryPolicy to its subscriptions, then runs `storing` to save the
/// policy. Saving comes last, so repeating a request that failed halfway completes the change.
Step after_applying_delivery(Talk& talk, std::string_view topic, std::string_view policy,
                             const Step& storing);

}  // namespace cmq::amazon
