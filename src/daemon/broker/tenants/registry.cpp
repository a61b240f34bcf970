#include "broker/tenants/registry.h"

#include "base/text.h"

namespace cmq::broker {
namespace {

// The sections of Table::tenant.
constexpr std::uint64_t head_section = 0, deleted_section = 1, file_section = 2, link_section = 3,
                        defaults_section = 4;

bool is_usable(const KeyDefinition& key, Stamp now) {
    return key.enabled && (!key.expires || now < *key.expires);
}

}  // namespace

std::string id_of_name(std::string_view space, std::string_view key) {
    return lower(space) + '\n' + lower(key);
}

Tenants::Tenants(Flush& flush)
    : rotation(flush, Table::rotation, 0),
      defaults(flush, Table::tenant, defaults_section),
      links(flush, Table::tenant, link_section),
      namespaces_(flush, Table::name_space, 0),
      keys_(flush, Table::key, 0),
      head_(flush, Table::tenant, head_section),
      deleted_(flush, Table::tenant, deleted_section),
      files_(flush, Table::tenant, file_section) {}

const NamespaceRow* Tenants::find(Namespace space) const {
    const auto* row = namespaces_.find(space.value);
    return row && !row->name.empty() ? row : nullptr;
}

std::optional<Namespace> Tenants::find_namespace(std::string_view text) const {
    if (const auto number = parse_digits(text))
        return find(Namespace{*number}) ? std::optional(Namespace{*number}) : std::nullopt;
    if (text.empty()) return std::nullopt;
    for (const auto& [number, item] : namespaces_.all())
        if (equal_ignoring_case(item.value.name, text)) return Namespace{number};
    return std::nullopt;
}

bool Tenants::is_deleted(Namespace space) const {
    const auto* row = namespaces_.find(space_of(space, Kind::queue).value);
    return row && row->name.empty();
}

std::set<Namespace> Tenants::deleted_namespaces() const {
    std::set<Namespace> spaces;
    for (const auto& [number, item] : namespaces_.all())
        if (item.value.name.empty()) spaces.insert(Namespace{number});
    return spaces;
}

Namespace Tenants::unused_namespace() const {
    Namespace space{default_namespace.value + 1};
    while (namespaces_.find(space.value)) ++space.value;
    return space;
}

std::vector<NamespaceView> Tenants::namespaces() const {
    std::vector<NamespaceView> views;
    for (const auto& [number, item] : namespaces_.all())
        if (const auto& row = item.value; !row.name.empty())
            views.push_back({Namespace{number}, row.name, row.created, row.quotas, {}});
    return views;
}

const Quotas& Tenants::quotas_of(Namespace space) const {
    static const Quotas none;
    const auto* row = namespaces_.find(space_of(space, Kind::queue).value);
    return row ? row->quotas : none;
}

Quotas Tenants::default_quotas() const {
    const auto* quotas = defaults.find(0);
    return quotas ? *quotas : Quotas{};
}

void Tenants::put(Namespace space, NamespaceRow row) {
    namespaces_.edit(space.value) = std::move(row);
    has_changed_ = true;
}

void Tenants::mention(Namespace space, Stamp now) {
    if (space == Namespace{} || namespaces_.find(space.value)) return;
    const bool is_default = space == default_namespace && !find_namespace("default");
    put(space, NamespaceRow{is_default ? "default" : std::to_string(space.value), now,
                            space == default_namespace ? Quotas{} : default_quotas()});
}

const KeyRow* Tenants::find_key(std::string_view id) const {
    const auto found = keys_by_id_.find(id);
    return found == keys_by_id_.end() ? nullptr : keys_.find(found->second);
}

const KeyRow* Tenants::key_named(Namespace space, std::string_view name) const {
    const auto found = key_names_.lower_bound({space, lower(name), std::string()});
    if (found == key_names_.end()) return nullptr;
    const auto& [its_space, its_name, id] = *found;
    return its_space == space && equal_ignoring_case(its_name, name) ? find_key(id) : nullptr;
}

std::vector<const KeyRow*> Tenants::keys() const {
    std::vector<const KeyRow*> rows;
    rows.reserve(keys_by_id_.size());
    for (const auto& [id, number] : keys_by_id_) rows.push_back(keys_.find(number));
    return rows;
}

std::optional<Authority> Tenants::authority_of(std::string_view id, Stamp now) const {
    if (id == owner_key_id) return Authority{id, default_namespace, {Role::cluster_operator}};
    const auto* row = find_key(id);
    if (!row || !is_usable(row->key, now)) return std::nullopt;
    const auto& key = row->key;
    if (key.parent.empty()) return Authority{id, key.space, key.rights};
    const auto* parent = find_key(key.parent);
    if (!parent || !is_usable(parent->key, now)) return std::nullopt;
    return Authority{id, key.space, key.rights.within(parent->key.rights), true, key.for_console};
}

std::uint64_t Tenants::count_keys(Namespace space) const {
    const auto found = counts_.find(space);
    return found == counts_.end() ? 0 : found->second.permanent;
}

std::uint64_t Tenants::count_temporary_keys(Namespace space) const {
    const auto found = counts_.find(space);
    return found == counts_.end() ? 0 : found->second.temporary;
}

std::vector<std::string> Tenants::children_of(const std::string& id) const {
    std::vector<std::string> ids;
    for (auto at = children_.lower_bound({id, std::string()});
         at != children_.end() && at->first == id; ++at)
        ids.push_back(at->second);
    return ids;
}

void Tenants::index(const KeyDefinition& key, std::uint64_t number) {
    keys_by_id_[key.id] = number;
    if (!key.name.empty()) key_names_.emplace(key.space, lower(key.name), key.id);
    definitions_.put(key);
    auto& counts = counts_[key.space];
    ++(key.parent.empty() ? counts.permanent : counts.temporary);
    if (key.parent.empty()) return;
    children_.emplace(key.parent, key.id);
    expiries_.emplace(key.expires.value_or(Stamp{}), key.id);
}

void Tenants::unindex(const KeyDefinition& key) {
    keys_by_id_.erase(key.id);
    key_names_.erase({key.space, lower(key.name), key.id});
    definitions_.erase(key.id);
    auto& counts = counts_[key.space];
    --(key.parent.empty() ? counts.permanent : counts.temporary);
    children_.erase({key.parent, key.id});
    expiries_.erase({key.expires.value_or(Stamp{}), key.id});
}

void Tenants::index(const DeletedKey& deleted, std::uint64_t number) {
    deleted_by_id_[deleted.id] = number;
    (deleted.was_declared ? declared_ : forgettable_).insert(number);
}

void Tenants::put(KeyRow row) {
    const auto found = keys_by_id_.find(row.key.id);
    const bool is_new = found == keys_by_id_.end();
    const auto number = is_new ? keys_.next_number() : found->second;
    auto& stored = keys_.edit(number);
    if (!is_new) unindex(stored.key);
    stored = std::move(row);
    index(stored.key, number);
    has_changed_ = true;
}

void Tenants::reseal(std::string_view id, std::string sealed_secret, std::string sealed_token) {
    auto& key = keys_.edit(keys_by_id_.at(std::string(id))).key;
    key.sealed_secret = std::move(sealed_secret);
    key.sealed_token = std::move(sealed_token);
    definitions_.put(key);
    has_changed_ = true;
}

void Tenants::remove_key(const std::string& id, bool by_file) {
    for (const auto& child : children_of(id)) remove_key(child);
    const auto number = keys_by_id_.at(id);
    const auto row = keys_.all().at(number).value;  // a copy, as `id` may lie in the original
    unindex(row.key);
    keys_.erase(number);
    has_changed_ = true;
    const bool may_return = by_file && row.source != NodeId{};
    const auto& key = row.key;
    if (may_return || !key.parent.empty()) return;
    const auto* known = find_deleted(key.id);
    const bool was_declared = known ? known->was_declared : !row.fingerprint.empty();
    if (!key.successor.empty())
        remember({key.id, was_declared, key.space, key.origin, key.successor});
    else if (!known)
        remember({key.id, was_declared});
}

const DeletedKey* Tenants::find_deleted(const std::string& id) const {
    const auto found = deleted_by_id_.find(id);
    return found == deleted_by_id_.end() ? nullptr : deleted_.find(found->second);
}

std::string Tenants::successor_of(const std::string& id) const {
    if (const auto* row = find_key(id)) return row->key.successor;
    const auto* deleted = find_deleted(id);
    return deleted ? deleted->successor : "";
}

void Tenants::remember(DeletedKey deleted) {
    const auto forget_deleted = [this](const std::string& id) {
        const auto found = deleted_by_id_.find(id);
        if (found == deleted_by_id_.end()) return;
        const auto number = found->second;
        deleted_by_id_.erase(found);
        forgettable_.erase(number);
        declared_.erase(number);
        deleted_.erase(number);  // last, as `id` may lie in it
    };
    forget_deleted(deleted.id);
    const auto place = deleted_.next_number();
    index(deleted_.edit(place) = std::move(deleted), place);
    if (forgettable_.size() > deleted_keys_max)
        forget_deleted(deleted_.all().at(*forgettable_.begin()).value.id);
}

void Tenants::copy_history(std::string_view from, std::string_view to) {
    const auto prefix = id_of_name(from);
    std::map<std::uint64_t, std::string> names;  // oldest first, as they are forgotten
    for (auto at = deleted_by_id_.upper_bound(prefix);
         at != deleted_by_id_.end() && at->first.starts_with(prefix); ++at)
        names[at->second] = at->first.substr(prefix.size());
    for (const auto& [number, name] : names) remember({id_of_name(to, name)});
}

void Tenants::keep_deleted(const std::string& id) {
    const auto* known = find_deleted(id);
    auto deleted = known ? *known : DeletedKey{id};
    if (!std::exchange(deleted.was_declared, true)) remember(std::move(deleted));
}

void Tenants::remove_expired(Stamp now) {
    while (!expiries_.empty() && expiries_.begin()->first <= now)
        remove_key(std::string(expiries_.begin()->second));
}

void Tenants::move(std::chrono::milliseconds by) {
    for (const auto* row : keys()) {
        if (!row->key.expires) continue;
        auto moved = *row;
        moved.key.expires = *row->key.expires - by;
        moved.created -= by;
        put(std::move(moved));
    }
}

void Tenants::put(NodeId node, KeyFile file) {
    if (const auto* before = files_.find(node.value); before && *before == file) return;
    files_.edit(node.value) = std::move(file);
    has_changed_ = true;
}

void Tenants::drop_file(NodeId node) {
    if (!files_.find(node.value)) return;
    files_.erase(node.value);
    has_changed_ = true;
}

std::vector<std::uint64_t> Tenants::links_of(std::string_view key) const {
    const auto leads_to_key = [&](std::string id) {
        for (std::set<std::string> seen; !id.empty() && id != key && seen.insert(id).second;)
            id = successor_of(id);
        return id == key;
    };
    std::vector<std::uint64_t> owners;
    for (const auto& [owner, item] : links.all())
        if (leads_to_key(item.value)) owners.push_back(owner);
    return owners;
}

LogIndex Tenants::as_of() const {
    const auto* last = head_.find(0);
    return last ? *last : LogIndex{};
}

TenantsView Tenants::view() const {
    TenantsView all{as_of(), namespaces()};
    all.keys = definitions_;
    for (const auto& [node, item] : files_.all())
        if (item.value.is_read) all.imported.push_back(node);
    for (const auto number : declared_)
        if (const auto& id = deleted_.all().at(number).value.id; !find_key(id))
            all.deleted.push_back(id);
    return all;
}

bool Tenants::load(const Row& row) {
    const auto number = row.key.minor;
    if (keys_.load(row)) {
        index(keys_.all().at(number).value.key, number);
    } else if (deleted_.load(row)) {
        index(deleted_.all().at(number).value, number);
    } else {
        return namespaces_.load(row) || head_.load(row) || files_.load(row) || links.load(row) ||
               rotation.load(row) || defaults.load(row);
    }
    return true;
}

Status Tenants::load(Rows& rows) {
    for (const auto table : {Table::name_space, Table::key, Table::tenant, Table::rotation})
        for (const auto& row : rows.scan(table))
            if (!load(row))
                return fail(Code::corrupt, "row (" + std::to_string(row.key.major) + ", " +
                                               std::to_string(row.key.minor) +
                                               ") of namespaces or keys is not what was written");
    return {};
}

std::uint64_t Tenants::hash(std::uint64_t seed) const {
    seed = keys_.hash(namespaces_.hash(head_.hash(rotation.hash(defaults.hash(seed)))));
    return links.hash(files_.hash(deleted_.hash(seed)));
}

}  // namespace cmq::broker
