#include "amazon/link_token.h"

#include <utility>

#include "amazon/action.h"
#include "base/text.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t link_mac_digits = 64;
constexpr std::size_t link_form_bytes_max = 4'096;

}  // namespace

std::optional<LinkToken> LinkToken::parse(std::string_view token) {
    if (token.size() <= link_mac_digits || token.size() > broker::sns_setting_bytes_max) return {};
    const auto text = hex_decode(token.substr(link_mac_digits));
    if (!text) return {};
    const auto parts = split(*text, '/');
    if (parts.size() < 3) return {};
    return LinkToken{std::string(parts[0]), std::string(parts[1]),
                     text->substr(parts[0].size() + parts[1].size() + 2)};
}

std::string LinkToken::signed_for(std::string_view topic, const auth::Known& key) const {
    const auto text = subscription + '/' + nonce + '/' + key_id;
    // The texts that this key signs for the CMQ API begin with an HTTP method.
    return hex_encode(key.secret->sha256().mac({"subscription link\n", topic, "\n", text})) +
           hex_encode(text);
}

std::optional<auth::Parameters> link_in(const Request& request, const auth::Parameters& query) {
    if (!request.header("Authorization").empty() || !request.header("X-Amz-Target").empty() ||
        (request.method != "GET" && request.method != "POST") ||
        request.query.size() + request.body.size() > link_form_bytes_max)
        return {};
    auto all = protocol::parse_form(request.body);
    if (!all) return {};
    all->insert(all->end(), query.begin(), query.end());
    const protocol::Fields fields(*all);
    const auto action = fields.find("Action");
    if ((action != "ConfirmSubscription" && action != "Unsubscribe") || !fields.find("Token") ||
        fields.find("X-Amz-Algorithm") || !fields.check_repeats())
        return {};
    return *std::move(all);
}

Checked<auth::Caller> verify_link(const auth::Parameters& link,
                                  const auth::Credentials& credentials) {
    const protocol::Fields fields(link);
    const auto given = fields.find("Token").value_or("");
    const auto arn =
        fields.find(fields.find("Action") == "Unsubscribe" ? "SubscriptionArn" : "TopicArn");
    const auto name = name_in(arn.value_or(""), "sns");
    const auto token = LinkToken::parse(given);
    if (!name || !token) return refuse_token();
    auto key = credentials.share(token->key_id);
    if (!key || !key->enabled) return refuse_token();
    const auto expected = token->signed_for(name->substr(0, name->find(':')), *key);
    if (!auth::equal_in_constant_time(expected, given)) return refuse_token();
    return auth::Caller(std::move(key));
}

tl::unexpected<Failure> refuse_token() {
    return refuse(errors::invalid,
                  "Invalid token: it is not that of a subscription of this topic.");
}

}  // namespace cmq::amazon
