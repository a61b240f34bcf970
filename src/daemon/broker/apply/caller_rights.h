// broker/apply/caller_rights.h: the checks of rights that depend on the state.
//
// The router has checked all that a request itself tells (broker/permission.h). Where a link leads
// at present, and where a dead letter came from, only the state knows.
#pragma once

#include <optional>
#include <string_view>

#include "broker/apply/core.h"
#include "broker/permission.h"

namespace cmq::broker {

/// Returns the present rights of a caller's key; nothing: it has been revoked. Calls without a key,
/// and keys that are only in a file so far, may do everything with queues and topics.
std::optional<Rights> rights_of(const Core& core, std::string_view key, Stamp now);
/// The same for a command. A revoked key has none.
Rights rights_of(const Core& core, const Context& context);

/// To change or end a subscription, a key needs `manage` on the topic, or the rights to make it.
std::optional<Refusal> check_may_alter(const Rights& rights, std::string_view topic,
                                       const Subscription& subscription);
/// The same; a new target, filter or secret also needs the rights to make what results.
std::optional<Refusal> check_change(const Rights& rights, const SetSubscription& command,
                                    const Subscription& subscription);

/// Removes from the answer to a query the names and secrets that `rights` do not cover.
void hide_forbidden(Core& core, Reply& reply, const Rights& rights);

}  // namespace cmq::broker
