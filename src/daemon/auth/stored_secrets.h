// auth/stored_secrets.h: encrypts and decrypts the secrets in the replicated state, without I/O.
//
// A subscription's secrets are encrypted before its command is proposed to Raft, and decrypted when
// they are read to answer a query or to push a message. Secrets stored before format version 14
// (`tenant_format`) are plain text until the leader has encrypted them (node/secrets/rotation.h).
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
/// Encrypts the subscription secrets in `command`, which then points into `storage`. Returns a
/// refusal if a secret is invalid, because the state machine cannot check encrypted values.
std::optional<broker::Refusal> seal_secrets(const RootKeys& keys, broker::Command& command,
                                            std::deque<std::string>& storage);

// These functions decrypt secrets in place. A secret that `keys` cannot decrypt is left encrypted
// rather than cleared, so that a push fails instead of going out unauthenticated.
void open_secrets(const RootKeys& keys, broker::PushTarget& target);
void open_secrets(const RootKeys& keys, broker::Namespace space, broker::SubscriptionView& view);

bool may_have_secrets(const broker::Reply& reply);
/// Decrypts the secrets in the answer to a query, and omits any that cannot be decrypted.
void open_secrets(const RootKeys& keys, broker::Namespace space, broker::Reply& reply);

/// Re-encrypts `secret` under the first of `keys`. Fails if it cannot be decrypted.
Result<std::string> resealed(const RootKeys& keys, const broker::StoredSecret& secret);

}  // namespace cmq::auth
