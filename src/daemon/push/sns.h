// push/sns.h: the HTTP requests to the endpoint of a subscription that was made through SNS. Pure.
//
// Source: SNS Developer Guide, "HTTP/HTTPS headers".
#pragma once

#include "push/letter.h"

namespace cmq::push {

/// errors  invalid: the address of the target; corrupt: the properties of the message.
Result<Letter> notification_letter(const broker::PushTarget& target, const Parcel& parcel,
                                   Stamp now);
/// For a subscription that is pending or unsubscribed. errors  invalid: the address of the target.
Result<Letter> confirmation_letter(const broker::PushTarget& target, Stamp now);

}  // namespace cmq::push
