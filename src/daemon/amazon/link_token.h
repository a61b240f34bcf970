// amazon/link_token.h: the token in a SubscribeURL or UnsubscribeURL, which stands in for a
// signature.
//
//     token = hex(HMAC of the topic name and text) + hex(text)     text = SUBSCRIPTION/NONCE/KEY_ID
//
// The HMAC uses the subscriber's access key, so any node can verify a token and find the tenant
// without the leader. The nonce keeps the token from working if the subscription is re-created.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"

namespace cmq::amazon {

struct LinkToken {
    std::string subscription{}, nonce{}, key_id{};

    static std::optional<LinkToken> parse(std::string_view token);  // does not check the signature
    /// Returns the token's text, signed with `key`, which must be the access key `key_id`.
    std::string signed_for(std::string_view topic, const auth::Known& key) const;
};

/// Returns the parameters of `request` if it is an unsigned call of an SNS SubscribeURL or
/// UnsubscribeURL; nothing otherwise. `query` is the decoded query string of `request`.
std::optional<auth::Parameters> link_in(const Request& request, const auth::Parameters& query);

/// Verifies the token in an SNS URL's parameters; returns the subscriber. errors  invalid.
Checked<auth::Caller> verify_link(const auth::Parameters& link,
                                  const auth::Credentials& credentials);

tl::unexpected<Failure> refuse_token();  // returns the error for an invalid token

}  // namespace cmq::amazon
