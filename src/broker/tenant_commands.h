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
#include "api/tenants.h"
#include "api/traits.h"

namespace cmq::broker {

struct CreateNamespace {
    std::string name{};
    Quotas quotas{};
    ShardId home{};  // 0: the shard with the fewest namespaces. Since version 15

    Traits traits() const {
        const auto format = home == ShardId{} ? tenant_format : shard_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload, Role::cluster_operator);
    }
};
struct SetNamespace {
    std::string space{};
    std::optional<std::string> name{};
    Quotas quotas{};  // see `unlimited`

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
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
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload,
                      lifetime == 0 ? Needs(Role::admin).lasting() : any_key.lasting());
    }
};
/// What is not given stays.
struct SetKey {
    std::string id{};
    std::optional<std::string> description{};
    std::optional<Rights> rights{};
    std::optional<bool> enabled{};
    std::optional<Stamp> expires{};  // 0: never

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Needs(Role::admin).lasting());
    }
};
/// Creates a key with the rights of `id`, which expires after `grace`.
struct RotateKey {
    std::string id{};
    std::int64_t grace = 0;  // s
    std::string new_id{}, sealed_secret{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Needs(Role::admin).lasting());
    }
};
struct DeleteKey {
    std::string id{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Needs(Role::admin).lasting());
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
/// The answer is a KeyList, also for one.
struct ListKeys {
    std::optional<std::string> space{};  // only its keys; nothing: all that the caller may see
    std::optional<std::string> id{};     // only this key; empty: the caller's own
    std::uint64_t offset = 0;
    std::uint64_t limit = tenant_page_max;
};

// The audit log.

inline constexpr Range audit_retention{3'600, 10 * year, 7'776'000};  // s
inline constexpr Range audit_records{100, 100'000, 10'000};           // kept for each namespace
inline constexpr Range audit_page{1, 1'000, 100};
inline constexpr std::size_t audit_text_bytes_max = 1'024;  // longer texts of a record are cut

/// Holds the records about nodes, namespaces and the audit log itself. Only operators see them.
inline constexpr Namespace whole_cluster{0};

/// A control command that took effect. It never contains a secret or a message body.
struct AuditRecord {
    std::uint64_t number = 0;  // rises over all namespaces; with one shard by 1, from 1
    Stamp at{};
    Namespace space{};             // that the command changed
    std::string namespace_name{};  // at that time
    std::string key{}, client{};   // id and address of the caller; empty: a node did it
    std::string action{};          // as the API calls it
    std::string target{}, detail{};
    friend bool operator==(const AuditRecord&, const AuditRecord&) = default;
};

struct AuditLimits {
    std::int64_t retention = audit_retention.usual;
    std::int64_t records_max = audit_records.usual;
    friend bool operator==(const AuditLimits&, const AuditLimits&) = default;
};

struct AuditPage {
    std::vector<AuditRecord> records{};   // the newest first
    std::optional<std::uint64_t> next{};  // for ListAudit::before; nothing: that was all
    AuditLimits limits{};
};

/// What is not given stays. Records beyond the new limits are deleted at once. The answer is an
/// AuditPage without records.
struct SetAuditRetention {
    std::optional<std::int64_t> retention{}, records_max{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Records a call about the cluster that is not a command, such as making a join token. The node
/// that the client asked proposes it in the client's name; no API has it.
struct RecordCall {
    std::string action{}, target{}, detail{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::free, Effect::other,
                      {}, no_payload, Role::cluster_operator);
    }
};

/// A page may be short, or empty, although a later one is not.
struct ListAudit {
    std::optional<std::string> space{};  // only its records; nothing: all that the caller may see
    std::string key{}, action{}, target{};  // empty: any
    Stamp from{};                           // wall time
    std::optional<std::uint64_t> before{};  // only records with lower numbers
    std::uint64_t limit = audit_page.usual;
};

}  // namespace cmq::broker
