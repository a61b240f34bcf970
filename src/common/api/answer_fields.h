// api/answer_fields.h: lists the fields of each API answer, in the notation of api/fields.h.
//
// The lists drive the binary encoding between nodes, the broker's JSON output and the client's JSON
// parsing; no other code includes this file. Where the broker and the client library have different
// structs for one answer, a function named `*_fields` serves both.
#pragma once

#include "api/activity.h"
#include "api/consumers.h"
#include "api/diagnosis.h"
#include "api/fields.h"
#include "api/flow.h"
#include "api/outcomes.h"
#include "api/results.h"
#include "api/scale_rows.h"
#include "api/tenant_requests.h"
#include "api/traffic.h"
#include "api/views.h"

namespace cmq::broker {

// Queues and topics.

void fields(auto& visit, Extends<DropCounts::value_type> auto& drop) {
    visit("reason", drop.first);
    visit("msgNum", drop.second);
}

void fields(auto& visit, Extends<TransactionPolicy> auto& policy) {
    visit(1, "firstQueryInterval", policy.query_interval);
    visit(2, "maxQueryCount", policy.max_queries);
}

void fields(auto& visit, Extends<FailureSummary> auto& summary) {
    visit(1, "failedAttemptNum", summary.failed_attempts);
    visit(5, "countedFromTimeMs", summary.counted_from);
    visit(2, "lastFailureTimeMs", summary.last_failure);
    visit(3, "lastDropTimeMs", summary.last_drop);
    visit(4, "dropsAccepted", summary.accepts_drops, Shown::if_set);
}

void name_fields(auto& visit, auto& id, auto& name) {
    visit(1, visit.within(Shown::topics) ? "topicId" : "queueId", id);
    visit(2, visit.within(Shown::topics) ? "topicName" : "queueName", name);
}

void fields(auto& visit, Extends<std::pair<QueueId, std::string>> auto& queue) {
    name_fields(visit, queue.first, queue.second);
}

void queue_list_fields(auto& visit, auto& list) {
    visit(1, "totalCount", list.total);
    visit(2, visit.within(Shown::topics) ? "topicList" : "queueList", list.queues);
}

void fields(auto& visit, Extends<QueueView> auto& queue) {
    visit(2, "queueName", queue.name);
    visit(1, "queueId", queue.id);
    visit(3, queue.attributes);
    visit.computed(queue.attributes);
    visit(4, "createTime", queue.created, Shown::seconds);
    visit(5, "lastModifyTime", queue.modified, Shown::seconds);
    visit(6, "activeMsgNum", queue.ready);
    visit(7, "inactiveMsgNum", queue.in_flight);
    visit(8, "delayMsgNum", queue.delayed);
    visit(9, "rewindMsgNum", queue.rewindable);
    visit("rewindmsgNum", std::as_const(queue.rewindable));
    visit(10, "minMsgTime", queue.oldest, Shown::seconds);
    visit("createUin", 0);
    visit("Bps", 52'428'800);
    visit("qps", 5'000);
    visit("tags", std::vector<std::string>{});
    visit("transaction", queue.transactions ? 1 : 0);
    visit(14, "retryMsgNum", queue.retrying);
    visit(15, "sentMsgNum", queue.sent);
    visit(17, "dropList", queue.drops);
    visit(18, "generation", queue.generation);
    visit(19, "failureSummary", queue.failures);
    visit(20, "purgedMsgNum", queue.purged);
    visit(21, "allGroupsBlocked", queue.is_blocked);
    visit(22, "restoring", queue.is_restoring, Shown::if_set);
    visit({23, Since{21}}, "rewindSinceTimeMs", queue.history_since);
    visit({24, Since{21}}, "rewindBytes", queue.history_bytes);
    if (visit.has("undecidedMsgNum", queue.transactions.has_value()))
        visit(13, "undecidedMsgNum", queue.undecided);
    visit(12, "transactionPolicy", queue.transactions);
    visit(16, "unlistedShardList", queue.unlisted_shards, Shown::if_set);
    visit(11, "deadLetterSource", queue.sources, Shown::if_set);
}

void fields(auto& visit, Extends<QueueCounts> auto& queue) {
    name_fields(visit, queue.id, queue.name);
    if (visit.within(Shown::topics)) {
        visit("sentMsgNum", queue.sent);
        visit("subscriptionCount", queue.subscriptions);
        return;
    }
    visit(3, "activeMsgNum", queue.ready);
    visit(4, "inactiveMsgNum", queue.in_flight);
    visit(5, "delayMsgNum", queue.delayed);
    visit(6, "minMsgTime", queue.oldest, Shown::seconds);
    visit(7, "sentMsgNum", queue.sent);
    visit(8, "waitingReceives", queue.parked);
    visit(9, "takesDeadLetters", queue.takes_dead_letters);
    visit(10, "createTimeMs", queue.created);
    visit(11, "lastModifyTimeMs", queue.modified);
    visit(12, "deadLetterQueueName", queue.dead_letters, Shown::if_set);
    visit(13, queue.subscriptions);
    visit(15, "paused", queue.is_paused, Shown::if_set);
    visit(16, "storedBytes", queue.bytes);
    visit(14, "dropList", queue.drops, Shown::if_set);
    visit(17, "failureSummary", queue.failures);
    visit(18, "consumerNum", queue.consumers);
}

/// Visits a topic, which is stored as the internal queue `queue` and holds `waiting` messages.
void topic_fields(auto& visit, auto& queue, auto& waiting, auto& topic) {
    visit("topicName", queue.name);
    visit("topicId", queue.id);
    visit("msgCount", waiting);
    visit("maxMsgSize", queue.attributes.max_message_bytes);
    visit("msgRetentionSeconds", queue.attributes.retention);
    visit("createTime", queue.created, Shown::seconds);
    visit("lastModifyTime", queue.modified, Shown::seconds);
    visit("filterType", static_cast<int>(topic.filter));
    visit(1, topic.queue);
    visit(2, topic.filter);
    visit(3, "subscriptionCount", topic.subscriptions);
    visit("createUin", 0);
    visit("qps", 5'000);
    visit("LoggingEnabled", 0);
    visit("tags", std::vector<std::string>{});
    visit("sentMsgNum", topic.queue.sent);
    visit.computed(topic);
}

void fields(auto& visit, Extends<ScheduleView> auto& schedule) {
    visit(1, schedule.id);
    visit(2, schedule.space);
    visit(3, "scheduleName", schedule.name);
    visit(4, "queueName", schedule.queue);
    visit(5, "msgBody", schedule.body, Shown::free_text);
    visit(6, "intervalSeconds", schedule.every);
    visit(7, "cronExpression", schedule.cron, Shown::free_text);
    visit(8, "timeZone", schedule.time_zone);
    visit(9, "nextTime", schedule.next, Shown::seconds | Shown::required);
    visit(10, "lastTime", schedule.last, Shown::seconds | Shown::required);
    visit(11, "sentMsgNum", schedule.runs);
    visit(12, "missedMsgNum", schedule.missed);
    visit(13, "failure", schedule.failure);
}

// Subscriptions.

/// Visits the fields of the subscription `view`. `queue` holds the state of its message backlog.
void subscription_fields(auto& visit, auto& queue, auto& view) {
    visit(1, view.queue);
    visit(2, "subscriptionName", view.name);
    visit("subscriptionId", queue.id);
    visit("topicOwner", 0, Shown::digits);
    visit(3, "protocol", view.protocol);
    visit("protocal", std::as_const(view.protocol));
    visit(4, "endpoint", view.address);
    visit(10, "notifyStrategy", view.retry);
    visit(11, "notifyContentFormat", view.content);
    visit("msgCount", view.queue.undeleted());
    visit("createTime", queue.created, Shown::seconds);
    visit("lastModifyTime", queue.modified, Shown::seconds);
    visit("filterTag", std::as_const(view.tags));
    visit(6, "filterTags", view.tags);
    visit(7, "bindingKey", view.bindings);
    visit("bindindKey", std::as_const(view.bindings));  // The PHP SDK reads this spelling.
    visit(9, view.attributes);
    visit.computed(view.attributes, view.queue);
    visit(8, "lifetimeSeconds", view.lifetime);
    visit(12, "droppedMsgNum", view.dropped);
    visit(21, "deliveredMsgNum", view.delivered);
    visit(22, "deadLetterMsgNum", view.dead_lettered);
    visit("dropList", view.queue.drops);
    visit("failureSummary", view.queue.failures);
    visit("rewindMsgNum", view.queue.rewindable, Shown::if_set);
    visit("rewindSinceTimeMs", view.queue.history_since);
    visit("rewindBytes", view.queue.history_bytes);
    visit.computed(view, view.attributes);  // adds hashes of the webhook's headers and password
    visit(19, "filterPolicy", view.policy, Shown::if_set | Shown::free_text);
    visit(20, "filterBody", view.policy_of_body, Shown::if_set);
    visit(5, view.secret);
    visit(17, view.old_secret.value);
    visit(23, view.former_secrets);
    visit.computed(view);  // adds the webhook's signing secret, and hashes of its former ones
    if (visit.has("oldSecretExpireTime", !view.old_secret.value.empty()))
        visit(18, "oldSecretExpireTime", view.old_secret.expires, Shown::seconds);
    if (visit.has("failure", !view.failure.empty())) {
        visit(13, "failure", view.failure, Shown::free_text);
        visit(14, "failingSince", view.failed_at, Shown::seconds | Shown::required);
    }
    if (visit.has("nextAttemptTime", view.failed > 0)) {
        visit(16, "failedAttempts", view.failed);
        visit(15, "nextAttemptTime", view.next_attempt, Shown::seconds | Shown::required);
    }
}

void fields(auto& visit, Extends<SubscriptionCounts> auto& counts) {
    visit(1, "msgCount", counts.waiting);
    visit(2, "deliveredMsgNum", counts.delivered);
    visit(3, "deadLetterMsgNum", counts.dead_lettered);
    visit(4, "droppedMsgNum", counts.dropped);
    visit(5, "failure", counts.failure, Shown::if_set | Shown::free_text);
    // "paused" and "dropList" have no binary position here; call_codec.cpp encodes them for nodes.
    visit("paused", counts.is_paused, Shown::if_set);
    visit("dropList", counts.drops, Shown::if_set);
}

void fields(auto& visit, Extends<SubscriptionRoute> auto& route) {
    visit(1, "filterTag", route.tags, Shown::if_set);
    visit(2, "bindingKey", route.bindings, Shown::if_set);
    visit(3, "hasFilterPolicy", route.has_policy, Shown::if_set);
    visit(4, "deadLetterQueueName", route.dead_letters, Shown::if_set);
}

void subscription_item_fields(auto& visit, auto& item) {
    visit(1, "subscriptionId", item.id);
    visit(2, "subscriptionName", item.name);
    visit(3, "protocol", item.protocol);
    visit(4, "endpoint", item.address);
    visit(5, item.counts);
    visit.flatten("deliveredMsgNum", item.counts);
}

void subscription_list_fields(auto& visit, auto& list) {
    visit(1, "totalCount", list.total);
    visit(2, "subscriptionList", list.subscriptions);
}

void fields(auto& visit, Extends<Tested> auto& test) {
    visit(1, "request", test.request, Shown::free_text);
    visit(2, "body", test.body, Shown::any_bytes);
    visit(3, "status", test.status);
    visit(4, "answer", test.answer, Shown::any_bytes);
    visit(5, "failure", test.failure, Shown::free_text);
    visit(6, "milliseconds", test.took);
}

// Messages and consumers.

void fields(auto& visit, Extends<ConsumerView> auto& view) {
    visit(1, view.id);
    visit(3, "consumerName", view.label.name, Shown::any_bytes);
    visit(4, "address", view.address, Shown::any_bytes);
    visit(5, "keyId", view.key, Shown::any_bytes);
    visit(2, "program", view.label.program, Shown::any_bytes);
    if (!visit.has("heldMsgNum", !visit.within(Shown::brief))) return;
    visit(6, "heldMsgNum", view.held);
    visit(7, "waitingNum", view.waiting);
    visit(8, "lastSeenTimeMs", view.last_seen);
    visit({9, Since{21}}, "gone", view.is_gone, Shown::if_set);
}

void fields(auto& visit, Extends<LeaseOutcome> auto& lease) {
    visit(1, "outcome", lease.outcome, Shown::if_set);
    visit(2, "retryDelaySeconds", lease.delay, Shown::if_set);
    visit(3, "deadLetterQueueName", lease.dead_letters, Shown::if_set);
    visit(4, "leaseEndedBy", lease.ended_by, Shown::if_set);
}

void fields(auto& visit, Extends<HealthyWorker> auto& worker) {
    visit(1, "workerId", worker.id, Shown::digits);
    visit(2, "busy", worker.is_busy);
}

void fields(auto& visit, Extends<Withholding> auto& withholding) {
    visit(1, "workerId", withholding.worker, Shown::digits);
    visit(2, "withheldMsgNum", withholding.messages);
    visit(3, "failing", withholding.is_failing);
}

void fields(auto& visit, Extends<ConsumerList> auto& list) {
    visit(1, "consumerList", list.consumers);
    visit(2, "unattributedMsgNum", list.unattributed);
    visit(3, list.retired);
    visit(4, "healthyWorkerList", list.healthy_workers, Shown::if_set);
    visit(5, "withholdingList", list.withholdings, Shown::if_set);
}

/// Visits the extra fields of a peeked message, which follow those of a received message.
void peeked_fields(auto& visit, auto& message) {
    visit(11, "blocked", message.is_blocked, Shown::if_set);
    visit(13, "holder", message.holder, Shown::brief);
    visit(16, "inFlightSeconds", message.in_flight_for);
}

void fields(auto& visit, Extends<CancelledHandles> auto& cancelled) {
    visit(1, "cancelledHandleList", cancelled.handles);
}

void fields(auto& visit, Extends<TicketCounts> auto& counts) {
    visit(1, "jobNum", counts.jobs);
    visit(2, "finishedJobNum", counts.finished);
    visit(3, "succeededJobNum", counts.succeeded);
    visit(4, "collectedJobNum", counts.collected);
    visit(5, "ticket", counts.name, Shown::if_set);
    visit(6, "owner", counts.owner, Shown::if_set);
    visit(7, "storedBytes", counts.bytes, Shown::if_set);
    visit(8, "ageSeconds", counts.age, Shown::if_set);
    visit(9, "inputEnded", counts.is_complete, Shown::if_set);
    visit(10, "haltAfter", counts.halt_after, Shown::if_set);
    visit(11, "failedJobNum", counts.failed, Shown::if_set);
    visit(12, "cancelledJobNum", counts.cancelled, Shown::if_set);
    visit(13, "halted", counts.is_halted, Shown::if_set);
    visit(14, counts.is_printed);
    visit(15, "unchangedSeconds", counts.unchanged_for);
    visit(16, counts.is_read);
}

void fields(auto& visit, Extends<JobDigests> auto& page) {
    visit(1, "jobNum", page.jobs);
    visit(2, "digestList", page.digests);
    visit(3, "states", page.states);
}

void fields(auto& visit, Extends<TicketList> auto& list) {
    visit(1, "ticketList", list.tickets);
    visit(2, "nextSequence", list.next);
    visit(3, "canHalt", list.can_halt, Shown::if_set);
}

void fields(auto& visit, Extends<RemainingDeadLetter> auto& letter) {
    visit(1, "job", letter.job);
    visit(2, "msgId", letter.id, Shown::digits);
    visit(3, "queueName", letter.queue);
    visit(4, "reason", letter.reason);
}

void fields(auto& visit, Extends<Moved> auto& moved) {
    visit(1, "movedMsgNum", moved.count);
    visit(2, "skippedMsgNum", moved.left_alone);
    visit("pendingMsgNum", moved.pending, Shown::if_set);
    visit(3, "nextSequence", moved.next);
    visit(4, "fullQueueName", moved.full, Shown::if_set);
    visit(5, "uncommittedMsgNum", moved.uncommitted, Shown::if_set);
    visit(6, "removedDeadLetterNum", moved.removed_dead_letters, Shown::if_set);
    visit(7, "remainingDeadLetterList", moved.remaining, Shown::if_set);
    visit(8, "skippedTransactionNum", moved.skipped_transactions, Shown::if_set);
}

void fields(auto& visit, Extends<RewindPeeked> auto& peeked) {
    visit(1, "startConsumeTime", peeked.to);
    visit(2, "rewindMsgNum", peeked.count);
    visit(3, "completeSinceTime", peeked.complete_since);
    visit(4, "nextSequence", peeked.next);
}

void fields(auto& visit, Extends<TraceEntry> auto& entry) {
    visit("time", entry.at);
    visit("event", entry.event);
    visit("queueName", entry.queue);
    visit("msgId", entry.id);
    visit("clientIp", entry.client);
    visit("secretId", entry.key);
    visit("detail", entry.detail, Shown::any_bytes);
}

// The field lists of answers about the cluster and its nodes.

void fields(auto& visit, Extends<NodeHealth> auto& health) {
    visit("disk_free_bytes", health.disk_free_bytes);
    visit("disk_reserve_bytes", health.disk_reserve_bytes);
    visit("disk_low", health.is_disk_low);
    visit("certificate_expires", health.certificate_expires, Shown::seconds);
    visit("backup_state", health.backup_state, Shown::if_set);
    visit("backup_lag_ms", health.backup_lag);
    visit("ack_us", health.ack_us);
}

void fields(auto& visit, Extends<NodeView> auto& node) {
    visit(1, "id", node.id);
    visit.computed(node, node.id);  // splits the id: node number, and restarts with lost state
    visit(2, "address", node.address);
    visit(3, "endpoint", node.endpoint);
    visit(4, "zone", node.zone);
    visit(5, node.role);
    visit.computed(node);  // the node's Raft role, or "spare" if it belongs to no shard
    visit(6, "state", node.state);
    visit(7, "lag", node.lag);
    visit(8, "in_sync", node.in_sync);
    visit(9, node.catching);
    visit(10, node.percent);
    visit.computed(node, node.catching);  // how far the node has caught up
    visit(11, "newest_format", node.knows);
    visit(12, "digest", node.digest, Shown::added);
    if (!visit.within(Shown::brief)) {
        visit(14, "shard", node.shard);
        visit(15, "duty", node.duty);
    }
    visit(13, "name", node.name, Shown::if_set | Shown::free_text);
    constexpr auto if_known = Shown::if_set | Shown::any_bytes;
    visit(16, "backup_key_id", node.backup_key.id, if_known);
    visit(17, "backup_key_name", node.backup_key.name, if_known);
    visit(18, "backup_key_origin", node.backup_key.series, if_known);
    visit(19, "backup_key_revoked", node.backup_key.revoked, Shown::if_set);
    visit.flatten("disk_free_bytes", node.health);
}

void fields(auto& visit, Extends<ClusterReplica> auto& replica) {
    visit("id", replica.id);
    visit("role", replica.role);
    visit("lag", replica.lag);
    visit("in_sync", replica.in_sync);
}

void fields(auto& visit, Extends<ClusterGroup> auto& group) {
    visit("id", group.id);
    visit("leader", group.leader);
    visit("term", group.term);
    visit("commit", group.commit);
    visit("replicas", group.replicas);
}

void fields(auto& visit, Extends<ShardSummary> auto& shard) {
    visit(1, "id", shard.id);
    visit(2, "stage", shard.stage);
    visit(3, "epoch", shard.epoch);
    visit(4, "parent", shard.parent);
    visit(5, "leader", shard.leader);
    visit(6, shard.term);
    visit(7, shard.commit);
    visit(8, "copies_in_sync", shard.copies_in_sync);
    visit(9, "queues", shard.queues);
    visit(10, "messages", shard.messages);
    visit(11, "stored_bytes", shard.stored_bytes);
    visit(12, "outbox_messages", shard.outbox_messages);
    visit(13, "busy_percent", shard.busy_percent);
    visit(14, "disk_percent", shard.disk_percent);
    visit(15, "split", shard.split);
    visit(16, "recovering", shard.is_recovering);
}

void fields(auto& visit, Extends<ScaleSettings> auto& settings) {
    int position = 0;
    for (const auto& row : scale_rows) visit(++position, row.name, settings.*row.value);
}

void fields(auto& visit, Extends<ClusterView> auto& cluster) {
    const bool has_shards = visit.has("settings", cluster.settings.replicas != 0);
    visit(1, "nodes", cluster.nodes, has_shards ? 0U : Shown::brief);
    visit(2, "copies_in_sync", cluster.copies_in_sync);
    visit(3, cluster.leader);
    visit(4, cluster.term);
    visit(5, cluster.commit);
    visit.computed(cluster);  // adds the JSON field "groups": each Raft group's status
    visit(6, "format_version", cluster.format);
    if (has_shards) {
        visit(7, "shards", cluster.shards);
        visit(8, "settings", cluster.settings);
    }
    visit(9, cluster.lost_backups);
}

void fields(auto& visit, Extends<ShardName> auto& departing) {
    visit("kind", departing.kind);
    visit("namespaceId", departing.namespace_id, Shown::digits);
    visit("name", departing.name);
    visit("storedBytes", departing.stored_bytes);
    visit("recentMsgNum", departing.recent_messages);
}

void shard_plan_fields(auto& visit, auto& plan) {
    visit(1, "shard", plan.shard);
    visit(2, "nodeList", plan.nodes);
    visit(3, "departingList", plan.departing);
    visit(4, "bytesToCopy", plan.bytes_to_copy);
}

void fields(auto& visit, Extends<ShardItem> auto& item) {
    visit(1, "kind", item.kind);
    visit(2, "namespaceName", item.namespace_name);
    visit(3, "name", item.name);
}

void fields(auto& visit, Extends<ShardContents> auto& contents) {
    visit(1, "nodeList", contents.nodes);
    visit(2, "totalCount", contents.total);
    visit(3, "nameList", contents.items);
}

void fields(auto& visit, Extends<OutboxSummary> auto& outbox) {
    visit(1, "shard", outbox.shard);
    visit(2, "namespaceName", outbox.namespace_name);
    visit(3, "kind", outbox.kind);
    visit(4, "source", outbox.source);
    visit(5, "target", outbox.target);
    visit(6, "msgCount", outbox.messages);
    visit(7, "minMsgTimeMs", outbox.oldest);
    visit(8, "failure", outbox.failure);
}

void fields(auto& visit, Extends<OutboxList> auto& list) {
    visit(1, "totalCount", list.total);
    visit(2, "outboxList", list.outboxes);
    visit(3, "unlistedShardList", list.unlisted_shards, Shown::if_set);
}

void fields(auto& visit, Extends<JoinToken> auto& token) { visit(1, "joinToken", token.text); }

void rotation_fields(auto& visit, auto& rotation) {
    visit(1, "phase", rotation.phase);
    visit(2, rotation.root_key);
    visit.computed(rotation);  // adds the JSON field "rootKeyId": `root_key` in hexadecimal
    visit(3, "caCertificates", rotation.authorities, Shown::free_text);
    visit(4, "nodeList", rotation.nodes);
    visit(5, "lackingNodeList", rotation.lacking);
}

// Diagnosis.

void fields(auto& visit, Extends<ActivityItem> auto& item) {
    visit(1, "name", item.name);
    visit(2, "kind", item.kind);
    visit(3, "msgCount", item.messages);
    visit(5, "target", item.target);
    visit(4, "dueInMs", item.due_in);
    visit(6, item.queue);
    visit(7, item.target_space);
    visit(8, "touches", item.touches, Shown::if_set);
}

void fields(auto& visit, Extends<Incident> auto& incident) {
    visit(1, "name", incident.name, Shown::any_bytes);
    visit(2, "kind", incident.kind);
    visit(3, "reason", incident.reason, Shown::any_bytes);
    visit(4, "count", incident.count);
}

void fields(auto& visit, Extends<ActiveLease> auto& lease) {
    visit(1, "name", lease.name);
    visit(2, "number", lease.number);
    visit(3, "dueInMs", lease.due_in);
    visit(4, "extensions", lease.extensions);
    visit(5, "consumer", lease.consumer);
    visit(6, "program", lease.program, Shown::any_bytes);
    visit(7, "address", lease.address);
}

void fields(auto& visit, Extends<Activity> auto& activity) {
    visit("idle", activity.is_idle());
    visit(2, "frozen", activity.is_frozen);
    visit(1, "activityList", activity.items);
    visit(3, activity.progress);
    visit(4, activity.incidents);
    visit(5, "held", activity.is_held, Shown::if_set);
    visit(6, "tracksLeases", activity.tracks_leases, Shown::if_set);
    visit(7, "leaseList", activity.leases, Shown::if_set);
    visit(8, "remarkList", activity.remarks, Shown::if_set);
    if (!visit.has("held", activity.is_held)) return;
    visit("progress", activity.progress);
    visit("incidentList", activity.incidents);
}

void fields(auto& visit, Extends<FlowError> auto& error) {
    visit(1, "kind", error.kind, Shown::any_bytes);
    visit(2, "text", error.text, Shown::any_bytes);
    visit(3, "count", error.count);
}

void fields(auto& visit, Extends<FlowRow> auto& row) {
    visit(1, "type", row.type);
    visit(2, "name", row.name, Shown::any_bytes);
    visit(3, "epoch", row.counts.epoch);
    visit(4, "whole", row.counts.is_whole);
    visit(5, "arrived", row.counts.arrived);
    visit(6, "filtered", row.counts.filtered);
    visit(7, "deduplicated", row.counts.deduplicated);
    visit(8, "received", row.counts.received);
    visit(9, "deleted", row.counts.deleted);
    visit(10, "dead", row.counts.dead);
    visit(11, "left", row.left);
    visit(12, "errorList", row.counts.errors);
}

void fields(auto& visit, Extends<FlowList> auto& list) {
    visit(1, "flowList", list.rows);
    visit(2, "partial", list.is_partial);
}

void fields(auto& visit, Extends<Finding> auto& finding) {
    visit(1, "finding", finding.kind);
    visit(5, "severity", finding.severity);
    visit(2, "what", finding.what, Shown::any_bytes);
    visit(3, "why", finding.why, Shown::free_text);
    visit(4, "remedy", finding.remedy, Shown::free_text);
    visit(6, "subjectType", finding.subject_type);
    visit(7, "subject", finding.subject, Shown::free_text);
    visit(8, "namespace", finding.namespace_name);
    visit(9, "more", finding.more);
    visit(10, "attention", finding.attention);
}

void fields(auto& visit, Extends<Diagnosis> auto& diagnosis) {
    visit(1, "findingList", diagnosis.findings);
    visit(2, "unchecked", diagnosis.unchecked);
}

void fields(auto& visit, Extends<TrafficSample> auto& sample) {
    visit(1, "ageMs", sample.age);
    visit(2, "in", sample.counts.in);
    visit(3, "out", sample.counts.out);
    visit(4, "held", sample.counts.held);
    visit(5, "dropped", sample.counts.dropped, Shown::if_set);
    visit(6, "failed", sample.counts.failed, Shown::if_set);
}

void fields(auto& visit, Extends<TrafficSeries> auto& series) {
    visit(1, series.queue);
    visit(2, "name", series.name);
    visit(3, "sampleList", series.samples);
}

void fields(auto& visit, Extends<TrafficHistory> auto& history) {
    visit(1, "sampleList", history.total);
    visit(2, "seriesList", history.series);
}

// Namespaces and access keys. cluster/route/call_codec.cpp lists quotas, usage and keys.

void fields(auto& visit, Extends<NamespaceView> auto& view) {
    visit(2, "namespaceName", view.name);
    visit(1, "namespaceId", view.number, Shown::digits);
    visit(3, "createTimeMs", view.created);
    visit(4, view.quotas);
    visit(5, view.usage);
    visit("queueNum", view.usage.queues);
    visit("topicNum", view.usage.topics);
    visit("keyNum", view.usage.keys);
    visit("storedBytes", view.usage.stored_bytes);
    visit("subscriptionNum", view.usage.subscriptions);
    visit("scheduleNum", view.usage.schedules);
    visit("delayedNum", view.usage.delayed);
    visit("quotaScope", view.quotas.scope);
    visit("suspended", view.quotas.suspended, Shown::if_set);
    for (const auto& row : quota_rows) visit(std::string(row.name).c_str(), view.quotas.*row.limit);
    visit(6, "shardList", view.shards, Shown::if_set);
}

void fields(auto& visit, Extends<NamespaceList> auto& list) {
    visit(1, "totalCount", list.total);
    visit(2, "namespaceList", list.namespaces);
    visit(3, list.index);
}

void fields(auto& visit, Extends<KeyView> auto& view) {
    visit(1, view.key);
    visit("keyId", view.key.id, Shown::any_bytes);
    visit(2, "namespaceName", view.namespace_name);
    visit("namespaceId", view.key.space, Shown::digits);
    visit("description", view.key.description, Shown::any_bytes);
    visit("enabled", view.key.enabled);
    visit.computed(view);  // adds the access key's rights to the JSON
    visit(3, "createTimeMs", view.created);
    visit("expireTimeMs", view.key.expires);
    visit(5, "lastUseTimeMs", view.last_used);
    visit("parentKeyId", view.key.parent, Shown::any_bytes);
    visit("console", view.key.for_console);
    visit(4, "fromFile", view.is_from_file);
    visit("keyName", view.key.name, Shown::any_bytes);
    visit("originKeyId", view.key.origin, Shown::if_set | Shown::any_bytes);
    visit("successorKeyId", view.key.successor, Shown::if_set | Shown::any_bytes);
    visit(6, "originFromFile", view.has_origin_in_file, Shown::if_set);
    visit(7, "removed", view.was_removed, Shown::if_set);
}

void fields(auto& visit, Extends<KeyList> auto& list) {
    visit(1, "totalCount", list.total);
    visit(2, "keyList", list.keys);
    visit(3, "warningList", list.warnings, Shown::any_bytes);
}

void fields(auto& visit, Extends<LinkView> auto& link) {
    visit(1, "kind", link.kind);
    visit(2, "from", link.from, Shown::any_bytes);
    visit(3, "to", link.to, Shown::any_bytes);
}

void fields(auto& visit, Extends<KeyChanged> auto& changed) {
    visit(1, "key", changed.view);
    visit(2, changed.index);
    visit(4, "secretKey", changed.secret, Shown::if_set);
    visit(3, "linkList", changed.links);
    visit(5, "lackingNodeList", changed.lacking);
    visit("unlistedShardList", changed.unlisted_shards, Shown::if_set);
}

void fields(auto& visit, Extends<AuditRecord> auto& record) {
    visit(1, "number", record.number);
    visit(2, "timeMs", record.at);
    visit(4, "namespaceName", record.namespace_name);
    visit(3, "namespaceId", record.space, Shown::digits);
    visit(5, "keyId", record.key, Shown::any_bytes);
    visit(6, "client", record.client, Shown::any_bytes);
    visit(10, "parentKeyId", record.parent_key, Shown::any_bytes);
    visit(11, "keyLabel", record.key_label, Shown::if_set | Shown::any_bytes);
    visit(7, "actionName", record.action, Shown::any_bytes);
    visit(8, "target", record.target, Shown::any_bytes);
    visit(9, "detail", record.detail, Shown::any_bytes);
}

void fields(auto& visit, Extends<AuditPage> auto& page) {
    visit(1, "recordList", page.records);
    visit(2, "next", page.next);
    visit(3, "retentionSeconds", page.limits.retention);
    visit(4, "maxRecords", page.limits.records_max);
}

}  // namespace cmq::broker
