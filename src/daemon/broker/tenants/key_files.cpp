#include "broker/tenants/key_files.h"

#include <algorithm>
#include <optional>
#include <set>

namespace cmq::broker {
namespace {

Declaration declaration_of(const DeclaredKey& key) {
    return {key.space, key.fingerprint, key.enabled, key.allow_sha1, key.allow_unsigned_at};
}

Declaration declaration_of(const KeyRow& row) {
    const auto& key = row.key;
    return {key.space, row.fingerprint, key.enabled, key.allow_sha1, key.allow_unsigned_at};
}

/// Returns the first node whose file was read and lacks the key.
std::optional<NodeId> node_without(const Tenants& tenants, const std::string& id) {
    for (const auto& [node, item] : tenants.files().all())
        if (item.value.is_read && !item.value.entries.contains(id)) return NodeId{node};
    return std::nullopt;
}

void mark_omitted_keys(Tenants& tenants) {
    for (const auto& [node, item] : tenants.files().all()) {
        auto file = item.value;
        for (auto& [id, entry] : file.entries)
            if (entry.ignored == Ignored::no && node_without(tenants, id))
                entry.ignored = Ignored::omitted_elsewhere;
        tenants.put(NodeId{node}, std::move(file));
    }
}

/// Applies one node's file.
class FileReading {
public:
    FileReading(Tenants& tenants, NodeId node, const std::vector<NodeEntry>& nodes, Stamp now)
        : tenants_(tenants), node_(node), nodes_(nodes), now_(now) {}

    void run(const std::vector<DeclaredKey>& keys, FormatVersion format) {
        const auto* stored = tenants_.files().find(node_.value);
        const auto before = stored ? *stored : KeyFile{};
        is_upgrade_ = stored && !before.is_read;
        const bool imports = is_upgrade_ || (!stored && (nodes_.size() <= 1 || !has_any_file()));
        KeyFile after{true};
        for (const auto& key : keys) {
            const auto last = before.entries.find(key.id);
            const auto* last_entry = last == before.entries.end() ? nullptr : &last->second;
            const auto ignored = imports          ? import_key(key)
                                 : before.is_read ? change_key(key, last_entry)
                                                  : record_key(key);
            after.entries[key.id] = {declaration_of(key), ignored};
        }
        for (const auto& [id, entry] : before.entries)
            if (!after.entries.contains(id) && tenants_.find_key(id)) tenants_.remove_key(id, true);
        note_overruled();
        tenants_.put(node_, std::move(after));
        if (is_upgrade_ && format >= ledger_format) mark_omitted_keys(tenants_);
    }

private:
    bool has_any_file() const {
        return !tenants_.files().all().empty() || !tenants_.keys().empty();
    }

    Ignored record_key(const DeclaredKey& key) const {
        const bool is_known = tenants_.find_key(key.id) || tenants_.find_deleted(key.id);
        return is_known ? Ignored::no : Ignored::joined;
    }

    Ignored import_key(DeclaredKey key) {
        const auto* row = tenants_.find_key(key.id);
        if (!row) return add_key(key);
        const auto wanted = declaration_of(key);
        const auto before = declaration_of(*row);
        key.enabled = key.enabled && row->key.enabled;
        if (!key.enabled) disable(*row);
        auto ignored = row->source == NodeId{} ? Ignored::by_command : Ignored::by_other_file;
        if (row->source != NodeId{} && !is_older_member(row->source) && !define(key))
            ignored = Ignored::bad_namespace;
        if (declaration_of(*row) != before) overruled_.insert(key.id);
        return declaration_of(*row) == wanted ? Ignored::no : ignored;
    }

    Ignored change_key(const DeclaredKey& key, const FileEntry* last) {
        const auto wanted = declaration_of(key);
        if (last && last->declared == wanted) return last->ignored;
        const auto* row = tenants_.find_key(key.id);
        if (!row) {
            const bool was_removed = last && last->ignored != Ignored::bad_namespace;
            if (!was_removed) return add_key(key);
            if (!key.enabled) return Ignored::no;
            return tenants_.find_deleted(key.id) ? Ignored::by_command : Ignored::by_other_file;
        }
        const bool is_as_read = last && declaration_of(*row) == last->declared;
        if (!key.enabled && (!last || last->declared.enabled)) disable(*row);
        if (declaration_of(*row) == wanted) return Ignored::no;
        if (row->source == NodeId{}) return Ignored::by_command;
        if (!is_as_read && nodes_.size() > 1) return Ignored::by_other_file;
        return define(key) ? Ignored::no : Ignored::bad_namespace;
    }

    Ignored add_key(const DeclaredKey& key) {
        if (tenants_.find_deleted(key.id)) return Ignored::by_command;
        return define(key) ? Ignored::no : Ignored::bad_namespace;
    }

