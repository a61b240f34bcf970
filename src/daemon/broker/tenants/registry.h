// broker/tenants/registry.h: stores and indexes the replicated namespaces and access keys.
//
// The rules for commands are in apply/apply_tenants.cpp, and the rules for key files are in
// tenants/key_files.h. All times here are wall clock times.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/tenants/row_table.h"

namespace cmq::broker {

/// A stored namespace. A deleted namespace keeps its row, so that its number is never reused.
struct NamespaceRow {
    std::string name{};  // the namespace's number if it is unnamed; empty if it was deleted
    Stamp created{};
    Quotas quotas{};
    bool is_from_command = false;
};

struct KeyRow {
    KeyDefinition key{};
    Stamp created{};
    std::string fingerprint{};  // digest of the secret in a key file; empty for API-made keys
    NodeId source{};            // the node whose key file defines this key; 0 if the API manages it
};

/// The tombstone of an access key, so that a node's file of keys cannot bring a deleted key back.
struct DeletedKey {
    std::string id{};
    bool was_declared = false;  // a key file declared the key, so this tombstone is permanent
    // The fields below are set only for a key that was rotated.
    Namespace space{};
    std::string origin{}, successor{};
};

/// Returns the id for a tombstone that records that the access key name `key` was once in use, or
/// the namespace name `space` if `key` is empty. The id cannot collide with a real access key's id.
std::string id_of_name(std::string_view space, std::string_view key = {});

/// The settings that a node's key file gives to one access key.
struct Declaration {
    Namespace space{};
    std::string fingerprint{};
    bool enabled = true, allow_sha1 = true, allow_unsigned_at = true;
    friend bool operator==(const Declaration&, const Declaration&) = default;
};
/// Why an entry of a key file had no effect. Values are part of the stored format.
enum class Ignored : std::uint8_t {
    no,
    by_command,
    by_other_file,
    bad_namespace,
    joined,
    /// A warning only: the key works, but some node lacked it before the upgrade to shared keys.
    omitted_elsewhere,
};
struct FileEntry {
    Declaration declared{};
    Ignored ignored = Ignored::no;
    friend bool operator==(const FileEntry&, const FileEntry&) = default;
};
/// A node's key file, as the node last read it.
struct KeyFile {
    bool is_read = false;  // whether the cluster has imported this key file yet
    std::map<std::string, FileEntry> entries{};
    friend bool operator==(const KeyFile&, const KeyFile&) = default;
};

void binary_fields(auto& visit, MaybeConst<NamespaceRow> auto& v) {
    visit(v.name, v.created, v.quotas, v.is_from_command);
}
void binary_fields(auto& visit, MaybeConst<KeyRow> auto& v) {
    visit(v.key, v.created, v.fingerprint, v.source);
}
void binary_fields(auto& visit, MaybeConst<DeletedKey> auto& v) {
    visit.marked(successor_format, v.space, v.origin, v.successor);
    visit(v.id, v.was_declared);
}
void binary_fields(auto& visit, MaybeConst<Declaration> auto& v) {
    visit(v.space, v.fingerprint, v.enabled, v.allow_sha1, v.allow_unsigned_at);
}
void binary_fields(auto& visit, MaybeConst<FileEntry> auto& v) { visit(v.declared, v.ignored); }
void binary_fields(auto& visit, MaybeConst<KeyFile> auto& v) { visit(v.is_read, v.entries); }

/// The identity and effective rights of an access key at one moment.
struct Authority {
    std::string_view id{};
    Namespace space{};
    Rights rights{};  // a temporary key's rights are limited to those of its parent key
    bool is_temporary = false;
    bool for_console = false;

    bool is_operator() const { return rights.role == Role::cluster_operator; }
    bool sees(Namespace other) const { return other == space || is_operator(); }
};

class Tenants {
public:
    explicit Tenants(Flush& flush);

    const NamespaceRow* find(Namespace space) const;  // null if unknown or deleted
    std::optional<Namespace> find_namespace(std::string_view text) const;  // by name or number
    bool is_deleted(Namespace space) const;
    std::set<Namespace> deleted_namespaces() const;
    Namespace unused_namespace() const;             // the lowest number that was never used
    std::vector<NamespaceView> namespaces() const;  // all namespaces, without their usage
    /// Returns the quotas of the namespace `space`. An unknown namespace has no limits.
    const Quotas& quotas_of(Namespace space) const;
    Quotas default_quotas() const;  // for new namespaces
    void put(Namespace space, NamespaceRow row);
    /// Creates an unnamed namespace with the number `space`, unless it exists or was deleted.
    void mention(Namespace space, Stamp now);

