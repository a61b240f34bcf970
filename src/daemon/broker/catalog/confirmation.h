// broker/catalog/confirmation.h: whether an HTTP endpoint has confirmed its SNS subscription.
//
//     pending ──ConfirmSubscription──► active ──UnsubscribeURL──► unsubscribed
//                                        ▲───────SubscribeURL──────────┘
//
// "Active" stands for any of the three confirmed states defined below.
//
// The state is stored in the subscription's attribute `confirmation`, which is empty for other
// kinds of subscription. A pending or unsubscribed subscription gets no published messages, and is
// deleted after confirmation_lifetime.
#pragma once

#include <string_view>

namespace cmq::broker::confirmation {

inline constexpr std::string_view pending = "pending";
/// The states of an SNS subscription that was confirmed by an unsigned or by a signed request.
inline constexpr std::string_view confirmed = "confirmed";
inline constexpr std::string_view authenticated = "authenticated";
/// The state of a confirmed SNS subscription that only a signed request may cancel.
inline constexpr std::string_view owner_only = "owner-only";
inline constexpr std::string_view unsubscribed = "unsubscribed";

/// Returns whether a subscription in `state` lacks its endpoint's confirmation.
constexpr bool is_missing(std::string_view state) {
    return state == pending || state == unsubscribed;
}

}  // namespace cmq::broker::confirmation
