// broker/tenant_fields.h: the fields of namespaces, keys, shards and related commands, in the order
// in which the log, checkpoints and the calls about shards keep them (base/fields.h).
#pragma once

#include "api/consumers.h"
#include "api/results.h"
#include "base/fields.h"
#include "broker/rotation.h"
#include "broker/shards.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

void binary_fields(auto& visit, MaybeConst<Grant> auto& v) { visit(v.verb, v.pattern); }
void binary_fields(auto& visit, MaybeConst<Rights> auto& v) { visit(v.role, v.grants); }
void binary_fields(auto& visit, MaybeConst<Quotas> auto& v) {
    visit.marked(ledger_format, v.subscriptions, v.schedules, v.delayed, v.scope, v.suspended);
    visit(v.queues, v.topics, v.keys, v.stored_bytes, v.messages_per_second, v.control_per_second);
}
void binary_fields(auto& visit, MaybeConst<KeyDefinition> auto& v) {
    visit.marked(successor_format, v.origin, v.successor);
    visit.marked(ledger_format, v.name);
    visit(v.id, v.space, v.sealed_secret, v.sealed_token, v.description, v.rights, v.enabled,
          v.allow_sha1, v.allow_unsigned_at, v.expires, v.parent, v.for_console);
}

void binary_fields(auto& visit, MaybeConst<CreateNamespace> auto& v) {
    visit(v.name, v.quotas);
    visit.since(shard_format, v.home);
}
void binary_fields(auto& visit, MaybeConst<SetNamespace> auto& v) {
    visit(v.space, v.name, v.quotas);
}
void binary_fields(auto& visit, MaybeConst<DeleteNamespace> auto& v) { visit(v.space); }
void binary_fields(auto& visit, MaybeConst<CreateKey> auto& v) {
    visit(v.space, v.key, v.lifetime);
}
void binary_fields(auto& visit, MaybeConst<SetKey> auto& v) {
    visit(v.id, v.description, v.rights, v.enabled, v.expires);
    visit.since(ledger_format, v.force, v.name);
}
void binary_fields(auto& visit, MaybeConst<RotateKey> auto& v) {
    visit.marked(successor_format, v.digest);
    visit(v.id, v.grace, v.new_id, v.sealed_secret);
}
void binary_fields(auto& visit, MaybeConst<DeleteKey> auto& v) {
    visit.marked(successor_format, v.digest);
    visit(v.id);
    visit.since(ledger_format, v.force);
}
void binary_fields(auto& visit, MaybeConst<DeclaredKey> auto& v) {
    visit(v.id, v.space, v.sealed_secret, v.sealed_token, v.fingerprint, v.enabled, v.allow_sha1,
          v.allow_unsigned_at);
}
void binary_fields(auto& visit, MaybeConst<DeclareKeys> auto& v) { visit(v.node, v.keys); }
void binary_fields(auto& visit, MaybeConst<ListNamespaces> auto& v) {
    visit(v.space, v.offset, v.limit);
}
void binary_fields(auto& visit, MaybeConst<ListKeys> auto& v) {
    visit(v.space, v.id, v.offset, v.limit);
}

void binary_fields(auto& visit, MaybeConst<Usage> auto& v) {
    visit.marked(ledger_format, v.subscriptions, v.schedules, v.delayed);
    visit(v.queues, v.topics, v.keys, v.stored_bytes);
}
void binary_fields(auto& visit, MaybeConst<NamespaceView> auto& v) {
    visit(v.number, v.name, v.created, v.quotas, v.usage, v.shards);
}
void binary_fields(auto& visit, MaybeConst<KeysDeclared> auto& v) { visit(v.index, v.ignored); }

void binary_fields(auto& visit, MaybeConst<SetAuditRetention> auto& v) {
    visit(v.retention, v.records_max);
}
void binary_fields(auto& visit, MaybeConst<RecordCall> auto& v) {
    visit(v.action, v.target, v.detail);
}
void binary_fields(auto& visit, MaybeConst<ListAudit> auto& v) {
    visit(v.space, v.key, v.action, v.target, v.from, v.before, v.limit);
}
void binary_fields(auto& visit, MaybeConst<AuditRecord> auto& v) {
    visit(v.number, v.at, v.space, v.namespace_name, v.key, v.client, v.action, v.target, v.detail);
}
void binary_fields(auto& visit, MaybeConst<AuditLimits> auto& v) {
    visit(v.retention, v.records_max);
}

