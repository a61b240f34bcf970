#include "broker/shards/directory_change.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "broker/shards/owners.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {
namespace {

/// Collects the items that are new or changed in `newer`, and the ids of those that it lacks.
template <class Item, class Name>
void find_differences(const std::vector<Item>& older, const std::vector<Item>& newer,
                      Name Item::*id, std::vector<Item>& changed, std::vector<Name>& dropped) {
    std::map<Name, const Item*> before;
    for (const auto& item : older) before[item.*id] = &item;
    for (const auto& item : newer) {
        const auto known = before.extract(item.*id);
        if (known.empty() || encode_fields(*known.mapped()) != encode_fields(item))
            changed.push_back(item);
    }
    for (const auto& entry : before) dropped.push_back(entry.first);
}

/// The reverse; `items` end up sorted by id.
template <class Item, class Name>
void apply_differences(std::vector<Item>& items, Name Item::*id, const std::vector<Item>& changed,
                       const std::vector<Name>& dropped) {
    if (changed.empty() && dropped.empty()) return;
    std::map<Name, Item> all;
    for (auto& item : items) {
        auto& place = all[item.*id];
        place = std::move(item);
    }
    for (const auto& name : dropped) all.erase(name);
    for (const auto& item : changed) all[item.*id] = item;
    items.clear();
    for (auto& entry : all) items.push_back(std::move(entry.second));
}

template <class Item>
void append_all(std::vector<Item>& items, const std::vector<Item>& more) {
    items.insert(items.end(), more.begin(), more.end());
}

}  // namespace

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer) {
    DirectoryChange change{older.head.version, newer.head};
    for (const auto& [name, shard] : newer.owners) {
        const auto known = older.owners.find(name);
        const bool is_complete = change.from == LogIndex{};
        if (is_complete || known == older.owners.end() || known->second < shard)
            change.owners.emplace(name, shard);
    }
    if (change.from == LogIndex{}) {
        change.tenants = newer.tenants;
        change.dropped_namespaces.assign(newer.deleted_namespaces.begin(),
                                         newer.deleted_namespaces.end());
        return change;
    }
    change.tenants.as_of = newer.tenants.as_of;
    change.tenants.imported = newer.tenants.imported;
    change.tenants.deleted = newer.tenants.deleted;
    find_differences(older.tenants.namespaces, newer.tenants.namespaces, &NamespaceView::number,
                     change.tenants.namespaces, change.dropped_namespaces);
    auto& dropped = change.dropped_namespaces;
    const std::set listed(dropped.begin(), dropped.end());
    for (const auto space : newer.deleted_namespaces)  // `older` may never have had it.
        if (!older.deleted_namespaces.contains(space) && !listed.contains(space))
            dropped.push_back(space);
    older.tenants.keys.compare(newer.tenants.keys, [&](const auto& before, const auto& after) {
        if (!after) return change.dropped_keys.push_back(before->id);
        if (!before || *before != *after) change.tenants.keys.put(after);
    });
    return change;
}

bool follows(const DirectoryChange& change, LogIndex version) {
    return change.head.version > version && (change.from == version || change.from == LogIndex{});
}

Status apply_change(DirectoryCopy& copy, const DirectoryChange& change) {
    if (!follows(change, copy.head.version))
        return fail(Code::invalid, "the change does not follow this copy of the directory");
    copy.head = change.head;
    merge_owners(copy.owners, change.owners);
    auto& tenants = copy.tenants;
    if (change.from == LogIndex{}) tenants = {};
    tenants.as_of = change.tenants.as_of;
    tenants.imported = change.tenants.imported;
    tenants.deleted = change.tenants.deleted;
    apply_differences(tenants.namespaces, &NamespaceView::number, change.tenants.namespaces,
                      change.dropped_namespaces);
    auto& deleted = copy.deleted_namespaces;
    if (change.from == LogIndex{}) deleted.clear();
    deleted.insert(change.dropped_namespaces.begin(), change.dropped_namespaces.end());
    for (const auto& view : change.tenants.namespaces) deleted.erase(view.number);
    for (const auto& id : change.dropped_keys) tenants.keys.erase(id);
    for (const auto& key : change.tenants.keys.items()) tenants.keys.put(key);
    return {};
}

std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max) {
    std::vector<AdoptDirectory> commands;
    std::size_t bytes = 0;
    const auto part_for = [&](const auto& item) -> DirectoryChange& {
        const auto size = encode_fields(item).size();
        if (commands.empty() || bytes + size > bytes_max) {
            commands.push_back({{change.from, {change.head.version}}, false, commands.size()});
            bytes = 0;
        }
        bytes += size;
        return commands.back().change;
    };
    for (const auto& [name, shard] : change.owners) part_for(name).owners.emplace(name, shard);
    const auto& tenants = change.tenants;
    for (const auto& view : tenants.namespaces) part_for(view).tenants.namespaces.push_back(view);
    for (const auto& key : tenants.keys.items()) part_for(*key).tenants.keys.put(key);
    for (const auto& id : tenants.deleted) part_for(id).tenants.deleted.push_back(id);
    for (const auto& id : change.dropped_keys) part_for(id).dropped_keys.push_back(id);
    for (const auto space : change.dropped_namespaces)
        part_for(space).dropped_namespaces.push_back(space);
    auto& last = part_for(change.head);
    last.head = change.head;
    last.tenants.as_of = tenants.as_of;
    last.tenants.imported = tenants.imported;
    commands.back().is_last = true;
    return commands;
}

void join_change(DirectoryChange& change, const DirectoryChange& next) {
    change.from = next.from;
    change.head = next.head;
    change.tenants.as_of = next.tenants.as_of;
    merge_owners(change.owners, next.owners);
    append_all(change.tenants.namespaces, next.tenants.namespaces);
    for (const auto& key : next.tenants.keys.items()) change.tenants.keys.put(key);
    append_all(change.tenants.imported, next.tenants.imported);
    append_all(change.tenants.deleted, next.tenants.deleted);
    append_all(change.dropped_namespaces, next.dropped_namespaces);
    append_all(change.dropped_keys, next.dropped_keys);
}

}  // namespace cmq::broker