    const KeyRow* find_key(std::string_view id) const;
    const KeyRow* key_named(Namespace space, std::string_view name) const;
    std::vector<const KeyRow*> keys() const;  // sorted by id; valid until the next change
    /// Returns a key's effective rights at `now`. Returns nothing if the key or its parent is
    /// unknown, disabled or expired.
    std::optional<Authority> authority_of(std::string_view id, Stamp now) const;
    std::uint64_t count_keys(Namespace space) const;  // counts only permanent keys
    std::uint64_t count_temporary_keys(Namespace space) const;
    std::vector<std::string> children_of(const std::string& id) const;
    void put(KeyRow row);  // adds or replaces
    /// Replaces the ciphertexts of an existing key, without counting that as a change of the key.
    void reseal(std::string_view id, std::string sealed_secret, std::string sealed_token);
    /// Removes an existing key and its temporary keys. A permanent key leaves a tombstone, except
    /// if its removal from a key file is the cause (`by_file`) and the API never changed the key.
    void remove_key(const std::string& id, bool by_file = false);
    const DeletedKey* find_deleted(const std::string& id) const;
    std::string successor_of(const std::string& id) const;  // also of a deleted key; empty: none
    void remember(DeletedKey deleted);                      // adds or replaces a tombstone
    /// On renaming namespace `from` to `to`, copies the record of its deleted keys' names to `to`.
    void copy_history(std::string_view from, std::string_view to);
    void keep_deleted(const std::string& id);  // makes the deleted key's tombstone permanent
    void remove_expired(Stamp now);  // removes expired temporary keys; permanent keys stay listed
    void move(std::chrono::milliseconds by);  // makes all keys expire earlier, by `by`

    const RowTable<KeyFile>& files() const { return files_; }  // each node's key file, by node id
    void put(NodeId node, KeyFile file);
    void drop_file(NodeId node);

    /// Returns the ids of the subscriptions, schedules and dead-lettering queues that were set up
    /// by `key`, or by keys that it replaced by rotation.
    std::vector<std::uint64_t> links_of(std::string_view key) const;

    /// Call after each applied command. If it changed a namespace or key, as_of() becomes `index`.
    void finish(LogIndex index) {
        if (std::exchange(has_changed_, false)) head_.edit(0) = index;
    }
    /// Call after copying namespaces and keys from the cluster's registry, with the copy's version.
    void set_as_of(LogIndex version) {
        has_changed_ = false;
        head_.edit(0) = version;
    }
    LogIndex as_of() const;
    TenantsView view() const;

    Status load(Rows& rows);
    bool load(const Row& row);  // returns false if the row is damaged
    std::uint64_t hash(std::uint64_t seed) const;

    RowTable<RotationState> rotation;  // state of secret rotation, in row 0; empty if never rotated
    RowTable<Quotas, ledger_format> defaults;  // one row, number 0: quotas for new namespaces
    /// The access key that set up each subscription, schedule or queue's dead-lettering, by its id.
    RowTable<std::string> links;

private:
    struct KeyCounts {
        std::uint64_t permanent = 0, temporary = 0;
    };
    void index(const KeyDefinition& key, std::uint64_t number);
    void unindex(const KeyDefinition& key);
    void index(const DeletedKey& deleted, std::uint64_t number);

    RowTable<NamespaceRow> namespaces_;
    RowTable<KeyRow> keys_;
    RowTable<LogIndex> head_;
    RowTable<DeletedKey> deleted_;
    RowTable<KeyFile> files_;
    bool has_changed_ = false;

    std::map<std::string, std::uint64_t, std::less<>> keys_by_id_, deleted_by_id_;
    /// (namespace, lower-case name, id) of each named key. Names may collide during a bulk update.
    std::set<std::tuple<Namespace, std::string, std::string>> key_names_;
    std::set<std::uint64_t> forgettable_;   // row numbers of evictable key tombstones, oldest first
    std::set<std::uint64_t> declared_;      // tombstones of keys that a key file declared
    SharedMap<KeyDefinition> definitions_;  // all key definitions; snapshots share this map
    std::map<Namespace, KeyCounts> counts_;
    std::set<std::pair<std::string, std::string>> children_;  // (parent id, temporary key id)
    std::set<std::pair<Stamp, std::string>> expiries_;        // (expiry, id) of each temporary key
};

}  // namespace cmq::broker
