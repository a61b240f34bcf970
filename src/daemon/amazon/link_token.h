// amazon/link_token.h: the token in a SubscribeURL or UnsubscribeURL, which stands in for a
// signature.
//
//     token = hex(hmac(key, topic, text)) hex(text)        text = SUBSCRIPTION/NONCE/KEY_ID
//
// The key is the subscriber's. So any node can check a token, and learns its namespace, before it
// asks the leader anything. The nonce ties the token to one subscription, not just to its name.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"

namespace cmq::amazon {

struct LinkToken {
    std::string subscription{}, nonce{}, key_id{};

    static std::optional<LinkToken> parse(std::string_view token);  // does not check its signature
    std::string signed_for(std::string_view topic, const auth::Known& key) const;  // of `key_id`
};

/// Returns the parameters of a request that has no signature, but a token to confirm or end a
/// subscription; nothing: it is another request. `query` is that of `request`, decoded.
std::optional<auth::Parameters> link_in(const Request& request, const auth::Parameters& query);

/// Returns the owner of the subscription that `link` is for. errors  invalid.
Checked<auth::Caller> verify_link(const auth::Parameters& link,
                                  const auth::Credentials& credentials);

tl::unexpected<Failure> refuse_token();

}  // namespace cmq::amazon
