#include "broker/repair/salvage_tenants.h"

namespace cmq::broker {
namespace {

/// Returns whether all rows could be read.
bool load_readable(Tenants& tenants, RowMap& rows) {
    bool is_whole = true;
    for (const auto table : {Table::name_space, Table::key, Table::tenant, Table::rotation})
        for (const auto& row : rows.scan(table)) {
            if (tenants.load(row)) continue;
            rows.put(Row{table, row.key, {}});
            is_whole = false;
        }
    return is_whole;
}

/// Removes from each recorded file the keys that are missing, so that they count as new.
void forget_lost_entries(Tenants& tenants, std::vector<std::string>& forgotten) {
    for (const auto& [node, item] : tenants.files().all()) {
        auto file = item.value;
        for (const auto& [id, entry] : item.value.entries) {
            const bool was_in_force =
                entry.ignored == Ignored::no || entry.ignored == Ignored::omitted_elsewhere;
            if (!was_in_force || tenants.find_key(id) || tenants.find_deleted(id)) continue;
            forgotten.push_back("changes to key " + id + ": it comes back as its file has it");
            file.entries.erase(id);
        }
        tenants.put(NodeId{node}, std::move(file));
    }
}

}  // namespace

Status audit_tenants(const Tenants& tenants) {
    for (const auto* row : tenants.keys()) {
        const auto& key = row->key;
        if (!tenants.find(key.space))
            return fail(Code::corrupt, "the namespace of key " + key.id + " is missing");
        if (!key.parent.empty() && !tenants.find_key(key.parent))
            return fail(Code::corrupt, "the parent of key " + key.id + " is missing");
    }
    return {};
}

std::vector<std::string> salvage_tenants(RowMap& rows, const Core& core,
                                         std::set<Namespace> in_use) {
    std::vector<std::string> forgotten;
    if (core.format < tenant_format) return forgotten;
    Flush flush;
    Tenants tenants(flush);
    if (!load_readable(tenants, rows))
        forgotten.emplace_back("some keys or namespaces: check them with cmq key list");
    for (const auto& loaded : tenants.view().keys.items()) {
        const auto& key = *loaded;
        in_use.insert(key.space);
        const bool is_orphan = !key.parent.empty() && !tenants.find_key(key.parent);
        if (tenants.find_key(key.id) && (is_orphan || tenants.is_deleted(key.space)))
            tenants.remove_key(key.id);
    }
    in_use.insert(default_namespace);
    // Other shards delete what they hold of a namespace that the directory no longer lists.
    if (core.shards.keeps_directory())
        for (const auto& [name, owner] : core.shards.owners())
            in_use.insert(space_of(name.space, Kind::queue));
    for (const auto space : in_use) {
        if (tenants.find(space) || tenants.is_deleted(space)) continue;
        tenants.mention(space, core.store.time.wall(core.clock));
        forgotten.push_back("the name and quotas of namespace " + std::to_string(space.value));
    }
    forget_lost_entries(tenants, forgotten);
    if (const auto* first = tenants.find(default_namespace); first && tenants.as_of() == LogIndex{})
        tenants.put(default_namespace, *first);  // counts as a change, and so renews `as_of`
    tenants.finish(core.shards.keeps_directory() ? core.shards.version_at(core.applied)
                                                 : core.shards.own().version);

    flush.begin(core.row());
    std::vector<Row> changed;
    while (flush.take(1'000, changed)) continue;
    std::erase_if(changed, [](const Row& row) { return row.table == Table::state; });
    rows.write(std::move(changed));
    return forgotten;
}

}  // namespace cmq::broker