void binary_fields(auto& visit, MaybeConst<RotationState> auto& v) {
    visit(v.step, v.phase, v.from, v.to);
}
void binary_fields(auto& visit, MaybeConst<AdvanceRotation> auto& v) { visit(v.next, v.ready); }
void binary_fields(auto& visit, MaybeConst<StoredSecret> auto& v) {
    visit(v.kind, v.key, v.subscription, v.space, v.value);
}
void binary_fields(auto& visit, MaybeConst<ResealedSecret> auto& v) { visit(v.secret, v.replaces); }
void binary_fields(auto& visit, MaybeConst<Reseal> auto& v) { visit(v.secrets); }

// The field lists from here on were added in format version 15, which introduced shards.
void binary_fields(auto& visit, MaybeConst<NodeEntry> auto& v) {
    visit(v.node, v.peer_address, v.endpoint, v.zone, v.key, v.name);
}
void binary_fields(auto& visit, MaybeConst<NodeView> auto& v) {
    visit(v.id, v.address, v.endpoint, v.zone, v.role, v.state, v.lag, v.in_sync, v.catching,
          v.percent, v.knows, v.digest, v.name, v.shard, v.duty);
}
void binary_fields(auto& visit, MaybeConst<TenantsView> auto& v) {
    visit(v.as_of, v.namespaces, v.keys, v.imported, v.deleted);
}
void binary_fields(auto& visit, MaybeConst<OwnedName> auto& v) { visit(v.space, v.name); }
void binary_fields(auto& visit, MaybeConst<NodePost> auto& v) {
    visit(v.shard, v.duty, v.relieves);
}
void binary_fields(auto& visit, MaybeConst<ShardEntry> auto& v) {
    visit(v.stage, v.epoch, v.parent, v.founders, v.names);
}
void binary_fields(auto& visit, MaybeConst<ScaleSettings> auto& v) {
    visit(v.replicas, v.heal_after, v.rezone_after, v.split_at_disk, v.split_at_load,
          v.split_load_for, v.copy_rate);
}
void binary_fields(auto& visit, MaybeConst<ShardLayout> auto& v) {
    visit(v.settings, v.posts, v.shards, v.closing, v.reserved);
}
void binary_fields(auto& visit, MaybeConst<DirectoryHead> auto& v) {
    visit(v.version, v.format, v.secret, v.nodes, v.next_node_number, v.layout, v.rotation,
          v.audit_limits);
}
void binary_fields(auto& visit, MaybeConst<DirectoryCopy> auto& v) {
    visit(v.head, v.owners, v.tenants);
}
void binary_fields(auto& visit, MaybeConst<DirectoryChange> auto& v) {
    visit(v.from, v.head, v.owners, v.tenants, v.dropped_namespaces, v.dropped_keys);
}
void binary_fields(auto& visit, MaybeConst<SplitRecord> auto& v) {
    visit(v.stage, v.child, v.nodes, v.names, v.index, v.term, v.chain, v.stamp);
}

void binary_fields(auto& visit, MaybeConst<ReplicaReport> auto& v) {
    visit(v.view, v.silent_ms, v.is_incoming, v.copied_percent);
}
void binary_fields(auto& visit, MaybeConst<ShardReport> auto& v) {
    visit(v.shard, v.epoch, v.leader, v.term, v.commit, v.adopted, v.members, v.split,
          v.still_in_use, v.queues, v.messages, v.stored_bytes, v.outbox_messages, v.busy_percent,
          v.can_split, v.has_stale_secrets, v.is_recovering, v.known_owners);
}
void binary_fields(auto& visit, MaybeConst<NodeReport> auto& v) {
    visit(v.self, v.knows, v.version, v.disk_bytes, v.used_bytes, v.shard);
}

