// broker/apply/caller_rights.h: permission checks that need to read the broker's replicated state.
//
// The router checks the rights that follow from the request alone (broker/permission.h). Only the
// state knows the current target of a subscription or schedule, and the source of a dead letter.
#pragma once

#include <optional>
#include <string_view>

#include "broker/apply/core.h"
#include "broker/permission.h"

namespace cmq::broker {

/// Returns the current rights of an access key; nothing if it is revoked. Calls without a key, and
/// keys from a key file that is not replicated yet, may do everything with queues and topics.
std::optional<Rights> rights_of(const Core& core, std::string_view key, Stamp now);
/// Returns the current rights of the caller's access key in `context`; none if the key is revoked.
Rights rights_of(const Core& core, const Context& context);

/// Returns a refusal unless `rights` allow changing or deleting `subscription`. That needs `manage`
/// on the topic, or the rights to create the subscription.
std::optional<Refusal> check_may_alter(const Rights& rights, std::string_view topic,
                                       const Subscription& subscription);
/// Returns a refusal unless `rights` allow `command` to change `subscription`. A new target, filter
/// or secret also needs the rights to create the resulting subscription.
std::optional<Refusal> check_change(const Rights& rights, const SetSubscription& command,
                                    const Subscription& subscription);

/// Removes from the answer to a query the names, bodies and secrets that `rights` do not cover.
void hide_forbidden(Core& core, Reply& reply, const Rights& rights);

}  // namespace cmq::broker
