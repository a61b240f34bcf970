// broker/tenant_commands.h: the commands and queries about namespaces, keys and the audit log. They
// extend the CMQ API, since format version 14. They are rare, so copying their strings is cheap.
//
// A client's command is never retried after a failover, because a retry could undo a later change
// and would appear twice in the audit log.
//
// A field `space` holds a namespace's name or number as text; empty means the caller's namespace.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "api/limits.h"
#include "api/tenant_requests.h"
#include "api/tenants.h"
#include "api/traits.h"

namespace cmq::broker {

/// Deletes a namespace. Refused unless the namespace is empty.
struct DeleteNamespace {
    std::string space{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Creates or imports an access key. The node that receives the request generates the id and the
/// secret, unless the client gave them, and encrypts the secret.
struct CreateKey {
    std::string space{};
    /// The new key. The state machine fills in its namespace and, for a temporary key, the key that
    /// issued it. A temporary key that lists no rights gets the caller's.
    KeyDefinition key{};
    std::int64_t lifetime = 0;  // seconds; if not 0, makes a temporary child of the caller's key

    Traits traits() const {
        const bool is_new = key.rights.has_grant_of(Verb::browse) || !key.name.empty();
        const auto format = is_new ? ledger_format : tenant_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload,
                      Needs(lifetime == 0 ? Role::admin : Role::none).lasting().granting());
    }
};
/// Creates a key with the name and rights of key `id`, and lets the old key expire after `grace`.
struct RotateKey {
    std::string id{};
    std::int64_t grace = 0;  // how long the old key stays valid, in seconds
    std::string new_id{}, sealed_secret{};
    std::string digest{};  // hash of the old key's secret, to recognise it later as revoked

    Traits traits() const {
        return Traits(digest.empty() ? tenant_format : successor_format, Repetition::harmful,
                      Issuer::client, Cost::control, Effect::other, {}, no_payload,
                      Needs(Role::admin).lasting().granting());
    }
};
struct DeleteKey {
    std::string id{};
    bool force = false;  // delete the key even if no usable operator key would remain
    /// A hash by which the key's secret is later recognised as revoked. Since format version 17.
    std::string digest{};

    Traits traits() const {
        const auto format = force ? ledger_format : tenant_format;
        return Traits(digest.empty() ? format : successor_format, Repetition::harmful,
                      Issuer::client, Cost::control, Effect::other, {}, no_payload,
                      Needs(Role::admin).lasting());
    }
};

/// An access key as a node's key file declares it. A key of the default namespace gets the operator
/// role; any other key gets every permission in its namespace except `browse`.
struct DeclaredKey {
    std::string id{};
    Namespace space{};
    std::string sealed_secret{}, sealed_token{};
    /// A keyed digest of the key's secret and session token, equal on all nodes. Replicas compare
    /// digests because the state machine cannot decrypt secrets.
    std::string fingerprint{};
    bool enabled = true;
    bool allow_sha1 = true, allow_unsigned_at = true;
};
/// Reports the access keys in a node's key file, so that the cluster can import changes. No API
/// offers this command, but each node sends it to the leader as a client would.
struct DeclareKeys {
    NodeId node{};
    std::vector<DeclaredKey> keys{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmless, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

inline constexpr std::uint64_t tenant_page_max = 200;

/// Lists namespaces. The answer is a NamespaceList, even for a single namespace.
struct ListNamespaces {
    std::optional<std::string> space{};  // the namespace to list; unset: all visible to the caller
    std::uint64_t offset = 0;
    std::uint64_t limit = tenant_page_max;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::reserve, Scope::all_shards, CallerKey::stored, {},
                           any_key);
    }
};
/// Lists access keys, or looks up the one in `id`, which holds a key name if `space` is also set.
/// As a special case, a lookup with `limit` 0 reports whether the key once existed and was removed.
struct ListKeys {
    /// A namespace to filter by; unset: all visible to the caller.
    std::optional<std::string> space{};
    /// The id or name of one key to look up. An empty string means the caller's key; unset, all.
    std::optional<std::string> id{};
    std::uint64_t offset = 0;
    std::uint64_t limit = tenant_page_max;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::reserve, Scope::first, CallerKey::stored, {},
                           any_key);
    }
};

/// A command that only adds an audit record, for an action such as making a join token. No API
/// offers this command: the node that performs the action submits it in the client's name.
struct RecordCall {
    std::string action{}, target{}, detail{};

    /// The audit action for an operator reading a namespace's messages. Reads with the same key,
    /// target and detail are recorded at most once an hour. Since format version 17.
    static constexpr std::string_view read_action = "ReadMessages";
    bool is_read() const { return action == read_action; }

    Traits traits() const {
        return Traits(is_read() ? successor_format : tenant_format,
                      is_read() ? Repetition::harmless : Repetition::harmful, Issuer::client,
                      Cost::free, Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

}  // namespace cmq::broker
