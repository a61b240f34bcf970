// api/tenants.h: namespaces, their quotas and their keys, as the broker reports them.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/access.h"
#include "base/ids.h"
#include "base/shared_map.h"
#include "base/text.h"

namespace cmq::broker {

using Namespace = Id<struct NamespaceTag>;  // identifies a tenant; numbered from 1
inline constexpr Namespace default_namespace{1};
/// The highest namespace number. The top two bits keep queue, topic and other names apart (`Kind`).
inline constexpr Namespace namespace_max{(std::uint64_t{1} << 62) - 1};

/// The built-in access key id for anyone who can read the cluster's root key. It has operator
/// rights in the default namespace. It is not stored with other keys, so no command can revoke it.
inline constexpr std::string_view owner_key_id = "AKIDclusterowner";

/// Whether quotas on counts and bytes apply to each shard separately, or to the whole cluster.
enum class QuotaScope : std::uint8_t { shard, cluster };
inline std::string_view name_of(QuotaScope scope) {
    return scope == QuotaScope::cluster ? "cluster" : "shard";
}
inline std::optional<QuotaScope> parse_quota_scope(std::string_view text) {
    for (const auto scope : {QuotaScope::shard, QuotaScope::cluster})
        if (text == name_of(scope)) return scope;
    return std::nullopt;
}

/// The limits of a namespace. An empty optional means no limit.
struct Quotas {
    std::optional<std::int64_t> queues{}, topics{}, keys{}, stored_bytes{};
    std::optional<std::int64_t> messages_per_second{}, control_per_second{};
    // The remaining fields need cluster format version 16. A stored field is empty if it has its
    // default value; only a request to change quotas states a default explicitly.
    std::optional<std::int64_t> subscriptions{}, schedules{}, delayed{};
    std::optional<QuotaScope> scope{};
    std::optional<bool> suspended{};
    friend bool operator==(const Quotas&, const Quotas&) = default;

    bool is_suspended() const { return suspended.value_or(false); }
    bool is_cluster_wide() const { return scope == QuotaScope::cluster; }
    bool needs_ledger_format() const {
        return subscriptions || schedules || delayed || scope || suspended.has_value();
    }
};
/// In a change of quotas, this value removes a limit; an empty optional leaves the limit as it is.
inline constexpr std::int64_t unlimited = -1;

/// Returns `quotas` with default values unset. Affects only the fields new in format version 16.
inline Quotas without_new_defaults(Quotas quotas) {
    for (auto* limit : {&quotas.subscriptions, &quotas.schedules, &quotas.delayed})
        if (*limit == unlimited) limit->reset();
    if (!quotas.is_cluster_wide()) quotas.scope.reset();
    if (!quotas.is_suspended()) quotas.suspended.reset();
    return quotas;
}

/// The pseudo-namespace whose quotas are the defaults for new namespaces.
inline constexpr std::string_view quota_defaults_name = "@defaults";

/// What a namespace currently uses of each resource that Quotas can limit.
struct Usage {
    std::uint64_t queues = 0, topics = 0, keys = 0;
    std::uint64_t stored_bytes = 0;  // includes deleted messages that a rewind can bring back
    std::uint64_t subscriptions = 0, schedules = 0;
    std::uint64_t delayed = 0;  // messages with a delay, and requeued ones, until they are received
    friend bool operator==(const Usage&, const Usage&) = default;
};

/// Describes one quota for the API, the command line and the metrics.
struct QuotaRow {
    std::optional<std::int64_t> Quotas::*limit;
    std::string_view name;                 // the quota's parameter name in the HTTP API
    std::string_view option, help;         // the quota's command-line option and its help text
    std::uint64_t Usage::*used = nullptr;  // the matching usage counter; null for a rate quota
    std::string_view resource{};  // the resource's label in metrics; empty for a rate quota
};
inline constexpr std::array quota_rows{
    QuotaRow{&Quotas::queues, "maxQueues", "--max-queues", "maximum number of queues",
             &Usage::queues, "queues"},
    QuotaRow{&Quotas::topics, "maxTopics", "--max-topics", "maximum number of topics",
             &Usage::topics, "topics"},
    QuotaRow{&Quotas::subscriptions, "maxSubscriptions", "--max-subscriptions",
             "maximum number of subscriptions", &Usage::subscriptions, "subscriptions"},
    QuotaRow{&Quotas::schedules, "maxSchedules", "--max-schedules", "maximum number of schedules",
             &Usage::schedules, "schedules"},
    QuotaRow{&Quotas::keys, "maxKeys", "--max-keys", "maximum number of permanent keys",
             &Usage::keys, "keys"},
    QuotaRow{&Quotas::stored_bytes, "maxBytes", "--max-bytes", "maximum size of stored messages",
             &Usage::stored_bytes, "bytes"},
    QuotaRow{&Quotas::delayed, "maxDelayed", "--max-delayed", "maximum number of delayed messages",
             &Usage::delayed, "delayed"},
    QuotaRow{&Quotas::messages_per_second, "messagesPerSecond", "--messages-per-second",
             "maximum rate of sent and published messages"},
    QuotaRow{&Quotas::control_per_second, "controlPerSecond", "--control-per-second",
             "maximum rate of control requests"}};

/// Returns the sum of what two shards use. Keys are not added: every shard has them all.
inline Usage combined_usage(Usage sum, const Usage& other) {
    for (const auto& row : quota_rows)
        if (row.used != nullptr && row.used != &Usage::keys) sum.*row.used += other.*row.used;
    return sum;
}

struct NamespaceView {
    Namespace number{};
    std::string name{};
    Stamp created{};
    Quotas quotas{};
    Usage usage{};
    std::vector<ShardId> shards{};  // shards with its data, sorted; empty in a one-shard cluster
};
struct NamespaceList {
    std::uint64_t total = 0;
    std::vector<NamespaceView> namespaces{};  // sorted by namespace number
    LogIndex index{};  // Raft index of the request, if it named, suspended or resumed a namespace
};

/// Returns the namespace whose name or number is `text`, or null if there is none.
inline const NamespaceView* namespace_among(const std::vector<NamespaceView>& all,
                                            std::string_view text) {
    const auto number = parse_digits(text);
    for (const auto& view : all)
        if (number ? view.number.value == *number : equal_ignoring_case(view.name, text))
            return &view;
    return nullptr;
}

/// An access key: its id, encrypted secret, rights and expiry. Times are wall clock times.
struct KeyDefinition {
    std::string id{};
    Namespace space{};
    std::string sealed_secret{};  // the secret, encrypted as in auth/root_keys.h
    std::string sealed_token{};   // the encrypted session token; empty: requests need no token
    std::string description{};
    Rights rights{};
    bool enabled = true;
    /// Whether requests with this key may be signed with SHA-1, and whether their signature may
    /// omit parameter values that begin with '@', as some SDKs do.
    bool allow_sha1 = true, allow_unsigned_at = true;
    std::optional<Stamp> expires{};
    std::string parent{};  // id of the key that made this temporary key; empty: it is permanent
    /// Marks a temporary key of the web console, which may also revoke keys and create
    /// subscriptions, dead-letter policies and schedules.
    bool for_console = false;
    /// The key's name, unique in its namespace regardless of case; empty: none. Since version 16.
    std::string name{};
    // The fields below exist since format version 17.
    std::string origin{};     // id that this key had before its first rotation; empty: unknown
    std::string successor{};  // id of the key that replaced this key in its latest rotation
    friend bool operator==(const KeyDefinition&, const KeyDefinition&) = default;

