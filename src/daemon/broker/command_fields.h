// broker/command_fields.h: the fields of commands, in the order in which the log keeps them.
//
// base/fields.h explains the notation, and tenant_fields.h lists the other commands. A recipe in
// src/README.md says how to add a field.
#pragma once

#include "api/attributes.h"
#include "broker/codec.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {

/// Encodes or decodes the values of the optionals that are set. The caller codes the presence bits.
void flagged_fields(auto& visit, auto&... optionals) {
    ((optionals ? visit(*optionals) : void()), ...);
}

/// Encodes or decodes a byte that says which of the optional `numbers` are set, then their values.
void flagged_numbers(auto& visit, auto&... numbers) {
    visit.flags(numbers...);
    flagged_fields(visit, numbers...);
}

/// Encodes or decodes attributes. Those added after format version 1 are included if `has_later`.
void attribute_fields(auto& visit, MaybeConst<AttributeChanges> auto& v, bool has_later) {
    visit.flags(v.max_messages, v.polling_wait, v.visibility_timeout, v.max_message_bytes,
                v.retention, v.rewind, v.trace);
    flagged_fields(visit, v.max_messages, v.polling_wait, v.visibility_timeout, v.max_message_bytes,
                   v.retention, v.rewind);
    if (!has_later) return;
    visit.flags(v.retry_delay, v.max_retry_delay, v.max_receives, v.max_age, v.query_interval,
                v.max_queries, v.fifo);
    flagged_fields(visit, v.retry_delay, v.max_retry_delay, v.max_receives, v.max_age);
    visit(v.dead_letters);
    flagged_fields(visit, v.query_interval, v.max_queries);
    if (visit.version >= sqs_format) {
        flagged_numbers(visit, v.delay);
        visit.choice(v.dedup_by_content);
        visit.choice(v.dedup_by_group);
        visit(v.sqs_ranges);
        visit.each(v.labels, [&visit](auto& label) {
            visit(label.first);
            visit.padded(label.second);
        });
    }
    visit.since(jobs_format, v.any_range);
    tagged_fields(visit, queue_table, v, visit.version);
}

/// Encodes or decodes only the subscription attributes that existed in format version 3.
void binary_fields(auto& visit, MaybeConst<SubscriptionChanges> auto& v) {
    flagged_numbers(visit, v.parallel, v.max_messages, v.max_bytes);
}

/// Encodes or decodes a message's properties, except the priority, which codec.cpp handles.
void binary_fields(auto& visit, MaybeConst<Properties> auto& v) {
    visit(v.routing_key, v.tags, v.group, v.attributes);
}

std::string encode_properties(const Properties& properties);
/// Returns false if `block` is malformed.
bool decode_properties(std::string_view block, Properties& properties);

/// Encodes or decodes a message's properties as a block of bytes, which the log keeps for receives.
/// The decoder sets both `properties` and `block`.
void property_fields(auto& visit, auto& properties, auto& block) {
    if constexpr (reads<decltype(visit)>) {
        visit(block);
        visit.require(block.empty() || decode_properties(block, properties));
    } else {
        visit(encode_properties(properties));
    }
}

/// Encodes or decodes properties that are a block of bytes already. The decoder checks them.
void block_field(auto& visit, auto& block) {
    visit(block);
    if constexpr (reads<decltype(visit)>) visit.require(decode_properties(block).has_value());
}

void binary_fields(auto& visit, MaybeConst<Endpoint> auto& v) {
    visit(v.protocol, v.address, v.secret);
}
void binary_fields(auto& visit, MaybeConst<Report> auto& v) { visit(v.run, v.errors, v.bodies); }
void binary_fields(auto& visit, MaybeConst<Selected> auto& v) { visit(v.sequence, v.id); }

void binary_fields(auto& visit, MaybeConst<CreateQueue> auto& v) {
    visit(v.queue);
    attribute_fields(visit, v.attributes, visit.version >= topic_format);
}

void binary_fields(auto& visit, MaybeConst<SetQueueAttributes> auto& v) {
    visit(v.queue);
    attribute_fields(visit, v.attributes, visit.version >= topic_format);
    visit.since(format_20, v.loss_check);
}

void binary_fields(auto& visit, MaybeConst<DeleteQueue> auto& v) { visit(v.queue); }
void binary_fields(auto& visit, MaybeConst<RewindQueue> auto& v) { visit(v.queue, v.to); }
void binary_fields(auto& visit, MaybeConst<RestoreMessages> auto& v) { visit(v.queue, v.since); }
void binary_fields(auto& visit, MaybeConst<HistoryCut> auto& v) { visit(v.queue, v.before); }
void binary_fields(auto& visit, MaybeConst<TrimHistory> auto& v) { visit(v.cuts); }

