// broker/tenants/registry.h: the namespaces and keys of a cluster, as all replicas know them.
//
// It stores them and keeps their indexes. The rules of commands are in apply/apply_tenants.cpp,
// those of files in tenants/key_files.h. All times here are wall clock times.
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

/// A deleted namespace keeps its row, so that its number is never used again.
struct NamespaceRow {
    std::string name{};  // its number, if nobody named it; empty: it was deleted
    Stamp created{};
    Quotas quotas{};
    bool is_from_command = false;
};

struct KeyRow {
    KeyDefinition key{};
    Stamp created{};
    std::string fingerprint{};  // as in DeclaredKey; empty: a command made the key
    NodeId source{};            // the node whose file defines it; 0 once a command has changed it
};

/// Keeps a file from bringing back a key that a command has deleted.
struct DeletedKey {
    std::string id{};
    bool was_declared = false;  // in a file; such an id is never forgotten
    // Only of a key that was rotated:
    Namespace space{};
    std::string origin{}, successor{};
};

/// Returns the id under which a DeletedKey records the former name of a key, or without `key`, of a
/// namespace. No key has such an id.
std::string id_of_name(std::string_view space, std::string_view key = {});

/// What a file says about a key.
struct Declaration {
    Namespace space{};
    std::string fingerprint{};
    bool enabled = true, allow_sha1 = true, allow_unsigned_at = true;
    friend bool operator==(const Declaration&, const Declaration&) = default;
};
/// Why a declaration had no effect. Values are part of the format.
enum class Ignored : std::uint8_t {
    no,
    by_command,
    by_other_file,
    bad_namespace,
    joined,
    omitted_elsewhere,  // it is in force, although another file lacked the key at the upgrade
};
struct FileEntry {
    Declaration declared{};
    Ignored ignored = Ignored::no;
    friend bool operator==(const FileEntry&, const FileEntry&) = default;
};
/// A node's file of keys, as the node last read it.
struct KeyFile {
    bool is_read = false;  // false: the node was a member at the upgrade, and has yet to import it
    std::map<std::string, FileEntry> entries{};
    friend bool operator==(const KeyFile&, const KeyFile&) = default;
};

auto members(MaybeConst<NamespaceRow> auto& v) {
    return std::tie(v.name, v.created, v.quotas, v.is_from_command);
}
auto members(MaybeConst<KeyRow> auto& v) {
    return std::tie(v.key, v.created, v.fingerprint, v.source);
}
auto members(MaybeConst<DeletedKey> auto& v) { return std::tie(v.id, v.was_declared); }
auto successor_members(MaybeConst<DeletedKey> auto& v) {
    return std::tie(v.space, v.origin, v.successor);
}
auto members(MaybeConst<Declaration> auto& v) {
    return std::tie(v.space, v.fingerprint, v.enabled, v.allow_sha1, v.allow_unsigned_at);
}
auto members(MaybeConst<FileEntry> auto& v) { return std::tie(v.declared, v.ignored); }
auto members(MaybeConst<KeyFile> auto& v) { return std::tie(v.is_read, v.entries); }

/// A key as it may act at one moment.
struct Authority {
    std::string_view id{};
    Namespace space{};
    Rights rights{};  // those of a temporary key are narrowed to its parent's
    bool is_temporary = false;
    bool for_console = false;

    bool is_operator() const { return rights.role == Role::cluster_operator; }
    bool sees(Namespace other) const { return other == space || is_operator(); }
};

class Tenants {
public:
    explicit Tenants(Flush& flush);

    const NamespaceRow* find(Namespace space) const;                       // null if deleted, too
    std::optional<Namespace> find_namespace(std::string_view text) const;  // a name or a number
    bool is_deleted(Namespace space) const;
    std::set<Namespace> deleted_namespaces() const;
    Namespace unused_namespace() const;             // the lowest number that never had one
    std::vector<NamespaceView> namespaces() const;  // without their usage
    /// `space` may be of any Kind. An unknown namespace has no limits.
    const Quotas& quotas_of(Namespace space) const;
    void put(Namespace space, NamespaceRow row);
    /// Creates a namespace that is only known by its number, unless it exists or was deleted.
    void mention(Namespace space, Stamp now);

    const KeyRow* find_key(std::string_view id) const;
    const KeyRow* key_named(Namespace space, std::string_view name) const;
    std::vector<const KeyRow*> keys() const;  // by id; valid until the next change
    /// Returns nothing if the key or its parent is unknown, disabled or expired.
    std::optional<Authority> authority_of(std::string_view id, Stamp now) const;
    std::uint64_t count_keys(Namespace space) const;  // the permanent ones
    std::uint64_t count_temporary_keys(Namespace space) const;
    std::vector<std::string> children_of(const std::string& id) const;
    void put(KeyRow row);  // adds or replaces
    /// Replaces the ciphertexts of a key, which must exist. It does not count as changed.
    void reseal(std::string_view id, std::string sealed_secret, std::string sealed_token);
    /// Removes a key, which must exist, and its temporary keys. Its id is remembered unless the
    /// key is temporary, or is only a file's and `by_file` holds.
    void remove_key(const std::string& id, bool by_file = false);
    const DeletedKey* find_deleted(const std::string& id) const;
    void remember(DeletedKey deleted);  // replaces what is known about its id
    /// Remembers under the namespace name `to` all that is remembered about the keys of `from`.
    void copy_history(std::string_view from, std::string_view to);
    void keep_deleted(const std::string& id);  // as one that a file declared
    void remove_expired(Stamp now);            // temporary keys; permanent ones stay listed
    void move(std::chrono::milliseconds by);   // all expiries, as if so much had passed

    const RowTable<KeyFile>& files() const { return files_; }  // by node id
    void put(NodeId node, KeyFile file);
    void drop_file(NodeId node);

    /// Includes the links of the keys that `key` has replaced by rotation.
    std::vector<std::uint64_t> links_of(std::string_view key) const;

    /// Call after each command: if it changed namespaces, keys or files, `as_of` becomes `index`.
    void finish(LogIndex index) {
        if (std::exchange(has_changed_, false)) head_.edit(0) = index;
    }
    /// For changes that another state made, and numbered.
    void set_as_of(LogIndex version) {
        has_changed_ = false;
        head_.edit(0) = version;
    }
    LogIndex as_of() const;
    TenantsView view() const;

    Status load(Rows& rows);
    bool load(const Row& row);  // false: it is damaged
    std::uint64_t hash(std::uint64_t seed) const;

    RowTable<RotationState> rotation;          // number 0; none before the first rotation
    RowTable<Quotas, ledger_format> defaults;  // number 0; those of new namespaces
    /// The key that made a link, by the id of the link's queue, subscription or schedule.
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
    /// Lower-case name and id. Two keys may share a name while a directory is being adopted.
    std::set<std::tuple<Namespace, std::string, std::string>> key_names_;
    std::set<std::uint64_t> forgettable_;   // deleted keys that no file declared, oldest first
    std::set<std::uint64_t> declared_;      // the other deleted keys
    SharedMap<KeyDefinition> definitions_;  // of `keys_`, shared with the views
    std::map<Namespace, KeyCounts> counts_;
    std::set<std::pair<std::string, std::string>> children_;  // parent and temporary key
    std::set<std::pair<Stamp, std::string>> expiries_;        // of temporary keys
};

inline Quotas default_quotas(const Tenants& tenants) {
    const auto* quotas = tenants.defaults.find(0);
    return quotas ? *quotas : Quotas{};
}

}  // namespace cmq::broker
