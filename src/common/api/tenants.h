// api/tenants.h: namespaces, their quotas and their keys, as the state shows them.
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

using Namespace = Id<struct NamespaceTag>;  // one customer; the first has 1
inline constexpr Namespace default_namespace{1};
inline constexpr Namespace namespace_max{(std::uint64_t{1} << 62) - 1};  // see space_of

/// Stands for whoever can read the root key: an operator of the default namespace that has no row,
/// so that no command can lock it out.
inline constexpr std::string_view owner_key_id = "AKIDclusterowner";

/// Whether counts and bytes are limited in each shard, or in all together.
enum class QuotaScope : std::uint8_t { shard, cluster };
inline std::string_view name_of(QuotaScope scope) {
    return scope == QuotaScope::cluster ? "cluster" : "shard";
}
inline std::optional<QuotaScope> parse_quota_scope(std::string_view text) {
    for (const auto scope : {QuotaScope::shard, QuotaScope::cluster})
        if (text == name_of(scope)) return scope;
    return std::nullopt;
}

/// The limits of a namespace; nothing: unlimited.
struct Quotas {
    std::optional<std::int64_t> queues{}, topics{}, keys{}, stored_bytes{};
    std::optional<std::int64_t> messages_per_second{}, control_per_second{};
    // Since version 16. Only a change has `shard` or false; a namespace has nothing instead.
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
/// In a change of quotas, this value removes a limit, and nothing leaves it as it is.
inline constexpr std::int64_t unlimited = -1;

/// Returns `quotas` without the values that only lift a limit of version 16.
inline Quotas without_new_defaults(Quotas quotas) {
    for (auto* limit : {&quotas.subscriptions, &quotas.schedules, &quotas.delayed})
        if (*limit == unlimited) limit->reset();
    if (!quotas.is_cluster_wide()) quotas.scope.reset();
    if (!quotas.is_suspended()) quotas.suspended.reset();
    return quotas;
}

/// In place of a namespace, this names the quotas that new ones get.
inline constexpr std::string_view quota_defaults_name = "@defaults";

struct Usage {
    std::uint64_t queues = 0, topics = 0, keys = 0;
    std::uint64_t stored_bytes = 0;  // includes deleted messages that a rewind can bring back
    std::uint64_t subscriptions = 0, schedules = 0;
    std::uint64_t delayed = 0;  // includes those that are due or released, until they are received
    friend bool operator==(const Usage&, const Usage&) = default;
};

struct QuotaRow {
    std::optional<std::int64_t> Quotas::*limit;
    std::string_view name;                 // of the HTTP API
    std::string_view option, help;         // of the command line
    std::uint64_t Usage::*used = nullptr;  // null: it is a rate
    std::string_view resource{};           // of the metrics; empty for a rate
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
    std::vector<ShardId> shards{};  // that own parts of it, rising; none: there is only one shard
};
struct NamespaceList {
    std::uint64_t total = 0;
    std::vector<NamespaceView> namespaces{};  // by number
    LogIndex index{};  // as in KeyChanged, if a command has named, suspended or resumed one
};

/// `text` is a name or a number. Returns null if there is no such namespace.
inline const NamespaceView* namespace_among(const std::vector<NamespaceView>& all,
                                            std::string_view text) {
    const auto number = parse_digits(text);
    for (const auto& view : all)
        if (number ? view.number.value == *number : equal_ignoring_case(view.name, text))
            return &view;
    return nullptr;
}

/// What a key is made from. Times are wall clock times.
struct KeyDefinition {
    std::string id{};
    Namespace space{};
    std::string sealed_secret{};  // auth/root_keys.h
    std::string sealed_token{};   // empty: requests need no token
    std::string description{};
    Rights rights{};
    bool enabled = true;
    bool allow_sha1 = true, allow_unsigned_at = true;  // see auth::Credential
    std::optional<Stamp> expires{};
    std::string parent{};      // id of the key that made this temporary key; empty: it is permanent
    bool for_console = false;  // a temporary key that may also revoke keys and make links
    std::string
        name{};  // unique in its namespace, whatever the case; empty: none. Since version 16
    // Since version 17:
    std::string origin{};     // id of the first key in its series of rotations; empty: unknown
    std::string successor{};  // id of the key that its latest rotation made
    friend bool operator==(const KeyDefinition&, const KeyDefinition&) = default;

    /// For a key from before version 17, this is a guess.
    bool is_rotated() const {
        return origin.empty() ? parent.empty() && name.empty() && expires : !successor.empty();
    }
    const std::string& series() const { return origin.empty() ? id : origin; }
};

/// A revoked secret is remembered like a former name: this text, then its HMAC-SHA256 in Base64.
inline constexpr std::string_view revoked_secret_prefix = "revoked:";

/// A subscription, dead-letter queue or schedule that a key made.
struct LinkView {
    std::string kind{};  // "subscription", "dead-letter queue", "schedule"
    std::string from{}, to{};
    friend bool operator==(const LinkView&, const LinkView&) = default;
};

struct KeyView {
    KeyDefinition key{};  // answers to queries leave out what is sealed
    std::string namespace_name{};
    Stamp created{};
    bool is_from_file = false;         // declared in a file, and no command has changed it since
    std::optional<Stamp> last_used{};  // filled in by the node that answers, not by the state
    bool has_origin_in_file = false;   // it succeeds a key that a node's file declares
    /// Only in a key's history: a command has removed the id or name that was asked for. The
    /// key's namespace is 0 unless a key has that id again.
    bool was_removed = false;
    std::vector<std::string> unknown_rights{};  // of a newer broker; filled in by the client
};
struct KeyList {
    std::uint64_t total = 0;
    std::vector<KeyView> keys{};  // by id
    /// Changes in the nodes' files of keys that were ignored, for operators; on the first page.
    std::vector<std::string> warnings{};
};

/// The answer to a command that creates, changes or deletes a key.
struct KeyChanged {
    KeyView view{};
    LogIndex index{};               // of the command: a table of keys as of then has the change
    std::vector<LinkView> links{};  // that remain, if the key was disabled or deleted
    // Filled in by the node that the client asked:
    std::string secret{};                    // of a new key; it is never shown again
    std::vector<std::uint64_t> lacking{};    // nodes that were not seen to have the change
    std::vector<ShardId> unlisted_shards{};  // that did not answer, and may have more links
};

/// The answer to DeclareKeys.
struct KeysDeclared {
    LogIndex index{};                    // a table of keys as of then has taken in the file
    std::vector<std::string> ignored{};  // entries of the file that are not in force, for people
};

/// All that a node needs to admit clients, after entry `as_of` changed any of it.
struct TenantsView {
    LogIndex as_of{};
    std::vector<NamespaceView> namespaces{};  // without their usage
    SharedMap<KeyDefinition> keys{};
    std::vector<std::uint64_t> imported{};  // nodes whose files of keys have been taken in
    std::vector<std::string> deleted{};     // ids from files that no file may bring back
};

}  // namespace cmq::broker