/// Omits the flag ClearQueue::resets, which is encoded in the command's type byte instead.
void binary_fields(auto& visit, MaybeConst<ClearQueue> auto& v) {
    visit(v.queue);
    visit.since(format_22, v.keeps_settings);
}

void binary_fields(auto& visit, MaybeConst<Send> auto& v) {
    visit(v.queue, v.delay, v.dedup_id, v.bodies);
    if (visit.version < topic_format) return;
    visit(v.stream.source);
    visit.fixed(v.stream.positions);
    property_fields(visit, v.properties, v.block);
    if (visit.version >= sqs_format) {
        visit(v.dedup_by, v.skips_delay);
        visit.fixed(v.counted_bytes);
    }
    visit.since(jobs_format, v.at);
    visit.since(ledger_format, v.ticket, v.attempts, v.follows);
    visit.since(successor_format, v.redeliveries, v.first_job);
    if (visit.version >= successor_format) visit.fixed(v.lines);
    visit.since(outcome_format, v.halt_after);
    visit.since(format_20, v.follows_group);
    visit.since(format_21, v.link_id);
}

void binary_fields(auto& visit, MaybeConst<Receive> auto& v) {
    visit(v.queue);
    visit.saturated(v.count);
    visit.since(transaction_format, v.visibility_timeout);
    if (visit.version == sqs_format) {
        visit.assume(v.sqs_rules, true);
        visit(v.attempt);
    }
    visit.since(outcome_format, v.worker, v.peers);
    visit.since(format_19, v.just_failed);
}

void binary_fields(auto& visit, MaybeConst<DeleteMessages> auto& v) {
    visit(v.queue);
    visit.fixed(v.handles);
    if (visit.version >= format_21) {
        visit(v.may_be_late, v.report, v.is_damaged);
    } else if (visit.version >= ledger_format) {
        visit(v.may_be_late);
        visit.implied(v.report);
    } else {
        visit.assume(v.may_be_late, visit.version >= sqs_format);
    }
}

void binary_fields(auto& visit, MaybeConst<ChangeVisibility> auto& v) {
    visit(v.queue);
    visit.fixed(v.handle);
    visit(v.timeout);
    if (visit.version >= topic_format && visit.version < jobs_format) visit.implied(v.delay);
    visit.since(jobs_format, v.reason, v.dead_letter, v.delay);
    if (visit.version == ledger_format) visit.implied(v.report);
    visit.since(successor_format, v.needs_lease, v.report);
    visit.since(format_21, v.cancelled);
}

void binary_fields(auto& visit, MaybeConst<Unreceive> auto& v) {
    visit(v.queue);
    visit.fixed(v.handles);
}

void binary_fields(auto& visit, MaybeConst<CancelMessage> auto& v) {
    visit(v.queue, v.id);
    visit.padded(v.delay);
    visit.since(format_20, v.may_be_running);
    visit.since(format_22, v.superseded);
}

void binary_fields(auto& visit, MaybeConst<EndTransactions> auto& v) {
    visit(v.queue);
    visit.fixed(v.committed);
    visit.fixed(v.rolled_back);
}

void binary_fields(auto& visit, MaybeConst<MoveMessages> auto& v) {
    visit(v.queue, v.to, v.from);
    visit.saturated(v.count);
    visit.since(ledger_format, v.concludes, v.targets);
    visit.since(successor_format, v.allows_oversize);
    visit.since(format_20, v.is_redrive);
}

void binary_fields(auto& visit, MaybeConst<DeleteSelected> auto& v) {
    visit(v.queue, v.messages);
    visit.since(ledger_format, v.consumes);
}

void binary_fields(auto& visit, MaybeConst<ReleaseSelected> auto& v) {
    visit(v.queue, v.messages);
    visit.since(ledger_format, v.delay, v.only_delayed);
    if (visit.version >= successor_format) visit.fixed(v.attempts);
}

void binary_fields(auto& visit, MaybeConst<RedriveSelected> auto& v) {
    visit(v.queue, v.messages);
    visit.since(ledger_format, v.targets);
}

void binary_fields(auto& visit, MaybeConst<EditMessage> auto& v) {
    visit(v.queue, v.message, v.bodies, v.replaced.index);
    visit.fixed(v.replaced.slot);
    block_field(visit, v.block);
}

void binary_fields(auto& visit, MaybeConst<DeleteResults> auto& v) {
    visit(v.queue, v.ticket, v.through, v.closes);
}

void binary_fields(auto& visit, MaybeConst<ChangeTicket> auto& v) {
    visit(v.queue, v.ticket, v.operation, v.after);
    visit.since(outcome_format, v.halt_after);
    visit.since(format_21, v.older_than);
}

