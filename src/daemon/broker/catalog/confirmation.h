// broker/catalog/confirmation.h: whether the endpoint of an HTTP subscription of SNS wants its
// messages.
//
//     pending ──ConfirmSubscription──► confirmed, authenticated or owner_only
//                                          ▲        │ UnsubscribeURL
//                          SubscribeURL    └─ unsubscribed
//
// The state is the subscription's attribute `confirmation`, which is empty for all other
// subscriptions. One that is pending or unsubscribed gets no published messages, and ends after
// confirmation_lifetime.
#pragma once

#include <string_view>

namespace cmq::broker::confirmation {

inline constexpr std::string_view pending = "pending";
inline constexpr std::string_view confirmed = "confirmed";          // with the token alone
inline constexpr std::string_view authenticated = "authenticated";  // by a signed request
inline constexpr std::string_view owner_only = "owner-only";  // and only such a one may end it
inline constexpr std::string_view unsubscribed = "unsubscribed";

constexpr bool is_missing(std::string_view state) {
    return state == pending || state == unsubscribed;
}

}  // namespace cmq::broker::confirmation
