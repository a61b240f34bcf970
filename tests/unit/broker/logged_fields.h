// The fields of every command that the log keeps, for command_bytes.cpp.
//
// These lists are separate from those of the codec on purpose: a sample's values follow from the
// positions here, so the bytes change if the codec reorders two fields. Add a new field last.
#pragma once

#include <tuple>

#include "broker/command.h"
#include "broker/tenant_fields.h"

namespace cmq::broker::test {

// Parts of commands. Other structs are taken apart with `binary_fields`.

inline auto logged(Endpoint& v) { return std::tie(v.protocol, v.address, v.secret); }
inline auto logged(Stream& v) { return std::tie(v.source, v.positions); }
inline auto logged(Properties& v) {
    return std::tie(v.routing_key, v.tags, v.group, v.attributes, v.priority);
}
inline auto logged(JobRun& v) { return std::tie(v.status, v.duration, v.is_cut, v.is_open); }
inline auto logged(Report& v) { return std::tie(v.run, v.bodies, v.errors); }
inline auto logged(Worker& v) { return std::tie(v.id, v.standing); }
inline auto logged(Selected& v) { return std::tie(v.sequence, v.id); }
inline auto logged(HistoryCut& v) { return std::tie(v.queue, v.before); }
inline auto logged(BodyAt& v) { return std::tie(v.index, v.slot); }
inline auto logged(TargetCapacity& v) { return std::tie(v.exists, v.messages, v.message_bytes); }
inline auto logged(OutboxMessage& v) {
    return std::tie(v.position, v.id, v.copy, v.origin_queue, v.origin_born, v.origin_receives,
                    v.origin_reason, v.origin_errors);
}
inline auto logged(AttributeChanges& v) {
    return std::tie(v.max_messages, v.polling_wait, v.visibility_timeout, v.max_message_bytes,
                    v.retention, v.rewind, v.retry_delay, v.max_retry_delay, v.max_receives,
                    v.max_age, v.dead_letters, v.fifo, v.trace, v.query_interval, v.max_queries,
                    v.delay, v.dedup_by_content, v.dedup_by_group, v.labels, v.sqs_ranges,
                    v.priorities, v.fair, v.any_range, v.sqs_redrive, v.sqs_sizes, v.results,
                    v.max_in_flight, v.rate, v.pause, v.burst, v.accepted, v.rewind_auto);
}
inline auto logged(SubscriptionChanges& v) {
    return std::tie(v.parallel, v.max_messages, v.max_bytes, v.max_receives, v.dead_letters,
                    v.final_4xx, v.headers, v.basic_auth, v.content_type, v.confirmation, v.links,
                    v.redrive_policy, v.redrive_queue, v.sns_rules, v.kept, v.retention, v.rate,
                    v.pause, v.retry_delays, v.burst, v.accepted, v.rewind, v.rewind_auto);
}
inline auto logged(Quotas& v) {
    return std::tie(v.queues, v.topics, v.keys, v.stored_bytes, v.messages_per_second,
                    v.control_per_second, v.subscriptions, v.schedules, v.delayed, v.scope,
                    v.suspended);
}
inline auto logged(Usage& v) {
    return std::tie(v.queues, v.topics, v.keys, v.stored_bytes, v.subscriptions, v.schedules,
                    v.delayed);
}
inline auto logged(KeyDefinition& v) {
    return std::tie(v.id, v.space, v.sealed_secret, v.sealed_token, v.description, v.rights,
                    v.enabled, v.allow_sha1, v.allow_unsigned_at, v.expires, v.parent,
                    v.for_console, v.name, v.origin, v.successor);
}

// Commands.

inline auto logged(FoundCluster& v) { return std::tie(v.secret); }
inline auto logged(CreateQueue& v) { return std::tie(v.queue, v.attributes); }
inline auto logged(SetQueueAttributes& v) { return std::tie(v.queue, v.attributes, v.loss_check); }
inline auto logged(DeleteQueue& v) { return std::tie(v.queue); }
inline auto logged(ClearQueue& v) { return std::tie(v.queue, v.resets, v.keeps_settings); }
inline auto logged(RewindQueue& v) { return std::tie(v.queue, v.to); }
inline auto logged(Send& v) {
    return std::tie(v.queue, v.delay, v.dedup_id, v.bodies, v.stream, v.properties, v.dedup_by,
                    v.skips_delay, v.counted_bytes, v.at, v.ticket, v.attempts, v.follows,
                    v.redeliveries, v.first_job, v.lines, v.halt_after, v.follows_group, v.link_id);
}
inline auto logged(Receive& v) {
    return std::tie(v.queue, v.count, v.visibility_timeout, v.sqs_rules, v.attempt, v.worker,
                    v.peers, v.just_failed);
}
inline auto logged(DeleteMessages& v) {
    return std::tie(v.queue, v.handles, v.may_be_late, v.report, v.is_damaged);
}
inline auto logged(ChangeVisibility& v) {
    return std::tie(v.queue, v.handle, v.timeout, v.delay, v.reason, v.dead_letter, v.report,
                    v.needs_lease, v.cancelled);
}
inline auto logged(Unreceive& v) { return std::tie(v.queue, v.handles); }
inline auto logged(Tick&) { return std::tie(); }
inline auto logged(AddNode& v) {
    return std::tie(v.token, v.token_expires, v.peer_address, v.endpoint, v.zone, v.replaces,
                    v.knows, v.key, v.copies);
}
inline auto logged(SetNode& v) {
    return std::tie(v.node, v.peer_address, v.endpoint, v.zone, v.key, v.name);
}
inline auto logged(DropNode& v) { return std::tie(v.node); }
inline auto logged(RaiseFormat& v) { return std::tie(v.to, v.heard); }
inline auto logged(SetTime& v) { return std::tie(v.now, v.wall, v.confirmed); }
inline auto logged(CreateTopic& v) { return std::tie(v.topic, v.attributes, v.filter); }
inline auto logged(Publish& v) {
    return std::tie(v.topic, v.dedup_id, v.properties, v.bodies, v.dedup_by, v.has_envelope,
                    v.follows, v.follows_group, v.link_id);
}
inline auto logged(Subscribe& v) {
    return std::tie(v.topic, v.name, v.to, v.tags, v.bindings, v.lifetime, v.attributes, v.retry,
                    v.content, v.policy, v.policy_of_body, v.may_lack_queue);
}
inline auto logged(SetSubscription& v) {
    return std::tie(v.topic, v.name, v.tags, v.bindings, v.to, v.attributes, v.retry, v.content,
                    v.secret, v.policy, v.policy_of_body, v.keep_old_secret, v.loss_check);
}
inline auto logged(Unsubscribe& v) { return std::tie(v.topic, v.name); }
inline auto logged(Settle& v) {
    return std::tie(v.queue, v.delivered, v.untried, v.failed, v.retry_after, v.failure, v.anew,
                    v.reason);
}
inline auto logged(CancelMessage& v) {
    return std::tie(v.queue, v.id, v.delay, v.may_be_running, v.superseded);
}
inline auto logged(MoveMessages& v) {
    return std::tie(v.queue, v.to, v.from, v.count, v.targets, v.concludes, v.allows_oversize,
                    v.is_redrive);
}
inline auto logged(AddSchedule& v) {
    return std::tie(v.name, v.queue, v.body, v.every, v.cron, v.time_zone);
}
inline auto logged(RemoveSchedule& v) { return std::tie(v.name); }
inline auto logged(RunSchedule& v) { return std::tie(v.id, v.due, v.next, v.bodies, v.failure); }
inline auto logged(MoveClock& v) { return std::tie(v.by, v.still, v.keeps_leases, v.hold); }
inline auto logged(EndTransactions& v) { return std::tie(v.queue, v.committed, v.rolled_back); }
inline auto logged(SkipNumbers& v) { return std::tie(v.now, v.audited_as); }
inline auto logged(RepairQueryLimits& v) { return std::tie(v.limits); }
inline auto logged(DeleteSelected& v) { return std::tie(v.queue, v.messages, v.consumes); }
inline auto logged(RedriveSelected& v) { return std::tie(v.queue, v.messages, v.targets); }
inline auto logged(CreateNamespace& v) { return std::tie(v.name, v.quotas, v.home); }
inline auto logged(SetNamespace& v) { return std::tie(v.space, v.name, v.quotas); }
inline auto logged(DeleteNamespace& v) { return std::tie(v.space); }
inline auto logged(CreateKey& v) { return std::tie(v.space, v.key, v.lifetime); }
inline auto logged(SetKey& v) {
    return std::tie(v.id, v.description, v.rights, v.enabled, v.expires, v.force, v.name);
}
inline auto logged(RotateKey& v) {
    return std::tie(v.id, v.grace, v.new_id, v.sealed_secret, v.digest);
}
inline auto logged(DeleteKey& v) { return std::tie(v.id, v.force, v.digest); }
inline auto logged(DeclareKeys& v) { return std::tie(v.node, v.keys); }
inline auto logged(SetAuditRetention& v) { return std::tie(v.retention, v.records_max); }
inline auto logged(RecordCall& v) { return std::tie(v.action, v.target, v.detail); }
inline auto logged(AdvanceRotation& v) { return std::tie(v.next, v.ready); }
inline auto logged(Reseal& v) { return std::tie(v.secrets); }
inline auto logged(SetScale& v) {
    return std::tie(v.replicas, v.heal_after, v.rezone_after, v.split_at_disk, v.split_at_load,
                    v.split_load_for, v.copy_rate);
}
inline auto logged(ChangeLayout& v) {
    return std::tie(v.seen, v.posts, v.shards, v.owners, v.dropped, v.deleted, v.reopened);
}
inline auto logged(AdoptDirectory& v) { return std::tie(v.change, v.is_last, v.part); }
inline auto logged(BeginSplit& v) { return std::tie(v.child, v.nodes, v.names); }
inline auto logged(DecideSplit& v) { return std::tie(v.index, v.finishes, v.term, v.chain); }
inline auto logged(BecomeShard& v) { return std::tie(v.shard, v.term, v.chain); }
inline auto logged(TrimShard& v) { return std::tie(v.child); }
inline auto logged(BeginEpoch& v) { return std::tie(v.epoch); }
inline auto logged(EndRecovery& v) { return std::tie(v.owners); }
inline auto logged(PauseShard& v) { return std::tie(v.token, v.ends); }
inline auto logged(DeliverOutbox& v) {
    return std::tie(v.queue, v.outbox, v.messages, v.bodies, v.block, v.ends, v.after, v.source,
                    v.intake, v.is_probe);
}
inline auto logged(ConfirmOutbox& v) {
    return std::tie(v.outbox, v.next, v.is_target_missing, v.is_target_full, v.last_read,
                    v.refusal);
}
inline auto logged(ReleaseSelected& v) {
    return std::tie(v.queue, v.messages, v.delay, v.only_delayed, v.attempts);
}
inline auto logged(DeleteResults& v) { return std::tie(v.queue, v.ticket, v.through, v.closes); }
inline auto logged(RetireShard& v) { return std::tie(v.shard); }
inline auto logged(DropShard& v) { return std::tie(v.shard, v.is_lost); }
inline auto logged(NoteUsage& v) { return std::tie(v.shard, v.usage); }
inline auto logged(ChangeTicket& v) {
    return std::tie(v.queue, v.ticket, v.operation, v.after, v.halt_after, v.older_than);
}
inline auto logged(EditMessage& v) {
    return std::tie(v.queue, v.message, v.bodies, v.replaced, v.block);
}
inline auto logged(RestoreMessages& v) { return std::tie(v.queue, v.since); }
inline auto logged(EndAddedHistory&) { return std::tie(); }
inline auto logged(TrimHistory& v) { return std::tie(v.cuts); }

}  // namespace cmq::broker::test