void binary_fields(auto& visit, MaybeConst<DeliverOutbox> auto& v) {
    visit(v.queue, v.outbox, v.messages);
    block_field(visit, v.block);
    visit(v.ends, v.after, v.source, v.intake, v.bodies);
    visit.since(ledger_format, v.is_probe);
    for (auto& message : v.messages) visit.since(ledger_format, message.origin_errors);
    for (auto& message : v.messages)
        visit.since(format_20, message.origin_first_received, message.origin_earlier_receives);
}

void binary_fields(auto& visit, MaybeConst<CreateTopic> auto& v) {
    // True if the encoding has attributes added after format version 1. The decoder overwrites it.
    bool has_later = visit.version >= sqs_format || version_of(v.attributes) >= topic_format;
    visit(v.topic, v.filter, has_later);
    attribute_fields(visit, v.attributes, has_later);
}

void binary_fields(auto& visit, MaybeConst<Publish> auto& v) {
    visit(v.topic, v.dedup_id);
    property_fields(visit, v.properties, v.block);
    visit(v.bodies);
    visit.since(sqs_format, v.dedup_by, v.has_envelope);
    visit.since(format_22, v.follows, v.follows_group, v.link_id);
}

void binary_fields(auto& visit, MaybeConst<Subscribe> auto& v) {
    visit(v.topic, v.name, v.to, v.tags, v.bindings, v.lifetime, v.attributes, v.retry, v.content);
    visit.since(sqs_format, v.policy, v.policy_of_body);
    tagged_fields(visit, subscription_table, v.attributes, visit.version);
    visit.since(format_19, v.may_lack_queue);
}

void binary_fields(auto& visit, MaybeConst<SetSubscription> auto& v) {
    visit(v.topic, v.name, v.tags, v.bindings, v.to, v.attributes);
    visit.choice(v.retry);
    visit.choice(v.content);
    visit.padded(v.secret);
    if (visit.version >= sqs_format) {
        visit.padded(v.policy);
        visit.choice(v.policy_of_body);
    }
    tagged_fields(visit, subscription_table, v.attributes, visit.version);
    visit.since(ledger_format, v.keep_old_secret);
    visit.since(format_20, v.loss_check);
}

void binary_fields(auto& visit, MaybeConst<Unsubscribe> auto& v) { visit(v.topic, v.name); }

void binary_fields(auto& visit, MaybeConst<Settle> auto& v) {
    visit(v.queue);
    visit.fixed(v.delivered);
    visit.fixed(v.untried);
    visit(v.failed, v.retry_after, v.failure, v.anew);
    visit.since(jobs_format, v.reason);
}

void binary_fields(auto& visit, MaybeConst<AddSchedule> auto& v) {
    visit(v.name, v.queue, v.body, v.every, v.cron, v.time_zone);
}

void binary_fields(auto& visit, MaybeConst<RemoveSchedule> auto& v) { visit(v.name); }

void binary_fields(auto& visit, MaybeConst<RunSchedule> auto& v) {
    visit(v.id, v.due, v.next, v.bodies);
    if (visit.version >= content_format) visit.implied(v.failure);
}

void binary_fields(auto& visit, MaybeConst<SetTime> auto& v) { visit(v.now, v.wall, v.confirmed); }

void binary_fields(auto& visit, MaybeConst<MoveClock> auto& v) {
    visit(v.by);
    visit.choice(v.still);
    visit.since(ledger_format, v.keeps_leases);
    if (visit.version >= successor_format) visit.implied(v.hold);
}

void binary_fields(auto& visit, MaybeConst<FoundCluster> auto& v) { visit(v.secret); }
void binary_fields(auto& visit, MaybeConst<DropNode> auto& v) { visit(v.node); }
void binary_fields(auto& visit, MaybeConst<RaiseFormat> auto& v) { visit(v.to, v.heard); }
void binary_fields(auto& visit, MaybeConst<RepairQueryLimits> auto& v) { visit(v.limits); }

void binary_fields(auto& visit, MaybeConst<AddNode> auto& v) {
    visit(v.token, v.token_expires, v.peer_address, v.endpoint, v.zone, v.replaces, v.knows, v.key);
    visit.since(shard_format, v.copies);
}

void binary_fields(auto& visit, MaybeConst<SetNode> auto& v) {
    visit(v.node, v.peer_address, v.endpoint, v.zone);
    visit.since(timed_format, v.key);
    visit.since(tenant_format, v.name);
}

void binary_fields(auto& visit, MaybeConst<SkipNumbers> auto& v) {
    visit(v.now);
    visit.since(ledger_format, v.audited_as);
}

}  // namespace cmq::broker