    /// Adds or replaces a key. Returns false if it cannot belong to its namespace.
    bool define(const DeclaredKey& key) {
        // A file from before the upgrade cannot mean a namespace that a command has made since.
        const auto* space = tenants_.find(key.space);
        if (tenants_.is_deleted(key.space) || (is_upgrade_ && space && space->is_from_command))
            return false;
        tenants_.mention(key.space, now_);
        const auto* old = tenants_.find_key(key.id);
        if (old && (old->key.space != key.space || old->fingerprint != key.fingerprint))
            for (const auto& child : tenants_.children_of(key.id)) tenants_.remove_key(child);
        const auto rights =
            key.space == default_namespace ? Rights{Role::cluster_operator} : all_verbs();
        tenants_.put(KeyRow{{.id = key.id,
                             .space = key.space,
                             .sealed_secret = key.sealed_secret,
                             .sealed_token = key.sealed_token,
                             .rights = rights,
                             .enabled = key.enabled,
                             .allow_sha1 = key.allow_sha1,
                             .allow_unsigned_at = key.allow_unsigned_at},
                            old ? old->created : now_,
                            key.fingerprint,
                            node_});
        return true;
    }

    void disable(KeyRow row) {
        if (!std::exchange(row.key.enabled, false)) return;
        tenants_.put(std::move(row));
    }

    bool is_older_member(NodeId other) const {
        return other < node_ && std::ranges::find(nodes_, other, &NodeEntry::node) != nodes_.end();
    }

    /// Marks the entries of files that were imported earlier, if this import changed their keys.
    void note_overruled() {
        if (overruled_.empty()) return;
        for (const auto& [other, item] : tenants_.files().all()) {
            auto file = item.value;
            for (auto& [id, entry] : file.entries)
                if (overruled_.contains(id)) entry.ignored = Ignored::by_other_file;
            tenants_.put(NodeId{other}, std::move(file));
        }
    }

    Tenants& tenants_;
    const NodeId node_;
    const std::vector<NodeEntry>& nodes_;
    const Stamp now_;
    bool is_upgrade_ = false;
    std::set<std::string> overruled_;
};

/// Returns why `entry` is not in force; empty: it is by now.
std::string why_ignored(const FileEntry& entry, const KeyRow* row) {
    if (row && declaration_of(*row) == entry.declared) return {};
    switch (entry.ignored) {
        case Ignored::by_command:
            return row ? "a command has changed the key" : "a command has deleted the key";
        case Ignored::by_other_file:
            return row ? "another node's file declares the key differently"
                       : "the key was removed from another node's file";
        case Ignored::bad_namespace:
            return "namespace " + std::to_string(entry.declared.space.value) +
                   " was deleted, or created for someone else";
        case Ignored::joined:
            return row ? "" : "the node joined with a key that the cluster does not have";
        case Ignored::omitted_elsewhere:
        case Ignored::no:
            break;
    }
    return {};
}

}  // namespace

void declare_keys(Tenants& tenants, const DeclareKeys& command, const std::vector<NodeEntry>& nodes,
                  Stamp now, FormatVersion format) {
    FileReading(tenants, command.node, nodes, now).run(command.keys, format);
}

std::vector<std::string> ignored_entries(const Tenants& tenants, NodeId node) {
    std::vector<std::string> sentences;
    const auto* file = tenants.files().find(node.value);
    if (!file) return sentences;
    const auto place = " in the file of node " + std::to_string(number_of(node)) + " is ignored: ";
    for (const auto& [id, entry] : file->entries) {
        if (entry.ignored == Ignored::no) continue;
        if (const auto why = why_ignored(entry, tenants.find_key(id)); !why.empty())
            sentences.push_back(std::string("key ").append(id).append(place).append(why));
    }
    return sentences;
}

std::vector<std::string> ignored_omissions(const Tenants& tenants) {
    std::set<std::string> ids;
    for (const auto& [node, item] : tenants.files().all())
        for (const auto& [id, entry] : item.value.entries)
            if (entry.ignored == Ignored::omitted_elsewhere) ids.insert(id);
    std::vector<std::string> sentences;
    for (const auto& id : ids) {
        const auto* row = tenants.find_key(id);
        const auto node = node_without(tenants, id);
        if (!node || !row || !row->key.enabled || row->source == NodeId{}) continue;
        sentences.push_back("key " + id + " is not in the file of node " +
                            std::to_string(number_of(*node)) +
                            ", but works on every node: another file had it at the upgrade; revoke "
                            "it with cmq key disable, or keep it with cmq key enable");
        if (sentences.size() == tenant_page_max) break;
    }
    return sentences;
}

}  // namespace cmq::broker
