#include "auth/verify.h"

#include <algorithm>

#include "base/small_vector.h"

namespace cmq::auth {
namespace {

constexpr std::size_t sha1_text_bytes = 28;  // base64 of 20 bytes
constexpr std::size_t sha256_text_bytes = 44;

/// As received; without a default port; with one, which Java leaves out of the header but signs.
/// Each is a host and what to append to it.
auto hosts_of(std::string_view host) {
    SmallVector<std::pair<std::string_view, std::string_view>, 3> hosts;
    hosts.emplace_back(host, "");
    const auto colon = host.rfind(':');
    if (colon == host.npos || host.ends_with(']')) {
        hosts.emplace_back(host, ":80");
        hosts.emplace_back(host, ":443");
    } else if (host.substr(colon) == ":80" || host.substr(colon) == ":443") {
        hosts.emplace_back(host.substr(0, colon), "");
    }
    return hosts;
}

/// PHP doubles the path of a GET, or the slash before it, and signs the single form.
auto paths_of(std::string_view path) {
    SmallVector<std::string_view, 3> paths{path};
    const auto half = path.size() / 2;
    if (path.size() % 2 == 0 && half > 1 && path.substr(0, half) == path.substr(half))
        paths.push_back(path.substr(half));
    if (path.starts_with("//")) paths.push_back(path.substr(1));
    return paths;
}

/// Whether this is a POST of an SDK that does not sign values beginning with '@'. The name of the
/// SDK does not begin with '@', so it is signed in any case.
bool leaves_out_at(const Claim& claim) {
    const auto names_it = [](const auto& parameter) {
        const auto& [name, value] = parameter;
        return name == "RequestClient" &&
               (value.starts_with("SDK_Python_") || value.starts_with("SDK_PHP_") ||
                value.starts_with("CMQ_NODEJS_SDK_"));
    };
    const auto begins_with_at = [](const auto& parameter) {
        return parameter.second.starts_with('@');
    };
    return claim.method == "POST" && std::ranges::any_of(*claim.signed_parameters, names_it) &&
           std::ranges::any_of(*claim.signed_parameters, begins_with_at);
}

/// The most that is hashed for one request, over all variants: little more than the largest request
/// that is signed correctly needs. A message of 1 MiB gets four attempts, one of 64 KiB all.
constexpr std::size_t hashed_bytes_max = (4 << 20) + (64 << 10);

const HmacKey* key_for(std::string_view signature, const Known& known, const Secret& secret) {
    if (signature.size() == sha256_text_bytes) return &secret.sha256();
    return signature.size() == sha1_text_bytes && known.allow_sha1 ? &secret.sha1() : nullptr;
}

bool signature_matches(const Claim& claim, std::string_view given, const Known& known,
                       const HmacKey& key) {
    const auto hosts = hosts_of(claim.host);
    const auto paths = paths_of(claim.path);
    std::size_t hashed = 0;
    const auto matches = [&](AtValues at_values) {
        const QueryToSign query(*claim.signed_parameters, at_values);
        for (const auto path : paths)
            for (const auto& [host, port] : hosts) {
                hashed += host.size() + port.size() + path.size() + query.size();
                if (hashed > hashed_bytes_max) return false;
                const auto mac = key.mac({claim.method, host, port, path}, query);
                if (equal_in_constant_time(mac.base64(), given)) return true;
            }
        return false;
    };
    return matches(AtValues::kept) ||
           (known.allow_unsigned_at && leaves_out_at(claim) && matches(AtValues::left_out));
}

bool is_stale(const Claim& claim, Stamp now, std::chrono::seconds window) {
    if (window.count() == 0) return false;
    const auto seconds = milliseconds_of(now) / 1000;
    const auto apart =
        claim.timestamp > seconds ? claim.timestamp - seconds : seconds - claim.timestamp;
    return apart > window.count();
}

}  // namespace

KeyFacts facts_of(const Credential& credential) {
    const bool is_operator = credential.space == broker::Namespace{1};
    return {.id = credential.id,
            .space = credential.space,
            .enabled = credential.enabled,
            .allow_sha1 = credential.allow_sha1,
            .allow_unsigned_at = credential.allow_unsigned_at,
            .rights =
                is_operator ? broker::Rights{broker::Role::cluster_operator} : broker::all_verbs(),
            .secret = std::make_shared<const Secret>(credential.secret_key, credential.token)};
}

void Credentials::add(const Credential& credential) {
    put(std::make_shared<const Known>(facts_of(credential)));
}

const Known* Credentials::find(std::string_view id) const { return by_id_.find(id).get(); }

Key Credentials::share(std::string_view id) const { return by_id_.find(id); }

broker::Quotas Credentials::quotas_of(broker::Namespace space) const {
    const auto found =
        std::ranges::lower_bound(namespaces_, space, {}, &broker::NamespaceView::number);
    return found != namespaces_.end() && found->number == space ? found->quotas : broker::Quotas{};
}

namespace {

tl::expected<Key, Denial> find(std::string_view id, const Credentials& credentials) {
    if (auto known = credentials.share(id)) return known;
    return tl::unexpected(id.starts_with("AKID") ? Denial::unknown_id : Denial::malformed_id);
}

}  // namespace

tl::expected<Caller, Denial> verify(const Claim& claim, const Credentials& credentials, Stamp now,
                                    std::chrono::seconds window) {
    auto known = CMQ_TRY(find(claim.secret_id, credentials));
    std::string_view given = claim.signature;
    while (given.ends_with('\n') || given.ends_with('\r')) given.remove_suffix(1);
    const HmacKey* key = nullptr;
    const auto signs = [&](const Secret& one) {
        key = claim.tc3 ? &one.tc3() : key_for(given, *known, one);
        return key && (claim.tc3 ? auth::matches(*claim.tc3, *key)
                                 : signature_matches(claim, given, *known, *key));
    };
    if (!known->secret->signer(signs)) return tl::unexpected(Denial::failed);
    if (!key->accepted()) return tl::unexpected(Denial::refused_secret);
    // The table learns of an expiry only when its thread next runs.
    if (!known->enabled || known->expires.value_or(Stamp::max()) <= now)
        return tl::unexpected(Denial::disabled);
    if (!known->secret->accepts_token(claim.token)) return tl::unexpected(Denial::failed);
    if (is_stale(claim, now, window)) return tl::unexpected(Denial::stale);
    return Caller(std::move(known));
}

tl::expected<Caller, Denial> verify(std::string_view secret_id, std::string_view name,
                                    std::string_view signature, const Credentials& credentials) {
    auto known = CMQ_TRY(find(secret_id, credentials));
    const HmacKey* key = nullptr;
    const auto signs = [&](const Secret& one) {
        key = key_for(signature, *known, one);
        return key && equal_in_constant_time(key->sign({name, secret_id}), signature);
    };
    if (!known->secret->signer(signs)) return tl::unexpected(Denial::failed);
    if (!key->accepted()) return tl::unexpected(Denial::refused_secret);
    if (!known->enabled) return tl::unexpected(Denial::disabled);
    if (known->secret->needs_token())
        return tl::unexpected(Denial::failed);  // TCP cannot carry one
    return Caller(std::move(known));
}

}  // namespace cmq::auth
