// api/tenant_requests.h: the requests about namespaces, keys and the audit log that a client fills
// in itself. broker/tenant_commands.h has the others, and what holds for all of them.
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
    Quotas quotas{};  // see `unlimited`

    Traits traits() const {
        const auto format = quotas.needs_ledger_format() ? ledger_format : tenant_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other, {},
                      no_payload, Role::cluster_operator);
    }
};
/// What is not given stays.
struct SetKey {
    std::string id{};
    std::optional<std::string> description{};
    std::optional<Rights> rights{};
    std::optional<bool> enabled{};
    std::optional<Stamp> expires{};     // 0: never
    bool force = false;                 // even if no operator is left. Since version 16
    std::optional<std::string> name{};  // empty: none. Since version 16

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

// The audit log.

inline constexpr Range audit_retention{3'600, 10 * year, 7'776'000};  // s
inline constexpr Range audit_records{100, 100'000, 10'000};           // kept for each namespace
inline constexpr Range audit_page{1, 1'000, 100};
inline constexpr std::size_t audit_text_bytes_max = 1'024;  // longer texts of a record are cut
/// Since version 16, that limit is for each value of a detail but the grants, and this for all.
inline constexpr std::size_t audit_detail_bytes_max = 32'768;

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
    std::string parent_key{};  // that made `key`, if that is temporary. Since version 16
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

/// A page may be short, or empty, although a later one is not.
struct ListAudit {
    std::optional<std::string> space{};  // only its records; nothing: all that the caller may see
    std::string key{}, action{}, target{};  // empty: any
    Stamp from{};                           // wall time
    std::optional<std::uint64_t> before{};  // only records with lower numbers
    std::uint64_t limit = audit_page.usual;
};

}  // namespace cmq::broker
