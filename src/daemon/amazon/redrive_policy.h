// amazon/redrive_policy.h: the RedrivePolicy of a subscription.
//
// A subscription that delivers to a queue puts undeliverable messages into its `redrive_queue`. Any
// other subscription has its own dead-letter settings, whose queue the policy sets.
#pragma once

#include <string>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Adds the RedrivePolicy `text` to `changes`, as the settings of a subscription that delivers to a
/// queue. An empty `text` removes the policy. errors  invalid.
Checked<void> set_redrive_policy(Talk& talk, std::string_view topic, std::string_view text,
                                 broker::SubscriptionChanges& changes);

/// Checks that the subscription of a FIFO `queue` gets a FIFO dead-letter queue. errors  invalid.
Checked<void> check_redrive_order(std::string_view queue,
                                  const broker::SubscriptionChanges& changes);

/// Moves the RedrivePolicy's queue in `changes` to the dead-letter settings, which subscriptions
/// use if they do not deliver to a queue. `present` holds the subscription's current attributes.
broker::SubscriptionChanges with_dead_letters(broker::SubscriptionChanges changes,
                                              const broker::SubscriptionAttributes& present);

/// Returns the RedrivePolicy as the client wrote it, unless another API changed it; empty if none.
std::string redrive_policy_of(const Talk& talk, const broker::SubscriptionView& view);

/// Returns whether the subscription already has the RedrivePolicy that `changes` would set.
bool has_redrive_policy(const broker::SubscriptionView& view,
                        const broker::SubscriptionChanges& changes);

}  // namespace cmq::amazon
