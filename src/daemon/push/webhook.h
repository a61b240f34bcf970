// push/webhook.h: builds the HTTP headers by which a web server authenticates a pushed message.
//
// Source: Standard Webhooks 1.0.0, "Signature scheme" and "Webhook headers"; RFC 7617.
#pragma once

#include "base/result.h"
#include "broker/reply.h"
#include "push/letter.h"

namespace cmq::push {

/// Extracts from a subscription's `secret` the HMAC key with which its pushes are signed.
std::string signing_key(broker::Protocol protocol, const std::string& secret);

/// Adds the headers webhook-id, webhook-timestamp and webhook-signature, if the target has a
/// secret. The HTTP body must be final. Retries of a message to one subscription keep the same id.
void sign_webhook(Letter& letter, const broker::PushTarget& target, const broker::Delivery& message,
                  Stamp now);

/// Adds a subscription's custom HTTP headers and credentials, replacing defaults of the same name.
/// Fails with `invalid` if the stored headers are malformed.
Status add_secret_headers(Letter& letter, const broker::PushTarget& target);

}  // namespace cmq::push
