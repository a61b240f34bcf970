// api/tenant_requests.h: client requests that manage namespaces, access keys and the audit log.
// broker/tenant_commands.h has the remaining requests of this kind, and the rules common to all.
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
    ShardId home{};  // its shard; 0 picks the one with the fewest namespaces. Since version 15

    Traits traits() const {
        const auto format = quotas.needs_ledger_format() ? ledger_format
                            : home == ShardId{}          ? tenant_format
                                                         : shard_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload, Role::cluster_operator);
    }
};
struct SetNamespace {
    std::string space{};
    std::optional<std::string> name{};
    Quotas quotas{};  // the quotas to change; the value `unlimited` removes one

    Traits traits() const {
        const auto format = quotas.needs_ledger_format() ? ledger_format : tenant_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload, Role::cluster_operator);
    }
};
/// The command that changes an access key. Omitted fields keep their values.
struct SetKey {
    std::string id{};
    std::optional<std::string> description{};
    std::optional<Rights> rights{};
    std::optional<bool> enabled{};
    std::optional<Stamp> expires{};  // the key's new expiry time; 0: it never expires
    // Since format version 16:
    bool force = false;  // allows the change even if no usable key could then manage the cluster
    std::optional<std::string> name{};  // the access key's new name; "" removes the name

    bool only_disables() const {
        return !enabled.value_or(true) && !description && !rights && !expires && !name;
    }
    Traits traits() const {
        const auto needs = Needs(Role::admin).lasting();
        const bool is_new = force || name || (rights && rights->has_grant_of(Verb::browse));
        return Traits(is_new ? ledger_format : tenant_format, Repetition::harmful, Issuer::client,
                      Cost::control, Effect::other, {}, no_payload,
                      rights || expires || enabled.value_or(false) ? needs.granting() : needs);
    }
};

inline constexpr Range audit_retention{3'600, 10 * year, 7'776'000};  // seconds
inline constexpr Range audit_records{100, 100'000, 10'000};           // records kept per namespace
inline constexpr Range audit_page{1, 1'000, 100};
inline constexpr std::size_t audit_text_bytes_max = 1'024;  // longer audit fields are truncated
/// The size limit of an audit record's `detail`, which lists parameters. Since format version 16,
/// each value in the list is also cut to audit_text_bytes_max, except an access key's permissions.
inline constexpr std::size_t audit_detail_bytes_max = 32'768;

/// The pseudo-namespace for audit records of cluster-wide changes (to nodes, namespaces or the
/// audit log). Only operators can read these records.
inline constexpr Namespace whole_cluster{0};

/// The audit record of a successful administrative command. Omits secrets and message bodies.
struct AuditRecord {
    std::uint64_t number = 0;  // rises across all namespaces; with one shard it is 1, 2, 3, ...
    Stamp at{};
    Namespace space{};             // the namespace that the command changed
    std::string namespace_name{};  // the namespace's name when the command ran
    std::string key{}, client{};   // the caller's key id and address; empty: a node was the caller
    std::string action{};          // the name of the API action
    std::string target{}, detail{};
    std::string parent_key{};  // if `key` is temporary, the key that created it. Since version 16
    // The fields below exist since format version 21.
    std::string key_label{};  // the name, or else the description, of `key` or of its parent
    Namespace key_space{};    // the namespace of the key that has this label; not sent in answers
    /// The label of `target`, if that is a key. Not sent in answers. Since format version 22.
    std::string target_label{};
    friend bool operator==(const AuditRecord&, const AuditRecord&) = default;
};

struct AuditLimits {
    std::int64_t retention = audit_retention.usual;
    std::int64_t records_max = audit_records.usual;
    friend bool operator==(const AuditLimits&, const AuditLimits&) = default;
};

struct AuditPage {
    std::vector<AuditRecord> records{};   // the newest first
    std::optional<std::uint64_t> next{};  // cursor for the next page; nothing: this is the last
    AuditLimits limits{};
};

/// The command that changes the limits of the audit log; omitted limits are kept. Records beyond
/// the new limits are deleted at once. The answer is an AuditPage without records.
struct SetAuditRetention {
    std::optional<std::int64_t> retention{}, records_max{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Asks for a page of the audit log. A page may be short or empty even if more records follow.
struct ListAudit {
    std::optional<std::string> space{};     // namespace filter; nothing: all the caller may see
    std::string key{}, action{}, target{};  // filters; empty: any. `key` is an id or a label
    Stamp from{};                           // only records from this wall-clock time on
    std::optional<std::uint64_t> before{};  // page cursor: lists only records numbered below it
    std::uint64_t limit = audit_page.usual;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::all_shards, CallerKey::stored, {},
                           Role::admin);
    }
};

}  // namespace cmq::broker
