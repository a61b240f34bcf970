// push/sns.h: builds, but does not send, the HTTP requests to an SNS subscription's endpoint.
//
// Source: SNS Developer Guide, "HTTP/HTTPS headers".
#pragma once

#include "push/letter.h"

namespace cmq::push {

/// Builds the HTTP request that pushes a message as an SNS notification.
/// Fails with `invalid` for a malformed target URL, and `corrupt` for damaged message properties.
Result<Letter> notification_letter(const broker::PushTarget& target, const Parcel& parcel,
                                   Stamp now);
/// Builds the HTTP request that asks the endpoint of a pending or unsubscribed SNS subscription to
/// confirm the subscription. Fails with `invalid` if the target's URL is malformed.
Result<Letter> confirmation_letter(const broker::PushTarget& target, Stamp now);

}  // namespace cmq::push
