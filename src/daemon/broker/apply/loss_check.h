// broker/apply/loss_check.h: counts what a change of settings would drop (LossCheck).
//
// Only stored messages and results count, and only if they would go at once or at the next publish.
// So does the backlog of an endpoint that fails now, if the change lets its pushes give up. What
// the present settings are about to drop anyway does not count. The counts come from the sums of
// chunks, so their cost does not grow with a backlog. Messages that a rewind could restore count
// only if the check asks for them.
#pragma once

#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Checks `changes`, which are valid and give `queue` the attributes `after`. Changes nothing.
/// errors  would_drop.
tl::expected<void, Refusal> check_loss(Core& core, Queue& queue, const AttributeChanges& changes,
                                       const Attributes& after, LossCheck check);
/// The same for a subscription. `to` is its new endpoint, if it gets one.
tl::expected<void, Refusal> check_loss(Core& core, const Subscription& subscription,
                                       const SetSubscription& command,
                                       const SubscriptionAttributes& after,
                                       const std::optional<Endpoint>& to);

}  // namespace cmq::broker
