// The directory of a cluster with shards: its changes in the first shard, and its adoption by the
// others.
#include <algorithm>
#include <set>
#include <utility>

#include "api/limits.h"
#include "api/scale_rows.h"
#include "broker/apply/apply_audit.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/quotas.h"
#include "broker/shards/directory_change.h"

namespace cmq::broker {
namespace {

bool is_shard_number(ShardId shard) { return shard >= first_shard && shard <= shard_max; }

tl::expected<void, Refusal> check_layout_change(const Core& core, const ChangeLayout& command) {
    if (!core.shards.is_scaled()) return refuse(Reason::out_of_range, "replicas");
    if (command.seen < core.shards.own().layout_version) return refuse(Reason::change_under_way);
    for (const auto& [node, post] : command.posts) {
        if (!core.directory.holds(node)) return refuse(Reason::node_missing, "node");
        if (post.duty > Duty::released || post.shard > shard_max)
            return refuse(Reason::out_of_range, "post");
    }
    for (const auto& [shard, entry] : command.shards)
        if (!is_shard_number(shard) || entry.stage > ShardStage::abandoned)
            return refuse(Reason::out_of_range, "shard");
    for (const auto& [name, shard] : command.owners)
        if (!is_shard_number(shard)) return refuse(Reason::out_of_range, "shard");
    return {};
}

/// Ends the closing of a namespace. A deletion is recorded in the name of whoever asked for it.
void end_closing(Core& core, Context context, Namespace space, bool deletes) {
    if (std::erase(core.shards.edit_layout().closing, space) == 0) return;
    const auto* closer = core.shards.closers.find(space.value);
    const auto caller = closer ? *closer : std::string();
    core.shards.closers.erase(space.value);
    if (!deletes || core.tenants.count_keys(space) > 0) return;  // A key was made meanwhile.
    const Command deletion{space, DeleteNamespace{std::to_string(space.value)}, caller};
    const CommandAudit audited(core, deletion);
    core.tenants.put(space, NamespaceRow{});
    context.key = key_in(caller);
    audited.record(context, Done{});
}

void drop_for_good(Core& core, const Context& context, NodeId node) {
    const Command drop{context.space, DropNode{node}};
    const CommandAudit audited(core, drop);
    if (on(core, context, DropNode{node})) audited.record(context, Done{});
}

/// The rows could not be loaded again otherwise.
bool is_sound(const DirectoryHead& head) {
    return head.layout.settings.replicas != 0 && head.format <= format_max &&
           audit_retention.holds(head.audit_limits.retention) &&
           audit_records.holds(head.audit_limits.records_max) &&
           std::ranges::all_of(head.nodes, is_node_id, &NodeEntry::node);
}

void adopt_nodes(Directory& directory, const DirectoryHead& head) {
    for (const auto& entry : directory.nodes())
        if (std::ranges::find(head.nodes, entry.node, &NodeEntry::node) == head.nodes.end())
            directory.drop(entry.node);
    for (const auto& entry : head.nodes) {
        if (!directory.is_founded()) {
            directory.found(entry);
        } else if (directory.holds(entry.node)) {
            directory.set(entry);
        } else {
            directory.add(entry);
        }
    }
    if (directory.is_founded()) directory.skip_to(head.next_node_number);
}

/// Keeps what the rows have beyond a copy: a repaired first shard needs it for the files of keys.
void adopt_tenants(Tenants& tenants, const DirectoryChange& change, Stamp wall) {
    for (const auto& id : change.dropped_keys)
        if (tenants.find_key(id)) tenants.remove_key(id, true);
    for (const auto space : change.dropped_namespaces) tenants.put(space, NamespaceRow{});
    for (const auto& view : change.tenants.namespaces) {
        const auto* known = tenants.find(view.number);
        tenants.put(view.number, NamespaceRow{view.name, view.created, view.quotas,
                                              !known || known->is_from_command});
    }
    for (const auto& key : change.tenants.keys.items()) {
        const auto* known = tenants.find_key(key->id);
        auto row = known ? *known : KeyRow{{}, wall};
        row.key = *key;
        tenants.put(std::move(row));
    }
    for (const auto& id : change.tenants.deleted) tenants.keep_deleted(id);
    const auto& imported = change.tenants.imported;
    std::vector<NodeId> gone;
    for (const auto& [node, file] : tenants.files().all())
        if (file.value.is_read && std::ranges::find(imported, node) == imported.end())
            gone.push_back(NodeId{node});
    for (const auto node : gone) tenants.drop_file(node);
    for (const auto node : imported)
        if (const auto* file = tenants.files().find(node); !file || !file->is_read)
            tenants.put(NodeId{node}, KeyFile{true});
    tenants.set_as_of(change.tenants.as_of);
}

/// A complete change drops whatever it does not list.
void add_implied_drops(const Tenants& tenants, DirectoryChange& change) {
    for (const auto* row : tenants.keys())
        if (!change.tenants.keys.find(row->key.id)) change.dropped_keys.push_back(row->key.id);
    std::set<Namespace> spaces;
    for (const auto& view : change.tenants.namespaces) spaces.insert(view.number);
    for (const auto& view : tenants.namespaces())
        if (!spaces.contains(view.number)) change.dropped_namespaces.push_back(view.number);
}

void adopt_directory(Core& core, DirectoryChange change, Stamp now) {
    auto& shards = core.shards;
    const auto& head = change.head;
    if (change.from == LogIndex{}) add_implied_drops(core.tenants, change);
    if (head.format > core.format) raise_format(core, head.format);
    adopt_nodes(core.directory, head);
    for (const auto& view : change.tenants.namespaces)
        follow_suspension(core, view.number, view.quotas);
    adopt_tenants(core.tenants, change, core.store.time.wall(now));
    if (core.format >= successor_format && !change.dropped_namespaces.empty())
        trim_deleted_namespaces(core, now);
    if (head.rotation != rotation_of(core)) core.tenants.rotation.edit(0) = head.rotation;
    if (head.audit_limits != core.audit_log.limits()) core.audit_log.set_limits(head.audit_limits);
    std::vector<ShardId> removed;
    for (const auto& [shard, entry] : head.layout.shards)
        if (entry.stage == ShardStage::removed && !is_removed(shards.layout(), shard))
            removed.push_back(shard);
    if (head.layout != shards.layout()) shards.edit_layout() = head.layout;
    // A repair may yet undo the split of a shard that is not live. Its names come again when it is.
    if (!shards.own().is_recovering)
        std::erase_if(change.owners, [&shards](const auto& owned) {
            return !was_live(shards.layout(), owned.second);
        });
    const auto before = std::exchange(shards.edit_own().version, head.version);
    const bool has_new_owners = shards.merge(change.owners);
    for (const auto shard : removed) forget_shard(core, shard, now);
    if (has_new_owners || !removed.empty() || before == LogIndex{}) mark_foreign(core);
}

}  // namespace

Outcome on(Core& core, const Context&, const SetScale& command) {
    if (core.format < shard_format) return refuse(Reason::format_too_old);
    auto settings = core.shards.layout().settings;
    settings.replicas = command.replicas.value_or(settings.replicas);
    if (settings.replicas != 3 && settings.replicas != 5)
        return refuse(Reason::out_of_range,
                      command.replicas ? "replicas: 3 or 5" : "replicas: set it first, to 3 or 5");
    for (const auto& row : scale_rows) {
        const auto& change = command.*row.change;
        if (!change) continue;
        if (*change < row.least || *change > row.most)
            return refuse(Reason::out_of_range, std::string(row.name) + ": " + row.limits);
        settings.*row.value = *change;
    }
    if (settings != core.shards.layout().settings) core.shards.edit_layout().settings = settings;
    return Done{};
}

Outcome on(Core& core, const Context& context, const ChangeLayout& command) {
    CMQ_TRY(check_layout_change(core, command));
    auto& layout = core.shards.edit_layout();
    for (const auto& [node, post] : command.posts) layout.posts[node] = post;
    for (const auto& [shard, entry] : command.shards) layout.shards[shard] = entry;
    for (const auto node : command.dropped) drop_for_good(core, context, node);
    for (const auto space : command.deleted) end_closing(core, context, space, true);
    for (const auto space : command.reopened) end_closing(core, context, space, false);
    if (core.shards.merge(command.owners)) mark_foreign(core);
    return Done{};
}

Outcome on(Core& core, const Context& context, const AdoptDirectory& command) {
    auto& earlier = core.shards.adopting;
    const auto& change = command.change;
    const auto* first = earlier.find(0);
    const bool continues = first && command.part == earlier.all().size() &&
                           first->from == change.from && first->head.version == change.head.version;
    if (core.shards.keeps_directory() || !follows(change, core.shards.own().version) ||
        (command.part > 0 && !continues))
        return refuse(Reason::change_under_way);
    if (command.is_last && !is_sound(change.head)) return refuse(Reason::out_of_range, "directory");
    if (command.part == 0) earlier.clear();
    if (!command.is_last) {
        earlier.edit(command.part) = change;
        return Done{};
    }
    DirectoryChange whole;
    for (const auto& [number, item] : earlier.all()) join_change(whole, item.value);
    join_change(whole, change);
    earlier.clear();
    adopt_directory(core, std::move(whole), context.now);
    return Done{};
}

Outcome on(Core& core, const Context& context, const DropShard& command) {
    auto& shards = core.shards;
    const auto before = shards.layout();
    if (command.shard == first_shard || !before.shards.contains(command.shard))
        return refuse(Reason::shard_missing);
    if (is_removed(before, command.shard)) return Done{};
    for (const auto& row : core.directory.nodes()) {
        const auto post = before.posts.find(row.node);
        if (post == before.posts.end() ||
            !ends_with_shard(before, post->second.shard, command.shard))
            continue;
        shards.edit_layout().posts[row.node] = {post->second.shard, Duty::released};
        if (command.is_lost || is_backup_node(row)) drop_for_good(core, context, row.node);
    }
    for (const auto& [shard, entry] : before.shards) {
        if (!ends_with_shard(before, shard, command.shard)) continue;
        // A shard can own names before the directory calls it live.
        const bool has_begun =
            entry.stage == ShardStage::live ||
            std::ranges::count(shards.owners(), shard, &Owners::value_type::second) > 0;
        shards.edit_layout().shards[shard].stage =
            has_begun ? ShardStage::removed : ShardStage::abandoned;
        if (has_begun) forget_shard(core, shard, context.now);
    }
    mark_foreign(core);
    return Done{};
}

bool is_in_use(const Core& core, Namespace space) {
    const auto is_its = [space](const auto& entry) { return entry.second.view.space == space; };
    return core.queues_of.contains(space) ||
           core.queues_of.contains(space_of(space, Kind::topic)) ||
           core.shards.is_splitting(space) || std::ranges::any_of(core.schedules.all(), is_its);
}

tl::expected<ShardId, Refusal> choose_home(const Core& core, Namespace space, ShardId wanted) {
    const auto& shards = core.shards;
    if (wanted != ShardId{} && !shards.is_live(wanted)) return refuse(Reason::shard_missing);
    // A key from a file may have used the number before it had a name.
    if (is_in_use(core, space) || owners_of(shards.owners(), space) != std::vector{first_shard})
        return owner_of(shards.owners(), rest_of(space));
    if (wanted != ShardId{}) return wanted;
    std::map<ShardId, std::size_t> homes;
    for (const auto& view : core.tenants.namespaces())
        ++homes[owner_of(shards.owners(), shards.layout(), rest_of(view.number))];
    auto home = first_shard;
    for (const auto& [shard, entry] : shards.layout().shards)
        if (entry.stage == ShardStage::live && homes[shard] <= homes[home]) home = shard;
    return home;
}

bool close_namespace(Core& core, Namespace space) {
    auto& shards = core.shards;
    if (!shards.is_splitting(space) &&
        owners_of(shards.owners(), shards.layout(), space) == std::vector{first_shard})
        return false;
    const auto& closing = shards.layout().closing;
    if (std::ranges::find(closing, space) != closing.end()) return true;
    shards.edit_layout().closing.push_back(space);
    shards.closers.edit(space.value) = core.tracing.caller;
    return true;
}

NodePost post_for(const Core& core, const AddNode& command) {
    if (command.copies != ShardId{}) return {command.copies, Duty::replica};
    constexpr NodePost spare{ShardId{}, Duty::spare};
    if (command.replaces == NodeId{}) return spare;
    const auto& posts = core.shards.layout().posts;
    const auto found = posts.find(command.replaces);
    const auto before = found == posts.end() ? NodePost{} : found->second;
    return before.duty == Duty::replica ? before : spare;
}

DirectoryEdit::Marks DirectoryEdit::look() const {
    const auto& shards = core_.shards;
    if (!shards.is_scaled() || !shards.keeps_directory()) return {};
    const auto* rotation = core_.tenants.rotation.find(0);
    return {shards.layout_changes + core_.directory.changes(),
            shards.owner_changes,
            rotation ? rotation->step : 0,
            core_.tenants.as_of(),
            core_.format,
            core_.audit_log.limits()};
}

void DirectoryEdit::finish(LogIndex index) const {
    const auto after = look();
    if (after == before_ || after == Marks{}) return;
    auto& own = core_.shards.edit_own();
    own.version = core_.shards.version_at(index);
    if (after.layout != before_.layout || before_ == Marks{}) own.layout_version = own.version;
}

}  // namespace cmq::broker
