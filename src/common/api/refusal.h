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
    queue_name_format,  // field: queueName
    queue_missing,
    queue_exists,
    too_many_queues,
    out_of_range,  // field names the parameter
    rewind_beyond_retention,
    body_empty,
    body_too_large,
    batch_size,          // field names the parameter: 1 .. 16
    batch_too_large,     // sum of bodies
    delay_out_of_range,  // field: the cause, or how many messages a new retention would cut off
    queue_full,          // heap limit
    too_many_held,       // in flight, or delayed
    no_message,
    handle_invalid,
    cannot_rewind,  // rewindSeconds is 0
    rewind_time,    // outside the rewindable range
    too_many_rewinds,
    message_missing,  // gone, or never in this queue
    dedup_id_used,    // a short while ago, for another content
    not_pushed,       // the subscription has no endpoint to which messages are pushed
    topic_name_format,
    topic_missing,
    topic_exists,
    too_many_topics,
    topic_in_use,  // it has subscriptions
    subscription_name_format,
    subscription_missing,
    subscription_exists,
    too_many_subscriptions,
    nobody_subscribes,
    nothing_matches,   // no subscription wants the message's tags or routing key
    too_many_streams,  // other clusters that push to one queue
    dead_letters,      // field says which rule is broken
    not_delayed,       // the message cannot be cancelled: it was delivered, or never was there
    too_many_groups,
    schedule_missing,
    schedule_exists,
    too_many_schedules,
    too_many_filters,  // field: msgTag, filterTag, bindingKey
    too_many_words,    // of a routing key or binding
    no_routing_key,    // the topic routes by it
    no_binding,
    node_missing,  // no such node in the directory, or the directory is not founded yet
    token_used,
    token_expired,
    too_many_nodes,  // or too many used tokens that have not expired
    node_too_old,    // its program does not know the version in force
    format_too_old,  // the version in force does not have what is asked for
    // Not from the state machine: why the cluster was not changed, or why a command did not reach
    // the state machine, or may have reached it.
    no_cluster,        // this broker knows nothing of clusters
    change_under_way,  // one change of members at a time
    last_voter,        // nobody would be left to lead
    one_zone,          // all copies that are left would lie in one zone
    not_caught_up,     // too far behind for what is asked, or no voter
    no_successor,      // the node leads, and no other can take over
    throttled,         // too many bytes or requests at once
    disk_low,          // the disk's reserve is reached: sends are refused, the rest goes on
    not_leader,        // this node does not lead; another one may, see Refusal::leader
    copies_missing,    // every copy must confirm, and one is missing
    unknown_outcome,   // proposed, and then leadership was lost
    stopping,
    too_frequent,     // too many control actions in a short time
    key_refused,      // the key is unknown to the leader, disabled, or of another namespace
    no_transactions,  // the queue keeps order within groups, which they would break
    watch_gap,        // messages left the queue before a watcher read them; field: the cause
    not_permitted,    // the key lacks a right; field: which, or empty
    // From the state machine again.
    namespace_missing,
    namespace_exists,
    namespace_in_use,  // field: by what
    too_many_namespaces,
    key_missing,
    key_exists,
    too_many_keys,  // field: the limit
    rotation,       // of the cluster secrets cannot go on; field: why
    // About shards. The first two never reach a client, and nothing was done.
    moved,      // the name belongs to Refusal::shard
    moving,     // the name is frozen for a split, or its shard is not serving yet
    no_spares,  // field: how many are needed, or empty
    shard_missing,
    cannot_split,       // field: why
    shard_unavailable,  // field: which
    last_operator,      // no operator's key would be left
    ticket_missing,
    too_many_tickets,
    cannot_remove,    // a shard; field: why
    removal_waits,    // the same, but it will pass
    ticket_conflict,  // field: why
    cannot_edit,      // a message; field: why
};
/// Nodes send each other the numbers, so a new reason goes to the end, and here.
inline constexpr auto last_reason = Reason::cannot_edit;

struct Refusal {
    Reason reason = Reason::out_of_range;
    std::string field;  // the parameter at fault, as on the wire; with disk_low the cause
    NodeId leader{};    // with not_leader: the present leader, if it is known; else 0
    ShardId shard{};    // with moved
};

}  // namespace cmq::broker
