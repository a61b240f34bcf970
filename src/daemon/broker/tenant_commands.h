// broker/tenant_commands.h: the commands and queries about namespaces, keys and the audit log. All
// are ours, and new in `tenant_format`. They are rare, so they own their texts.
//
// A client's command is never repeated after a failover: it could undo a later change, and would be
// recorded twice.
//
// A namespace is given by its name or its number, as text; empty: that of the caller.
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

/// Refused unless the namespace is empty.
struct DeleteNamespace {
    std::string space{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Creates or imports a key. The node that the client asked makes the id and the secret, unless
/// the client gave them, and seals the secret.
struct CreateKey {
    std::string space{};
    /// Apply sets its namespace and its parent. A temporary key without rights gets the caller's.
    KeyDefinition key{};
    std::int64_t lifetime = 0;  // s; unless 0, the key is temporary and the caller is its parent

    Traits traits() const {
        const bool is_new = key.rights.has_grant_of(Verb::browse) || !key.name.empty();
        const auto format = is_new ? ledger_format : tenant_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload,
                      Needs(lifetime == 0 ? Role::admin : Role::none).lasting().granting());
    }
};
/// Creates a key with the name and rights of `id`, which expires after `grace`.
struct RotateKey {
    std::string id{};
    std::int64_t grace = 0;  // s
    std::string new_id{}, sealed_secret{};
    std::string digest{};  // as in DeleteKey

    Traits traits() const {
        return Traits(digest.empty() ? tenant_format : successor_format, Repetition::harmful,
                      Issuer::client, Cost::control, Effect::other, {}, no_payload,
                      Needs(Role::admin).lasting().granting());
    }
};
struct DeleteKey {
    std::string id{};
    bool force = false;    // as in SetKey
    std::string digest{};  // of the secret of `id`, added by the node; since version 17

    Traits traits() const {
        const auto format = force ? ledger_format : tenant_format;
        return Traits(digest.empty() ? format : successor_format, Repetition::harmful,
                      Issuer::client, Cost::control, Effect::other, {}, no_payload,
                      Needs(Role::admin).lasting());
    }
};

/// A key as a node's file has it. Its rights follow from its namespace.
struct DeclaredKey {
    std::string id{};
    Namespace space{};
    std::string sealed_secret{}, sealed_token{};
    /// A keyed digest of the secret and the token, equal on all nodes. Replicas compare it, as they
    /// cannot open what is sealed.
    std::string fingerprint{};
    bool enabled = true;
    bool allow_sha1 = true, allow_unsigned_at = true;
};
/// Reports the whole file of keys that a node has read (broker/tenants/key_files.h). No API has it,
/// but each node sends it to the leader as a client's command.
struct DeclareKeys {
    NodeId node{};
    std::vector<DeclaredKey> keys{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmless, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

inline constexpr std::uint64_t tenant_page_max = 200;

/// The answer is a NamespaceList, also for one.
struct ListNamespaces {
    std::optional<std::string> space{};  // only this one; nothing: all that the caller may see
    std::uint64_t offset = 0;
    std::uint64_t limit = tenant_page_max;
};
/// The answer is a KeyList, also for one. Together with `space`, `id` is the name of a key.
/// With `id`, a `limit` of 0 asks for its history (KeyView::was_removed).
struct ListKeys {
    std::optional<std::string> space{};  // only its keys; nothing: all that the caller may see
    std::optional<std::string> id{};     // only this key; empty: the caller's own
    std::uint64_t offset = 0;
    std::uint64_t limit = tenant_page_max;
};

/// Records a call about the cluster that is not a command, such as making a join token. The node
/// that the client asked proposes it in the client's name; no API has it.
struct RecordCall {
    std::string action{}, target{}, detail{};

    /// Since version 17: an operator has read messages of the command's namespace. The detail names
    /// the hour, and apply drops duplicates.
    static constexpr std::string_view read_action = "ReadMessages";
    bool is_read() const { return action == read_action; }

    Traits traits() const {
        return Traits(is_read() ? successor_format : tenant_format,
                      is_read() ? Repetition::harmless : Repetition::harmful, Issuer::client,
                      Cost::free, Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

}  // namespace cmq::broker
