// broker/catalog/confirmation.h: the confirmation states of an SNS subscription by HTTP.
//
//     pending ──ConfirmSubscription──► confirmed, authenticated or owner_only
//                                          ▲        │ UnsubscribeURL
//                          SubscribeURL    └─ unsubscribed
//
// The state is stored in the subscription's attribute `confirmation`, which is empty for other
// kinds of subscription. A pending or unsubscribed subscription gets no published messages, and is
// deleted after confirmation_lifetime.
#pragma once

#include <string_view>

namespace cmq::broker::confirmation {

inline constexpr std::string_view pending = "pending";
inline constexpr std::string_view confirmed = "confirmed";  // an unsigned request has confirmed it
inline constexpr std::string_view authenticated = "authenticated";  // confirmed by a signed request
inline constexpr std::string_view owner_only = "owner-only";  // only signed requests unsubscribe
inline constexpr std::string_view unsubscribed = "unsubscribed";

/// Returns whether a subscription in `state` lacks its endpoint's confirmation.
constexpr bool is_missing(std::string_view state) {
    return state == pending || state == unsubscribed;
}

}  // namespace cmq::broker::confirmation
