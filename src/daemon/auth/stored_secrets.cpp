#include "auth/stored_secrets.h"

#include <algorithm>
#include <array>
#include <utility>

#include "api/attributes.h"
#include "api/limits.h"
#include "api/webhook.h"
#include "base/text.h"
#include "broker/sealed.h"
#include "wire/signature.h"

namespace cmq::auth {
namespace {

using broker::SecretKind;

/// Binds a subscription's secret to its namespace and its field.
std::string purpose_in(broker::Namespace space, SecretKind kind) {
    return "\nsubscription " + std::to_string(broker::space_of(space, broker::Kind::queue).value) +
           ' ' + std::to_string(static_cast<int>(kind));
}

char facts_about(SecretKind kind, std::string_view plain) {
    using enum broker::SecretFact;
    if (kind == SecretKind::subscription_secret && !broker::webhook_key(plain))
        return static_cast<char>(bad_webhook_key);
    if (kind != SecretKind::headers) return 0;
    const auto headers = broker::parse_webhook_headers(plain);
    const auto authorizes = [](const broker::WebhookHeader& header) {
        return equal_ignoring_case(header.name, "authorization");
    };
    if (!headers || std::ranges::none_of(*headers, authorizes)) return 0;
    return static_cast<char>(has_authorization);
}

std::string seal_field(const RootKeys& keys, broker::Namespace space, SecretKind kind,
                       std::string_view plain) {
    return keys.seal(plain, purpose_in(space, kind)) + facts_about(kind, plain);
}

Result<std::string> open_field(const RootKeys& keys, broker::Namespace space, SecretKind kind,
                               std::string_view value) {
    if (!broker::is_sealed(value)) return std::string(value);
    return keys.open(value.substr(0, value.size() - 1), purpose_in(space, kind));
}

/// `attributes` are those of a subscription, or the PushTarget itself.
auto secret_fields(auto& subscription, auto& attributes) {
    return std::array{std::pair{SecretKind::subscription_secret, &subscription.secret},
                      std::pair{SecretKind::subscription_secret, &subscription.old_secret.value},
                      std::pair{SecretKind::headers, &attributes.headers},
                      std::pair{SecretKind::basic_auth, &attributes.basic_auth},
                      std::pair{SecretKind::links, &attributes.links}};
}

void open_fields(const RootKeys& keys, broker::Namespace space, const auto& fields) {
    for (const auto& [kind, value] : fields)
        if (auto plain = open_field(keys, space, kind, *value)) *value = *std::move(plain);
}

/// Checks what can be told from the secrets alone, with the words that apply has for plain ones.
std::optional<broker::Refusal> check_plain(std::string_view secret,
                                           const broker::SubscriptionChanges& changes) {
    using broker::Reason;
    if (secret.size() > broker::secret_bytes_max)
        return broker::Refusal{Reason::out_of_range, "secret"};
    if (const auto key = broker::webhook_key(secret); key && !key->empty())
        if (const auto accepted = check_signing_key(*key); !accepted)
            return broker::Refusal{Reason::out_of_range, "secret: " + accepted.error().message};
    broker::SubscriptionChanges secrets;
    secrets.headers = changes.headers;
    secrets.basic_auth = changes.basic_auth;
    secrets.links = changes.links;
    broker::SubscriptionAttributes attributes;
    if (auto refusal = broker::change(broker::subscription_table, attributes, secrets))
        return refusal;
    const auto problem = broker::find_webhook_problem(attributes, broker::Protocol::http);
    if (!problem) return std::nullopt;
    return broker::Refusal{Reason::out_of_range,
                           std::string(problem->attribute) + ": " + problem->cause};
}

}  // namespace

bool may_have_secrets(const broker::Action& action) {
    return holds<broker::Subscribe, broker::SetSubscription>(action);
}

std::optional<broker::Refusal> seal_secrets(const RootKeys& keys, broker::Command& command,
                                            std::deque<std::string>& storage) {
    std::string_view none;
    std::string_view* secret = &none;
    broker::SubscriptionChanges* changes = nullptr;
    if (auto* subscribe = std::get_if<broker::Subscribe>(&command.action)) {
        secret = &subscribe->to.secret;
        changes = &subscribe->attributes;
    } else if (auto* set = std::get_if<broker::SetSubscription>(&command.action)) {
        if (set->to) set->to->secret = {};  // apply ignores it, but it would be in the log
        if (set->secret) secret = &*set->secret;
        changes = &set->attributes;
    }
    if (!changes) return std::nullopt;
    if (auto refusal = check_plain(*secret, *changes)) return refusal;
    const auto seal = [&](SecretKind kind, std::string_view& value) {
        if (!value.empty())
            value = storage.emplace_back(seal_field(keys, command.space, kind, value));
    };
    seal(SecretKind::subscription_secret, *secret);
    if (changes->headers) seal(SecretKind::headers, *changes->headers);
    if (changes->basic_auth) seal(SecretKind::basic_auth, *changes->basic_auth);
    if (changes->links) seal(SecretKind::links, *changes->links);
    return std::nullopt;
}

void open_secrets(const RootKeys& keys, broker::PushTarget& target) {
    open_fields(keys, target.space, secret_fields(target, target));
}

void open_secrets(const RootKeys& keys, broker::Namespace space, broker::SubscriptionView& view) {
    open_fields(keys, space, secret_fields(view, view.attributes));
    for (auto& former : view.former_secrets)
        former = open_field(keys, space, SecretKind::subscription_secret, former).value_or("");
    std::erase(view.former_secrets, "");
}

bool may_have_secrets(const broker::Reply& reply) {
    const auto* described = std::get_if<broker::Described>(&reply);
    return std::holds_alternative<broker::SubscriptionView>(reply) ||
           (described && !described->subscriptions.empty());
}

void open_secrets(const RootKeys& keys, broker::Namespace space, broker::Reply& reply) {
    const auto show = [&](broker::SubscriptionView& view) {
        open_secrets(keys, space, view);
        for (const auto& field : secret_fields(view, view.attributes))
            if (broker::is_sealed(*field.second)) field.second->clear();
    };
    if (auto* one = std::get_if<broker::SubscriptionView>(&reply)) show(*one);
    if (auto* described = std::get_if<broker::Described>(&reply))
        std::ranges::for_each(described->subscriptions, show);
}

Result<std::string> resealed(const RootKeys& keys, const broker::StoredSecret& secret) {
    if (secret.kind == SecretKind::key_secret || secret.kind == SecretKind::key_token) {
        const auto purpose = secret.key + (secret.kind == SecretKind::key_token ? " token" : "");
        return keys.seal(CMQ_TRY(keys.open(secret.value, purpose)), purpose);
    }
    const broker::Namespace space{secret.space};
    const auto plain = CMQ_TRY(open_field(keys, space, secret.kind, secret.value));
    return seal_field(keys, space, secret.kind, plain);
}

}  // namespace cmq::auth
