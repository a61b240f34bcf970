// amazon/redrive_policy.h: the RedrivePolicy of a subscription.
//
// For the subscription of a queue, the broker puts what it would drop into the `redrive_queue`. Any
// other subscription has dead letters of its own, and the policy names the queue for them.
#pragma once

#include <string>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// Adds the policy `text` to `changes`, as for the subscription of a queue. An empty one removes
/// it. errors  invalid.
Checked<void> set_redrive_policy(Talk& talk, std::string_view topic, std::string_view text,
                                 broker::SubscriptionChanges& changes);

/// The subscription of a FIFO `queue` needs a FIFO queue for its dead letters. errors  invalid.
Checked<void> check_redrive_order(std::string_view queue,
                                  const broker::SubscriptionChanges& changes);

/// Returns `changes` as for any other subscription, which has the attributes `present`.
broker::SubscriptionChanges with_dead_letters(broker::SubscriptionChanges changes,
                                              const broker::SubscriptionAttributes& present);

/// Returns the policy as it was written, unless another API has changed it since; empty: none.
std::string redrive_policy_of(const Talk& talk, const broker::SubscriptionView& view);

/// Returns whether `changes` leave the policy as it is.
bool has_redrive_policy(const broker::SubscriptionView& view,
                        const broker::SubscriptionChanges& changes);

}  // namespace cmq::amazon