    /// Returns whether a rotation has replaced this key; a guess for keys from before version 17.
    bool is_rotated() const {
        return origin.empty() ? parent.empty() && name.empty() && expires : !successor.empty();
    }
    const std::string& series() const { return origin.empty() ? id : origin; }
};

/// The prefix of a revoked secret's fingerprint (a Base64 HMAC-SHA256). The broker records such
/// fingerprints, so that `cmq apply` can recognize a secret that was revoked.
inline constexpr std::string_view revoked_secret_prefix = "revoked:";

/// A message route (subscription, dead-letter policy or schedule) created with an access key.
struct LinkView {
    std::string kind{};  // "subscription", "dead-letter queue", "schedule"
    std::string from{}, to{};
    friend bool operator==(const LinkView&, const LinkView&) = default;
};

struct KeyView {
    KeyDefinition key{};  // answers to queries omit the encrypted secret and token
    std::string namespace_name{};
    Stamp created{};
    bool is_from_file = false;         // A node's key file, not an API call, defines the key.
    std::optional<Stamp> last_used{};  // set by the answering node, not by the state machine
    /// Whether key rotation made this key from an original that a node's access key file defines.
    bool has_origin_in_file = false;
    /// Whether an access key with the requested id or name was ever deleted; set only by a lookup
    /// that includes deleted keys. If the lookup finds no live key, `key.space` is 0.
    bool was_removed = false;
    std::vector<std::string> unknown_rights{};  // a newer broker's rights, unknown to this client
};
struct KeyList {
    std::uint64_t total = 0;
    std::vector<KeyView> keys{};  // sorted by key id
    /// One warning for each ignored edit of a node's access key file. Only cluster operators get
    /// the warnings, on the first page of the list.
    std::vector<std::string> warnings{};
};

/// The answer to a command that creates, changes or deletes a key.
struct KeyChanged {
    KeyView view{};
    LogIndex index{};  // Raft index of the change; a node enforces it after syncing up to here
    std::vector<LinkView> links{};  // on revocation: subscriptions, schedules etc. made by the key
    // Filled in by the node that the client asked:
    std::string secret{};                  // a new key's secret; it is never shown again
    std::vector<std::uint64_t> lacking{};  // nodes that have not confirmed the change
    /// Shards that did not answer when asked which subscriptions, schedules etc. the key created.
    std::vector<ShardId> unlisted_shards{};
};

/// The answer that a node gets when it reports the access keys in its key file (DeclareKeys).
struct KeysDeclared {
    LogIndex index{};                    // Raft index from which the file's keys are in effect
    std::vector<std::string> ignored{};  // warnings about key file entries that have no effect
};

/// The namespaces and keys by which a node authenticates clients, as of log index `as_of`.
struct TenantsView {
    LogIndex as_of{};
    std::vector<NamespaceView> namespaces{};  // all namespaces; their `usage` is left empty
    SharedMap<KeyDefinition> keys{};
    std::vector<std::uint64_t> imported{};  // the nodes whose key files have been imported
    std::vector<std::string> deleted{};     // ids of deleted keys, which no key file may restore
};

}  // namespace cmq::broker
