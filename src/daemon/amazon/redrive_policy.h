// amazon/redrive_policy.h: the SNS RedrivePolicy, which names a subscription's dead-letter queue.
//
// A subscription that delivers to a queue stores that name in the attribute `redrive_queue`. Any
// other subscription stores it in the attribute `dead_letters`.
#pragma once

#include <string>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Adds the RedrivePolicy `text` to `changes`, as the settings of a subscription that delivers to a
/// queue. An empty `text` removes the policy. Fails with `invalid` if the policy is not valid.
Checked<void> set_redrive_policy(Talk& talk, std::string_view topic, std::string_view text,
                                 broker::SubscriptionChanges& changes);

/// Fails with `invalid` if `queue` is a FIFO queue but the dead-letter queue in `changes` is not.
Checked<void> check_redrive_order(std::string_view queue,
                                  const broker::SubscriptionChanges& changes);

/// Adapts `changes` to a subscription whose endpoint is not a queue: moves the dead-letter queue's
/// name from the field `redrive_queue` to `dead_letters`. `present` holds the current attributes.
broker::SubscriptionChanges with_dead_letters(broker::SubscriptionChanges changes,
                                              const broker::SubscriptionAttributes& present);

/// Returns the RedrivePolicy JSON that names the subscription's dead-letter queue; empty if none.
std::string redrive_policy_of(const Talk& talk, const broker::SubscriptionView& view);

bool has_redrive_policy(const broker::SubscriptionView& view,
                        const broker::SubscriptionChanges& changes);

}  // namespace cmq::amazon
