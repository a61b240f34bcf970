#include "broker/apply/apply_audit.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "api/cluster.h"
#include "broker/tenants/audit_summary.h"

namespace cmq::broker {
namespace {

constexpr std::int64_t audit_expiries_max = 256;         // records that one command removes
constexpr std::size_t audit_scan_max = 20'000;           // records that one page looks at
constexpr std::size_t audit_page_bytes_max = 1'048'576;  // of details; then a page ends early

/// Records from this time or before have expired.
Stamp audit_horizon(const Core& core, Stamp now) {
    return core.store.time.born_by(now, std::chrono::seconds{core.audit_log.limits().retention});
}

AuditRecord with_wall_time(const Core& core, AuditRecord record) {
    record.at = core.store.time.wall(record.at);
    return record;
}

const std::string& audit_label_of(const KeyDefinition& key) {
    return key.name.empty() ? key.description : key.name;
}

/// Returns a record with only the label and namespace that the key `id` has now, if it has a label.
/// A rotation moves the name of a key to its successor.
AuditRecord current_label(const Core& core, std::string_view id) {
    const auto* row = core.tenants.find_key(id);
    while (row && row->key.name.empty()) {
        const auto* next = core.tenants.find_key(row->key.successor);
        if (!next || next->key.space != row->key.space) break;
        row = next;
    }
    if (!row || audit_label_of(row->key).empty()) return {};
    return {.key_label = audit_label_of(row->key), .key_space = row->key.space};
}

/// Returns a record with only what the log keeps about the caller's key, besides its id.
AuditRecord author_of(const Core& core, std::string_view key) {
    const auto* row = core.format >= ledger_format ? core.tenants.find_key(key) : nullptr;
    if (!row) return {};
    const auto& parent = row->key.parent;
    AuditRecord author;
    if (core.format >= format_21) author = current_label(core, parent.empty() ? key : parent);
    author.parent_key = parent;
    return author;
}

/// deleted_label  the label of the key that the command has deleted
void add_audit_record(Core& core, const Context& context, std::string_view client,
                      AuditSummary summary, std::optional<AuditRecord> author = {},
                      const std::string& deleted_label = {}) {
    if (!author) author = author_of(core, context.key);
    std::string label;
    if (core.format >= format_22 && summary.action.ends_with("Key")) {
        const auto current = current_label(core, summary.target);
        label = current.key_space == summary.space ? current.key_label : deleted_label;
    }
    const auto* space = core.tenants.find(summary.space);
    const auto shard = core.shards.has_several() ? core.shards.id() : ShardId{};
    const auto most = core.format >= ledger_format ? audit_detail_bytes_max : audit_text_bytes_max;
    const auto& record =
        core.audit_log.add({.at = context.now,
                            .space = summary.space,
                            .namespace_name = space ? space->name : "",
                            .key = std::string(context.key),
                            .client = std::string(client),
                            .action = cut_for_audit(std::move(summary.action)),
                            .target = cut_for_audit(std::move(summary.target)),
                            .detail = cut_for_audit(std::move(summary.detail), most),
                            .parent_key = std::move(author->parent_key),
                            .key_label = std::move(author->key_label),
                            .key_space = author->key_space,
                            .target_label = std::move(label)},
                           shard, core.store.time.wall(context.now));
    core.audit_log.announce(with_wall_time(core, record));
    core.audit_log.expire(audit_horizon(core, std::min(context.now, core.clock)),
                          audit_expiries_max);
}

/// The entry has the stamp of the one before it, so the record takes its time from the command.
void audit_offline_change(Core& core, Context context, const SkipNumbers& skip) {
    if (skip.audited_as.empty()) return;
    auto detail = "asOf=" + to_rfc3339(core.store.time.wall(context.now));
    if (core.shards.has_several()) detail += " shard=" + std::to_string(core.shards.id().value);
    context.now = std::max(context.now, core.store.time.at_wall(skip.now));
    add_audit_record(core, context, {},
                     {whole_cluster, std::string(skip.audited_as), {}, std::move(detail)});
}

/// Describes a backup node whose key is revoked. Returns an empty text for any other.
std::string revocation_detail(const Core& core, const NodeEntry& node) {
    const auto key = backup_key_of(core, node.node, core.clock);
    if (core.format < format_20 || key.revoked.empty()) return {};
    return "address=" + node.peer_address + " keyId=" + key.id + " originKeyId=" + key.series +
           " key=" + key.revoked;
}

/// A node that missed the answer to its AddNode asks again, and gets the same id.
bool has_audit_record(const AuditLog& log, const AuditSummary& summary) {
    for (const auto* record = log.previous(summary.space, UINT64_MAX); record;
         record = log.previous(summary.space, record->number))
        if (record->action == summary.action && record->target == summary.target) return true;
    return false;
}

/// Each node reports the reads that it served, and does so again after a restart.
bool is_recorded_read(const Core& core, const Context& context, const AuditSummary& summary) {
    if (summary.action != RecordCall::read_action) return false;
    const auto& log = core.audit_log;
    const auto horizon = core.store.time.born_by(context.now, std::chrono::hours{1});
    for (const auto* record = log.previous(summary.space, UINT64_MAX);
         record && record->at > horizon; record = log.previous(summary.space, record->number))
        if (record->target == summary.target && record->key == context.key &&
            record->action == summary.action && record->detail == summary.detail)
            return true;
    return false;
}

tl::expected<Authority, Refusal> audit_authority(const Core& core, std::string_view key, Stamp now,
                                                 Role needed) {
    if (core.format < tenant_format) return refuse(Reason::format_too_old);
    auto who = core.tenants.authority_of(key, core.store.time.wall(now));
    if (!who) return refuse(Reason::key_refused);
    if (who->rights.role < needed)
        return refuse(Reason::not_permitted, "it needs an " + std::string(name_of(needed)));
    return *std::move(who);
}

/// Returns the namespace whose records are shown; nothing: all. A deleted one has only its number.
tl::expected<std::optional<Namespace>, Refusal> audited_namespace(
    const Core& core, const Authority& who, const std::optional<std::string>& text) {
    if (!text && who.is_operator()) return std::nullopt;
    if (!text || text->empty()) return std::optional(who.space);
    auto space = core.tenants.find_namespace(*text);
    const Namespace numbered{parse_digits(*text).value_or(0)};
    if (!space && core.tenants.is_deleted(numbered)) space = numbered;
    if (space != who.space && !who.is_operator())
        return refuse(Reason::not_permitted, "another namespace needs an operator");
    if (!space) return refuse(Reason::namespace_missing, "namespace");
    return space;
}

/// Returns the record as `who` sees it, if it matches. A key is found by its current label, and
/// by the one that it had then. Only operators see the labels of another
/// namespace's keys.
std::optional<AuditRecord> match_audit(const Core& core, const Authority& who,
                                       const AuditRecord& record, const ListAudit& question) {
    const auto matches = [](const std::string& text, const std::string& filter) {
        return filter.empty() || equal_ignoring_case(text, filter);
    };
    const auto visible_label = [&who](const AuditRecord& of) {
        return who.is_operator() || of.key_space == who.space ? of.key_label : std::string();
    };
    const auto is_named_key = [&] {
        return record.action.ends_with("Key") &&
               (matches(record.target_label, question.target) ||
                matches(visible_label(current_label(core, record.target)), question.target));
    };
    if (!matches(record.action, question.action)) return std::nullopt;
    if (!matches(record.target, question.target) && !is_named_key()) return std::nullopt;
    const auto& permanent = record.parent_key.empty() ? record.key : record.parent_key;
    const auto then = visible_label(record), now = visible_label(current_label(core, permanent));
    if (record.key != question.key && permanent != question.key && !matches(then, question.key) &&
        !matches(now, question.key))
        return std::nullopt;
    auto shown = with_wall_time(core, record);
    shown.key_label = record.key_label.empty() ? now : then;
    return shown;
}

/// Whether a file changed the key. The same secret may have been sealed anew.
bool was_redeclared(const KeyRow& before, const KeyRow& after) {
    auto key = before.key;
    key.sealed_secret = after.key.sealed_secret;
    key.sealed_token = after.key.sealed_token;
    return key != after.key || before.fingerprint != after.fingerprint;
}

}  // namespace

Outcome on(Core& core, const Context& context, const SetAuditRetention& command) {
    CMQ_TRY(audit_authority(core, context.key, context.now, Role::cluster_operator));
    auto limits = core.audit_log.limits();
    limits.retention = command.retention.value_or(limits.retention);
    limits.records_max = command.records_max.value_or(limits.records_max);
    if (!audit_retention.holds(limits.retention))
        return refuse(Reason::out_of_range, "retentionSeconds");
    if (!audit_records.holds(limits.records_max)) return refuse(Reason::out_of_range, "maxRecords");
    core.audit_log.expire(audit_horizon(core, context.now), INT64_MAX);  // none may come back
    core.audit_log.set_limits(limits);
    core.audit_log.expire(audit_horizon(core, context.now), INT64_MAX);
    return AuditPage{{}, {}, limits};
}

/// The call has been carried out, so it is recorded whatever has become of its key.
Outcome on(Core& core, const Context&, const RecordCall& command) {
    if (core.format < command.traits().format) return refuse(Reason::format_too_old);
    return Done{};
}

void audit_messages(Core& core, const Context& context, const char* action, const Queue& queue,
                    std::string detail) {
    if (core.format < ledger_format || context.key.empty()) return;
    const std::string_view caller = core.tracing.caller;
    add_audit_record(core, context, caller.substr(0, caller.find(' ')),
                     {space_of(queue.space, Kind::queue), action, queue.name, std::move(detail)});
}

Outcome list_audit(Core& core, std::string_view key, Stamp now, const ListAudit& question) {
    const auto who = CMQ_TRY(audit_authority(core, key, now, Role::admin));
    const auto space = CMQ_TRY(audited_namespace(core, who, question.space));
    const auto& log = core.audit_log;
    const auto horizon = audit_horizon(core, now);
    const auto limit = std::clamp<std::uint64_t>(question.limit, 1, audit_page.most);
    AuditPage page{{}, {}, log.limits()};
    auto before = question.before.value_or(UINT64_MAX);
    for (std::size_t seen = 0, bytes = 0;; ++seen) {
        const auto* record = log.previous(space, before);
        if (!record || record->at <= horizon || core.store.time.wall(record->at) < question.from)
            return page;
        if (page.records.size() == limit || seen == audit_scan_max || bytes > audit_page_bytes_max)
            break;
        before = record->number;
        auto shown = match_audit(core, who, *record, question);
        if (!shown) continue;
        page.records.push_back(*std::move(shown));
        bytes += record->detail.size();
    }
    page.next = before;
    return page;
}

CommandAudit::CommandAudit(Core& core, const Command& command) : core_(core), command_(command) {
    if (const auto* deletion = std::get_if<DeleteNamespace>(&command.action)) {
        deleted_.number = core.tenants.find_namespace(deletion->space).value_or(command.space);
        if (const auto* row = core.tenants.find(deleted_.number)) deleted_.name = row->name;
    }
    if (const auto* deletion = std::get_if<DeleteKey>(&command.action)) {
        author_ = author_of(core, command.caller.substr(command.caller.find(' ') + 1));
        deleted_label_ = current_label(core, deletion->id).key_label;
    }
    if (const auto* drop = std::get_if<DropNode>(&command.action);
        drop && core.format >= ledger_format)
        for (const auto& entry : core.directory.nodes())
            if (entry.node == drop->node && is_backup_node(entry))
                backup_end_ = revocation_detail(core, entry);
    if (!holds<DeclareKeys>(command.action)) return;
    for (const auto* row : core.tenants.keys()) keys_.push_back(*row);
}

void CommandAudit::record(const Context& context, const Reply& reply) const {
    if (core_.format < tenant_format) return;
    const auto& action = command_.action;
    if (holds<Tick>(action))
        return core_.audit_log.expire(audit_horizon(core_, context.now), audit_expiries_max);
    if (const auto* declared = std::get_if<DeclareKeys>(&action))
        return record_file(context, declared->node);
    if (const auto* skip = std::get_if<SkipNumbers>(&action))
        return audit_offline_change(core_, context, *skip);
    // A namespace that is only closing gets its record when it is deleted.
    if (holds<DeleteNamespace>(action) && core_.tenants.find(deleted_.number)) return;
    const bool adds_node = holds<AddNode>(action);
    if (command_.caller.empty() && !adds_node && !holds<DropNode>(action)) return;
    auto summary = holds<DeleteNamespace>(action)
                       ? summary_of(command_, NamespaceList{1, {deleted_}}, core_.format)
                       : summary_of(command_, reply, core_.format);
    if (!summary || (adds_node && has_audit_record(core_.audit_log, *summary))) return;
    if (is_recorded_read(core_, context, *summary)) return;
    if (backup_end_) {
        summary->action = "EndBackup";
        summary->detail = *backup_end_;
    }
    const auto client = command_.caller.substr(0, command_.caller.find(' '));
    add_audit_record(core_, context, client, *std::move(summary), author_, deleted_label_);
}

void CommandAudit::record_file(const Context& context, NodeId node) const {
    const auto source = "keysFileOfNode=" + std::to_string(node.value);
    const auto add = [&](const char* action, const KeyDefinition& key, const std::string& detail) {
        add_audit_record(core_, context, {}, {key.space, action, key.id, detail + source}, {},
                         audit_label_of(key));
    };
    for (const auto& before : keys_) {
        const auto* after = core_.tenants.find_key(before.key.id);
        if (!after && before.key.parent.empty()) add("DeleteKey", before.key, "");
        if (!after || !was_redeclared(before, *after)) continue;
        const auto* secret = before.fingerprint == after->fingerprint ? " " : " secret=(hidden) ";
        add("SetKey", after->key, terms_of(after->key, core_.format) + secret);
    }
    const auto id_of = [](const KeyRow& row) -> const std::string& { return row.key.id; };
    for (const auto* row : core_.tenants.keys())
        if (!std::ranges::binary_search(keys_, row->key.id, {}, id_of))
            add("CreateKey", row->key, terms_of(row->key, core_.format) + ' ');
}

}  // namespace cmq::broker
