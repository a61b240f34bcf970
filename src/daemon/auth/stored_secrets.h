// auth/stored_secrets.h: seals and opens the secrets that the state holds. Pure.
//
// The secrets of a subscription are sealed in place, before its command is proposed, and opened in
// the answers and push targets that the state gives out. Those from before `tenant_format` are
// plain until the leader has sealed them (node/rotation.h).
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "auth/root_keys.h"
#include "broker/command.h"
#include "broker/reply.h"
#include "broker/rotation.h"

namespace cmq::auth {

bool may_have_secrets(const broker::Action& action);
/// Seals the secrets of a subscription in `command`, which then points into `storage`. Apply cannot
/// look into them, so this returns the refusal if one is not valid.
std::optional<broker::Refusal> seal_secrets(const RootKeys& keys, broker::Command& command,
                                            std::deque<std::string>& storage);

// A secret whose root key is missing stays sealed, so that nothing is pushed without it.
void open_secrets(const RootKeys& keys, broker::PushTarget& target);
void open_secrets(const RootKeys& keys, broker::Namespace space, broker::SubscriptionView& view);

bool may_have_secrets(const broker::Reply& reply);
/// Opens the secrets in the answer to a query. Those that cannot be opened are left out.
void open_secrets(const RootKeys& keys, broker::Namespace space, broker::Reply& reply);

/// Returns the value of `secret`, sealed under the first of `keys`. errors  as RootKeys::open.
Result<std::string> resealed(const RootKeys& keys, const broker::StoredSecret& secret);

}  // namespace cmq::auth
