// Commands on the directory of nodes, and on the cluster as a whole.
#include <algorithm>
#include <set>

#include "api/limits.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/apply_tenants.h"
#include "broker/apply/core.h"

namespace cmq::broker {
namespace {

/// Applies the FifoThroughputScope of SNS to a topic that has it only as a label, as all had before
/// format 20.
void apply_throughput_scope(Core& core, Queue& topic) {
    const auto& labels = topic.attributes.labels;
    if (!labels) return;
    const auto scope = labels->find("attribute:FifoThroughputScope");
    if (scope == labels->end() || scope->second != "MessageGroup") return;
    core.store.flush.touch(topic);
    topic.attributes.dedup_by_group = true;
}

void mark_limits_for_repair(Core& core) {
    for (auto& [id, queue] : core.queues) {
        if (queue.ended || kind_of(queue.space) != Kind::transaction) continue;
        core.store.flush.touch(queue);
        queue.limit_needs_repair = true;
    }
}

/// Printable, without blanks: it stands in tables and in lines that scripts read.
bool is_plain(std::string_view text, std::int64_t bytes_max) {
    return text.size() <= static_cast<std::size_t>(bytes_max) &&
           std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

/// The directory entry that `command` describes, checked.
template <class Describes>
tl::expected<NodeEntry, Refusal> entry_of(NodeId node, const Describes& command) {
    if (command.peer_address.empty() || !is_plain(command.peer_address, node_address_bytes_max))
        return refuse(Reason::out_of_range, "peerAddress");
    if (command.endpoint.empty() || !is_plain(command.endpoint, node_address_bytes_max))
        return refuse(Reason::out_of_range, "endpoint");
    if (!is_plain(command.zone, zone_bytes_max)) return refuse(Reason::out_of_range, "zone");
    if (!command.key.empty() && command.key.size() != node_key_bytes)
        return refuse(Reason::out_of_range, "key");
    return NodeEntry{node, std::string(command.peer_address), std::string(command.endpoint),
                     std::string(command.zone), std::string(command.key)};
}

tl::expected<void, Refusal> check_token(const AddNode& command, Stamp now) {
    if (command.token.size() != token_id_bytes) return refuse(Reason::out_of_range, "token");
    if (!command.key.empty() && command.key.size() != node_key_bytes)
        return refuse(Reason::out_of_range, "key");
    if (command.token_expires <= now) return refuse(Reason::token_expired, "token");
    return {};
}

/// Answers a repeated AddNode. Only the node itself has its key, so a token that somebody else
/// found is worth nothing.
Outcome added_before(const Directory& directory, const Directory::Use& use,
                     const AddNode& command) {
    const auto entry = CMQ_TRY(entry_of(use.node, command));
    if (command.key.empty() || command.key != use.key || !directory.holds(entry))
        return refuse(Reason::token_used, "token");
    return NodeAdded{use.node};
}

tl::expected<NodeId, Refusal> next_id(const Directory& directory, NodeId replaces) {
    if (replaces == NodeId{}) return directory.next_number();
    if (!directory.holds(replaces)) return refuse(Reason::node_missing, "replaces");
    const auto next = directory.next_incarnation(replaces);
    if (!next) return refuse(Reason::out_of_range, "replaces");
    return *next;
}

/// Finds the key that asked for the token of a following backup.
JoiningKey joining_key(const Core& core, const AddNode& command) {
    if (core.format < outcome_format || !is_following_node(command)) return {};
    if (command.token.starts_with(token_mark_of(owner_key_id))) return {std::string(owner_key_id)};
    for (const auto* row : core.tenants.keys())
        if (command.token.starts_with(token_mark_of(row->key.id)))
            return {row->key.id, row->key.name, row->key.series(), row->fingerprint, row->created};
    return {};
}

std::string revocation_of(const Tenants& tenants, const JoiningKey& used, Stamp wall) {
    if (used.id.empty() || used.id == owner_key_id) return {};
    const auto* row = tenants.find_key(used.id);
    if (!row) return "deleted";
    if (row->fingerprint != used.fingerprint || row->created > used.created) return "replaced";
    if (!row->key.enabled) return "disabled";
    const auto authority = tenants.authority_of(used.id, wall);
    if (!authority) return "expired";
    return authority->is_operator() ? "" : "restricted";
}

/// Returns whether rotations have replaced the key `id` with an operator key that is valid.
bool has_valid_successor(const Tenants& tenants, std::string id, Stamp wall) {
    for (std::set<std::string> seen; !id.empty() && seen.insert(id).second;) {
        id = tenants.successor_of(id);
        if (const auto who = tenants.authority_of(id, wall); who && who->is_operator()) return true;
    }
    return false;
}

}  // namespace

BackupKey backup_key_of(const Core& core, NodeId node, Stamp now) {
    const auto used = core.directory.key_of(node);
    const auto wall = core.store.time.wall(now);
    const bool lives_on = has_valid_successor(core.tenants, used.id, wall);
    return {used.id, used.name, used.series,
            lives_on ? "" : revocation_of(core.tenants, used, wall)};
}

void raise_format(Core& core, FormatVersion to) {
    if (core.format < digest_format && to >= digest_format) mark_limits_for_repair(core);
    if (core.format < amazon_format && to >= amazon_format)
        core.store.unsalted_ids = core.next_message - 1;
    if (core.format < tenant_format && to >= tenant_format) begin_tenants(core);
    if (core.format < ledger_format && to >= successor_format) mark_legacy_messages(core);
    const bool begins_failures = core.format < outcome_format && to >= outcome_format;
    if (core.format < format_20 && to >= format_20) extend_undecided(core);
    const bool begins_20 = core.format < format_20 && to >= format_20;
    core.format = std::max(core.format, to);
    for (auto& [id, queue] : core.queues) {
        if (begins_20) apply_throughput_scope(core, queue);
        if (begins_20) begin_dating(core.store, queue, core.clock);
        if (begins_failures) {
            core.store.flush.touch(queue);
            queue.failures_from = core.clock;
        }
        if (core.format >= ledger_format && !queue.ledger) {
            core.store.flush.touch(queue);
            queue.ledger = Ledger{.entered = queue.tally.undeleted};
        }
        note_expiry_rule(core, queue);
        core.reschedule(queue);  // some may have more to do now
    }
}

Outcome on(Core& core, const Context& context, const AddNode& command) {
    auto& directory = core.directory;
    if (!directory.is_founded()) return refuse(Reason::node_missing, "node");
    if (command.knows < core.format) return refuse(Reason::node_too_old);
    directory.forget_tokens(core.store.time, context.now);
    CMQ_TRY(check_token(command, core.store.time.wall(context.now)));
    if (const auto* use = directory.use_of(command.token))
        return added_before(directory, *use, command);
    if (directory.tokens() >= used_tokens_max) return refuse(Reason::too_many_nodes, "token");
    if (directory.size() >= nodes_max) return refuse(Reason::too_many_nodes);
    if (command.copies != ShardId{} && !core.shards.is_live(command.copies))
        return refuse(Reason::shard_missing);
    const auto node = CMQ_TRY(next_id(directory, command.replaces));
    auto entry = CMQ_TRY(entry_of(node, command));
    if (core.format < FormatVersion{2}) entry.key.clear();
    directory.add(std::move(entry), joining_key(core, command));
    if (core.shards.is_scaled()) {
        const auto post = post_for(core, command);
        core.shards.edit_layout().posts[node] = post;
    }
    directory.use({std::string(command.token), core.store.time.at_wall(command.token_expires), node,
                   std::string(command.key)});
    return NodeAdded{node};
}

Outcome on(Core& core, const Context&, const SetNode& command) {
    auto& directory = core.directory;
    if (!is_node_id(command.node)) return refuse(Reason::out_of_range, "node");
    if (directory.is_founded() && !directory.holds(command.node))
        return refuse(Reason::node_missing, "node");
    auto entry = CMQ_TRY(entry_of(command.node, command));
    if (!is_plain(command.name, node_name_bytes_max)) return refuse(Reason::out_of_range, "name");
    entry.name = command.name;
    if (directory.is_founded()) {
        directory.set(std::move(entry));
    } else {
        directory.found(std::move(entry));
    }
    return Done{};
}

Outcome on(Core& core, const Context&, const DropNode& command) {
    if (!core.directory.holds(command.node)) return refuse(Reason::node_missing, "node");
    core.directory.drop(command.node);
    core.tenants.drop_file(command.node);
    if (core.shards.layout().posts.contains(command.node))
        core.shards.edit_layout().posts.erase(command.node);
    return Done{};
}

/// Refused if a node is not in `heard`: it joined meanwhile, and may not know the new version.
Outcome on(Core& core, const Context&, const RaiseFormat& command) {
    if (command.to < oldest_format || command.to > format_max)
        return refuse(Reason::out_of_range, "format");
    for (const auto& node : core.directory.nodes())
        if (std::ranges::find(command.heard, node.node) == command.heard.end() &&
            !core.shards.is_released(node.node))
            return refuse(Reason::change_under_way);
    raise_format(core, command.to);
    return Done{};
}

void repair_limit(Core& core, Queue& undecided, std::int64_t limit) {
    if (!undecided.limit_needs_repair) return;
    auto attributes = undecided.attributes;
    attributes.max_receives = max_queries.holds(limit) ? limit : max_queries.usual;
    core.set_attributes(undecided, attributes);
    undecided.limit_needs_repair = false;
    // Replicas that disagreed about the limit also planned their housekeeping differently.
    recheck_floors(core.store, undecided, core.clock);
    core.reschedule(undecided);
}

Outcome on(Core& core, const Context&, const RepairQueryLimits& repair) {
    for (const auto& [id, limit] : repair.limits)
        if (auto* undecided = core.find(id)) repair_limit(core, *undecided, limit);
    return Done{};
}

Outcome on(Core& core, const Context&, const SkipNumbers& skip) {
    raise_format(core, skip_format);
    core.next_message = skipped(core.next_message, skip.now);
    // The id of a queue is the key of its handles.
    core.next_queue = core.shards.in_own_range(skipped(counter_in(core.next_queue), skip.now));
    for (auto& [id, queue] : core.queues) {
        core.store.flush.touch(queue);
        queue.next_lease = skipped(queue.next_lease, skip.now);
    }
    return Done{};
}

}  // namespace cmq::broker