void binary_fields(auto& visit, MaybeConst<SetScale> auto& v) {
    visit(v.replicas, v.heal_after, v.rezone_after, v.split_at_disk, v.split_at_load,
          v.split_load_for, v.copy_rate);
}
void binary_fields(auto& visit, MaybeConst<ChangeLayout> auto& v) {
    visit(v.seen, v.posts, v.shards, v.owners, v.dropped, v.deleted, v.reopened);
}
void binary_fields(auto& visit, MaybeConst<AdoptDirectory> auto& v) {
    visit(v.change, v.is_last, v.part);
}
void binary_fields(auto& visit, MaybeConst<BeginSplit> auto& v) {
    visit(v.child, v.nodes, v.names);
}
void binary_fields(auto& visit, MaybeConst<DecideSplit> auto& v) {
    visit(v.index, v.finishes, v.term, v.chain);
}
void binary_fields(auto& visit, MaybeConst<BecomeShard> auto& v) {
    visit(v.shard, v.term, v.chain);
}
void binary_fields(auto& visit, MaybeConst<TrimShard> auto& v) { visit(v.child); }
void binary_fields(auto& visit, MaybeConst<BeginEpoch> auto& v) { visit(v.epoch); }
void binary_fields(auto& visit, MaybeConst<EndRecovery> auto& v) { visit(v.owners); }
void binary_fields(auto& visit, MaybeConst<PauseShard> auto& v) { visit(v.token, v.ends); }
void binary_fields(auto& visit, MaybeConst<TargetCapacity> auto& v) {
    visit(v.exists, v.messages, v.message_bytes);
}
void binary_fields(auto& visit, MaybeConst<OutboxMessage> auto& v) {
    visit(v.position, v.id, v.copy, v.origin_queue, v.origin_born, v.origin_receives,
          v.origin_reason);
}
void binary_fields(auto& visit, MaybeConst<ConfirmOutbox> auto& v) {
    visit(v.outbox, v.next, v.is_target_missing, v.is_target_full, v.last_read, v.refusal);
}

void binary_fields(auto& visit, MaybeConst<ReadOutbox> auto& v) { visit(v.outbox); }
void binary_fields(auto& visit, MaybeConst<NameLoad> auto& v) {
    visit(v.name, v.stored_bytes, v.recent_messages, v.links);
}
void binary_fields(auto& visit, MaybeConst<PlanShard> auto& v) {
    visit(v.parent, v.names, v.is_dry_run);
}
void binary_fields(auto& visit, MaybeConst<DescribeShard> auto& v) { visit(v.with_names); }
void binary_fields(auto& visit, MaybeConst<ShardState> auto& v) {
    visit(v.report, v.owners, v.loads);
}

// The structs below are encoded since format version 16 (`ledger_format`).
void binary_fields(auto& visit, MaybeConst<NoteUsage> auto& v) { visit(v.shard, v.usage); }
void binary_fields(auto& visit, MaybeConst<RetireShard> auto& v) { visit(v.shard); }
void binary_fields(auto& visit, MaybeConst<DropShard> auto& v) { visit(v.shard, v.is_lost); }
void binary_fields(auto& visit, MaybeConst<RemoveShard> auto& v) {
    visit(v.shard, v.is_lost, v.is_dry_run);
}
void binary_fields(auto& visit, MaybeConst<JobRun> auto& v) {
    visit.marked(successor_format, v.is_open);
    visit(v.status, v.duration, v.is_cut);
}
void binary_fields(auto& visit, MaybeConst<JobResult> auto& v) {
    visit.marked(outcome_format, v.is_counted_failure, v.is_redriven, v.dead_letters,
                 v.dead_letter);
    visit.marked(successor_format, v.line, v.digest, v.redeliveries_max, v.redeliveries,
                 v.is_cancelled, v.lacks_output);
    visit(v.sequence, v.body_start, v.attempts_max, v.outcome, v.attempts, v.reason, v.run);
}
void binary_fields(auto& visit, MaybeConst<Worker> auto& v) { visit(v.id, v.standing); }

}  // namespace cmq::broker
