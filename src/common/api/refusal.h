// api/refusal.h: why the broker refuses a request.
#pragma once

#include <cstdint>
#include <string>
#include "api/node_id.h"
#include "base/ids.h"

namespace cmq::broker {

/// Why a command changed nothing. Each enumerator is one wire error; api/error_table.cpp has the
/// numbers and texts.
enum class Reason : std::uint8_t {
    queue_name_format,  // The queue name is malformed; Refusal::field is "queueName".
    queue_missing,
    queue_exists,
    too_many_queues,
    out_of_range,  // Refusal::field names the parameter.
    rewind_beyond_retention,
    body_empty,
    body_too_large,
    batch_size,       // A batch has no items or too many; Refusal::field names the parameter.
    batch_too_large,  // The bodies of a batch are too large in total.
    /// A delivery delay is too long or negative; Refusal::field names the parameter. If lowering a
    /// queue's retention would expire messages that are still delayed, the field has their count.
    delay_out_of_range,
    queue_full,     // The queue holds its maximum number of messages.
    too_many_held,  // too many messages are in flight or delayed
    no_message,
    handle_invalid,
    cannot_rewind,  // Rewind is off for the queue: its rewindSeconds is 0.
    rewind_time,    // The requested time is outside the range that the queue can rewind to.
    too_many_rewinds,
    message_missing,  // The message is gone, or was never in this queue.
    dedup_id_used,    // The deduplication id was recently used for different content.
    not_pushed,       // the subscription has no endpoint to which messages are pushed
    topic_name_format,
    topic_missing,
    topic_exists,
    too_many_topics,
    topic_in_use,  // The topic still has subscriptions.
    subscription_name_format,
    subscription_missing,
    subscription_exists,
    too_many_subscriptions,
    nobody_subscribes,
    nothing_matches,   // no subscription wants the message's tags or routing key
    too_many_streams,  // The queue is at its limit of remote clusters that push messages to it.
    dead_letters,      // The dead-letter settings break the rule that Refusal::field states.
    not_delayed,       // The message to cancel is no longer delayed, or never existed.
    too_many_groups,
    schedule_missing,
    schedule_exists,
    too_many_schedules,
    too_many_filters,  // Too many tags or binding keys; Refusal::field names the parameter.
    too_many_words,    // A routing key or binding key has too many dot-separated words.
    no_routing_key,    // The topic routes by routing key, and the message has none.
    no_binding,
    node_missing,  // The node is not in the node registry, or the registry does not exist yet.
    token_used,
    token_expired,
    too_many_nodes,  // too many nodes, or too many used join tokens that have not expired
    node_too_old,    // The node's release does not support the cluster's format version.
    format_too_old,  // The cluster's format version does not support the request.
    // The next reasons arise outside the state machine: a membership change was refused, or a
    // command was not applied, or its outcome is unknown.
    no_cluster,        // This broker runs without cluster support.
    change_under_way,  // Another membership change is in progress.
    last_voter,        // the change would remove the last voter
    one_zone,          // all remaining replicas would be in one zone
    not_caught_up,     // The node lags too far behind for the request, or is not a voter.
    no_successor,      // The node must give up leadership, but no other node can take over.
    throttled,         // too many bytes or requests at once
    disk_low,          // Free disk space is down to the reserve, so sends are refused.
    not_leader,        // This node is not the leader; Refusal::leader may name the leader.
    copies_missing,    // Writes must reach every replica, and one is unavailable.
    unknown_outcome,   // The command was proposed, and then the node lost its leadership.
    stopping,
    too_frequent,     // The rate limit on management requests is exceeded.
    key_refused,      // the key is unknown to the leader, disabled, or of another namespace
    no_transactions,  // transactions would break the order of a FIFO queue's groups
    watch_gap,        // A client tailing the queue has missed messages; Refusal::field says why.
    not_permitted,    // The key lacks a right, which Refusal::field may name.
    // The state machine produces the following reasons.
    namespace_missing,
    namespace_exists,
    namespace_in_use,  // Cannot delete the namespace; Refusal::field says what still uses it.
    too_many_namespaces,
    key_missing,
    key_exists,
    too_many_keys,  // The limit on access keys, given in Refusal::field, is reached.
    rotation,       // The cluster's secret rotation cannot continue; Refusal::field says why.
    // Reasons about shards. `moved` and `moving` never reach a client, and mean that nothing was
    // done.
    moved,      // The queue or topic belongs to another shard, which Refusal::shard names.
    moving,     // A shard split is moving the queue or topic, or its shard is not serving yet.
    no_spares,  // Too few spare nodes for a shard; Refusal::field may give the number needed.
    shard_missing,
    cannot_split,       // The shard cannot be split; Refusal::field says why.
    shard_unavailable,  // The shard that Refusal::field names is unavailable.
    last_operator,      // The change would leave no access key with the operator role.
    ticket_missing,
    too_many_tickets,
    cannot_remove,    // The shard cannot be removed; Refusal::field says why.
    removal_waits,    // The shard cannot be removed yet; Refusal::field says why.
    ticket_conflict,  // The job batch's state forbids the request; Refusal::field says why.
    cannot_edit,      // The message cannot be edited; Refusal::field says why.
    would_drop,       // See LossCheck. Refusal::field has the counts, as in "3 messages".
    other_server,     // A webhook's headers or password would go to another server.
};
/// The highest Reason. Nodes exchange the numbers, so add a new reason at the end and name it here.
inline constexpr auto last_reason = Reason::other_server;

struct Refusal {
    Reason reason = Reason::out_of_range;
    std::string field;  // the API parameter at fault, or a detail that depends on `reason`
    NodeId leader{};    // for Reason::not_leader: the current leader; 0 if unknown
    ShardId shard{};    // for Reason::moved: the shard that owns the queue or topic
};

}  // namespace cmq::broker
