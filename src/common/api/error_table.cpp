// Every error of the CMQ API. `make manual` copies the rows to man/errors.md and to the console.
#include <algorithm>
#include <array>
#include <span>

#include "api/errors.h"

namespace cmq::api {
namespace {

using enum broker::Reason;
// The first row with a code or number stands for it, so new rows go after those that share one.
constexpr auto error_rows = std::to_array<ErrorRow>({
    {queue_name_format, 4000, 10020, Code::invalid, "queue name format error",
     "not a queue name: up to 80 letters, digits, '-' or '_'; may end in .fifo", "",
     "A queue name has up to 80 letters, digits, hyphens and underscores, and may end in .fifo"},
    {queue_missing, 4440, 10100, Code::not_found, "queue is not existed, or deleted",
     "queue does not exist"},
    {queue_exists, 4460, 10210, Code::exists, "queue is already existed",
     "a queue of that name exists already"},
    {too_many_queues, 4450, 10220, Code::throttled, "number of queues has reached the limit",
     "the limit on queues is reached", "delete one that is not needed; see: cmq queue list"},
    {rewind_beyond_retention, 4000, 10700, Code::invalid,
     "rewindSeconds cannot be greater than msgRetentionSeconds"},
    {body_empty, 4000, 10120, Code::invalid, "message body can't be empty",
     "a message body cannot be empty"},
    {body_too_large, 4400, 10230, Code::invalid, "exceed maximum message size",
     "the body is larger than the KIND allows",
     "to allow up to 1 MiB: cmq KIND set NAME --max-message-size 1MiB",
     "The body is larger than the maximum message size"},
    {batch_too_large, 4470, 10300, Code::invalid, "total message size exceed 1MB",
     "the messages of a batch add up to more than 1 MiB", "send smaller batches"},
    {delay_out_of_range, 4000, 10692, Code::invalid, "delay seconds is out of range", "", "",
     "The delay must be shorter than the queue's retention, and at most 365 days"},
    {queue_full, 4410, 10240, Code::throttled, "reach maximum retention number of message",
     "the queue is full"},
    {too_many_held, 6070, 10690, Code::throttled,
     "too many unacked(inactive) messages or delayed messages",
     "too many messages are in flight or delayed",
     "delete received messages, or cancel delayed ones"},
    {too_many_streams, 4450, 11045, Code::throttled, "too many other clusters push to this queue"},
    {dead_letters, 4000, 10110, Code::invalid, "request parameters error"},
    {not_delayed, 4000, 11070, Code::exists,
     "no such message waits in this queue: it was received, cancelled or moved, is not committed "
     "yet, or was never there"},
    {too_many_groups, 4450, 11046, Code::throttled, "too many groups have messages in this queue",
     "too many groups have messages in this queue", "let consumers catch up, or use fewer groups"},
    {schedule_missing, 4440, 11080, Code::not_found, "schedule is not known",
     "schedule does not exist"},
    {schedule_exists, 4460, 11081, Code::exists, "schedule exists already",
     "a schedule of that name exists already"},
    {too_many_schedules, 4450, 11082, Code::throttled, "number of schedules has reached the limit"},
    {no_message, 7000, 10200, Code::empty, "no message"},
    {handle_invalid, 4430, 10260, Code::not_found, "receipt handle is invalid",
     "the receipt handle is invalid, expired or already used"},
    {cannot_rewind, 6050, 10670, Code::invalid, "your queue cannot be rewinded",
     "rewind is off for this queue", "enable it: cmq queue set NAME --rewind 1h"},
    {rewind_time, 4000, 10680, Code::invalid,
     "invalid rewind time, you can get the vaild range of that via GetQueueAttributes",
     "the queue cannot be rewound to that time", "",
     "That time is in the future, or further back than the queue can be rewound"},
    {too_many_rewinds, 6050, 10671, Code::invalid,
     "too many rewinds to rising times are remembered, rewind to an earlier time or wait",
     "the queue was rewound too often, each time to a later time than before",
     "rewind to an earlier time, or wait"},
    {message_missing, 4000, 10681, Code::not_found,
     "message is not kept any more, or was never in this queue",
     "no such message is waiting: it was handled already, has expired, or never existed", "",
     "The queue does not have a message with this id"},
    {dedup_id_used, 4460, 11050, Code::exists,
     "dedupId was used in the last 5 minutes for a message with another body or delay; give each "
     "message an id of its own",
     "the deduplication id was used in the last 5 minutes for a message with another body, or with "
     "other attributes or options (delay, group, priority, ticket, tags, routing key)",
     "give each message an id of its own"},
    {not_pushed, 4000, 11060, Code::invalid,
     "messages of this subscription are not pushed: they go to a queue, or wait to be received",
     "the subscription does not push its messages: they go to a queue, or wait to be received"},
    {topic_name_format, 4000, 10590, Code::invalid, "topic name format error",
     "not a topic name: up to 256 letters, digits, '-' or '_'; may end in .fifo"},
    {topic_missing, 4440, 10600, Code::not_found, "topic is not existed, or deleted",
     "topic does not exist"},
    {topic_exists, 4460, 10550, Code::exists, "topic is already existed",
     "a topic of that name exists already"},
    {too_many_topics, 4450, 10610, Code::throttled, "number of topics has reached the limit",
     "the limit on topics is reached", "delete one that is not needed; see: cmq topic list"},
    {topic_in_use, 4000, 10540, Code::exists,
     "there exists subscriptions under this topic, please unsubscribe all of them before "
     "DeleteTopic",
     "the topic has subscriptions; delete them first"},
    {subscription_name_format, 4000, 10620, Code::invalid, "subscription name format error",
     "not a subscription name: a letter, then up to 63 letters, digits, '-' or '_'; 'fifo' is "
     "reserved"},
    {subscription_missing, 4000, 10560, Code::not_found, "subscription is not existed",
     "subscription does not exist"},
    {subscription_exists, 4490, 10470, Code::exists, "subscribtion is already existed",
     "a subscription of that name exists already"},
    {too_many_subscriptions, 4500, 10480, Code::throttled,
     "number of subscription has reached the limit",
     "the topic has reached its limit on subscriptions",
     "delete one that is not needed; see: cmq subscription list TOPIC"},
    {nobody_subscribes, 6030, 10650, Code::not_found,
     "topic has no subscription, please create a subscription before publishing message",
     "nobody subscribes to the topic, so nothing was stored",
     "subscribe first: cmq subscribe TOPIC SUBSCRIPTION"},
    {nothing_matches, 6030, 10730, Code::not_found,
     "no bindingKey or filterTag matches the routingKey or msgTag",
     "the message matches no subscription's tags, binding keys or filter policy, so nothing was "
     "stored"},
    {too_many_words, 4000, 10691, Code::invalid, "too many delimeters",
     "a routing or binding key may have up to 15 dots"},
    {no_routing_key, 4000, 10700, Code::invalid, "parameters lack of routingKey"},
    {no_binding, 4000, 10710, Code::invalid, "parameters lack of bindingKey",
     "the topic filters by routing key, so a subscription needs a binding key; # matches every "
     "key"},
    {throttled, 4420, 10250, Code::throttled, "qps throttling",
     "too many requests, or too much data at once", "try again later"},
    {disk_low, 6000, 10091, Code::disk_full, "disk space is low, sends are refused"},
    {not_leader, 6000, 10092, Code::unavailable, "no leader, try again",
     "the broker has no leader or is stopping", "try again, or see what to do: cmq doctor"},
    {too_frequent, 4480, 10460, Code::throttled,
     "exceed interface frequency limit, please slow down", "too many control requests per second",
     "slow down"},
    {key_refused, 4100, 10270, Code::unauthenticated, "secret id is not existed",
     "the secret id is not known to the broker"},
    {no_transactions, 4490, 10790, Code::exists, "transaction message is not supported"},
    {unknown_outcome, 6000, 10093, Code::unknown_outcome,
     "outcome unknown, the message may have been stored",
     "the outcome is unknown, it may have been done"},
    {copies_missing, 6000, 10094, Code::unavailable,
     "a copy is missing and all are asked for, refused",
     "a node is missing and `copies: all` is set", "see: cmq cluster status"},
    {watch_gap, 6000, 11100, Code::unavailable, "messages may have been missed"},
    {no_cluster, 4000, 11000, Code::invalid, "this broker does not take requests about a cluster"},
    {node_missing, 4440, 11010, Code::not_found, "node is not known to this cluster",
     "the cluster has no such node", "see: cmq cluster status"},
    {token_used, 4460, 11020, Code::exists,
     "join token was used already; a new one: cmq cluster token", "the join token was already used",
     "create a new one: cmq cluster token"},
    {token_expired, 4100, 11021, Code::unauthenticated,
     "join token has expired; a new one: cmq cluster token", "the join token has expired",
     "create a new one: cmq cluster token"},
    {too_many_nodes, 4450, 11030, Code::throttled, "number of nodes has reached the limit",
     "the limit on nodes is reached", "see: cmq cluster status"},
    {node_too_old, 4460, 11031, Code::exists,
     "the cluster uses a newer format than the cmq of that node knows",
     "that node's release is too old for the cluster's data format", "upgrade the node"},
    {format_too_old, 4460, 11032, Code::exists, "available once all nodes run the new release"},
    {change_under_way, 4460, 11040, Code::exists,
     "another change of the nodes is under way, try again",
     "another change of the nodes is under way", "try again"},
    {last_voter, 4460, 11041, Code::exists, "the last voter cannot be taken out",
     "the last node cannot be removed", "add another node first: cmq cluster token"},
    {one_zone, 4460, 11042, Code::exists, "all copies that are left would lie in one zone",
     "all remaining replicas would be in one zone"},
    {not_caught_up, 4460, 11043, Code::exists,
     "the node is not in sync, was drained, or its disk is almost full",
     "the node is not in sync, is not a voter, was drained, or has an almost full disk",
     "see: cmq cluster status"},
    {no_successor, 4460, 11044, Code::exists,
     "the node leads, and no other may take over: they were drained or are not in sync; restart "
     "one first",
     "the node is the leader, and the other nodes cannot take over: they were drained or are not "
     "in sync",
     "restart one first"},
    {not_permitted, 4000, 10461, Code::forbidden, "no cam authentication",
     "this key may not do that"},
    {namespace_missing, 4440, 11110, Code::not_found, "namespace does not exist"},
    {namespace_exists, 4460, 11111, Code::exists, "a namespace with this name exists already"},
    {namespace_in_use, 4460, 11112, Code::exists, "namespace cannot be deleted"},
    {too_many_namespaces, 4450, 11113, Code::throttled,
     "number of namespaces has reached the limit"},
    {key_missing, 4440, 11120, Code::not_found, "key does not exist"},
    {key_exists, 4460, 11121, Code::exists, "a key with this id or name exists already"},
    {too_many_keys, 4450, 11122, Code::throttled, "number of keys has reached the limit"},
    {last_operator, 4460, 11123, Code::exists,
     "no operator key would be left; confirm with force=true", "no operator key would be left",
     "create another one first: cmq key create --role operator"},
    {rotation, 4460, 11140, Code::exists, "the cluster secrets cannot be rotated now"},
    {no_spares, 4460, 11150, Code::exists, "there are not enough spare nodes"},
    {shard_missing, 4440, 11151, Code::not_found, "shard does not exist",
     "the cluster has no such shard", "see: cmq cluster status"},
    {cannot_split, 4460, 11152, Code::exists, "the shard cannot be split now"},
    {shard_unavailable, 6000, 11153, Code::unavailable, "a shard is unavailable, try again"},
    {cannot_remove, 4460, 11154, Code::exists, "the shard cannot be removed"},
    {removal_waits, 4460, 11155, Code::throttled, "the shard cannot be removed yet"},
    {ticket_missing, 4440, 11160, Code::not_found,
     "ticket does not exist: its results were collected, or have expired or been deleted"},
    {too_many_tickets, 4450, 11161, Code::throttled, "too many tickets have uncollected results",
     "too many tickets have uncollected results",
     "collect them, or delete the old ones: cmq results QUEUE --delete --older-than 7d"},
    {ticket_conflict, 4460, 11162, Code::exists, "the input does not match the ticket"},
    {cannot_edit, 4460, 11170, Code::exists, "the message cannot be edited"},
    {would_drop, 4460, 11180, Code::exists, "the change would drop stored messages or results"},
    {other_server, 4460, 11181, Code::exists,
     "the subscription's headers or password would go to another server",
     "its headers or password would go to another server",
     "give them again, or clear each with '': "
     "cmq subscription set TOPIC SUBSCRIPTION --to URL --header-file FILE --basic-auth-file FILE"},
    {Row::parameter_format, 4000, 10310, Code::invalid, "error: parameter %s key format error"},
    {Row::not_repeatable, 4000, 10330, Code::invalid, "parameter %s is NOT a repeatable parameter"},
    {Row::out_of_range, 4000, 10350, Code::invalid, "parameter %s value or length is out of range"},
    {Row::wrong_type, 4000, 10360, Code::invalid, "parameter %s error type"},
    {Row::batch_size, 4000, 10370, Code::invalid, "%s parameter batch size is out of range"},
    {Row::not_consequent, 4000, 10380, Code::invalid, "%s parameter is not consequent"},
    {Row::missing, 4000, 10390, Code::invalid, "lacked of required parameter %s"},
    {Row::method, 4000, 10410, Code::invalid, "unexpected http %s only GET or POST is supported"},
    {Row::cannot_parse, 4000, 10420, Code::invalid,
     "cannot parse %s, or request size is more than 1MB"},
    {Row::unknown_action, 4000, 10430, Code::invalid, "action name %s is not existed"},
    {Row::empty_action, 4000, 10280, Code::invalid, "action is not existed"},
    {Row::no_tcp, 6000, 10050, Code::internal,
     "server internal error: this broker has no TCP listener"},
    {Row::endpoint_format, 4000, 10500, Code::invalid, "endpoint format error"},
    {Row::endpoint_blanks, 4510, 10570, Code::invalid, "url connot contain any blank characters",
     "a URL must not contain white space"},
    {Row::unknown_protocol, 4000, 10510, Code::invalid, "undefined protocol"},
    {Row::unknown_retry, 4000, 10520, Code::invalid, "undefined notify retry stragety"},
    {Row::unknown_content, 4000, 10530, Code::invalid, "undefined notify content format"},
    {Row::illegal_endpoint, 4000, 10630, Code::forbidden, "illegal endpoint",
     "this broker does not push to private or local addresses",
     "to allow them, set push.private_networks in its cmq.yaml and restart it",
     "This broker does not push to private addresses; see push.private_networks in cmq.yaml"},
    {Row::development, 4000, 11090, Code::invalid,
     "only a broker in development does this: cmq serve --dev"},
    {Row::invalid, 4000, 10000, Code::invalid, "invalid request parameters"},
    {Row::internal, 6000, 10050, Code::internal, "server internal error"},
    {Row::bad_signature, 4100, 10030, Code::unauthenticated, "authentication failed",
     "the signature or its time was not accepted", "check the secret key and the clock",
     "The secret key is wrong"},
    {Row::malformed_id, 4000, 10450, Code::unauthenticated, "secret id dosen't begin with AKID",
     "the secret id is not known to the broker"},
    {Row::key_disabled, 4100, 10080, Code::unauthenticated, "secret id status error",
     "the key is disabled or has expired", "ask an admin to renew or replace it"},
    {Row::too_many_tags, 4000, 10720, Code::invalid, "too many msgTag",
     "a message may have up to five tags"},
    {Row::too_many_bindings, 4000, 10680, Code::invalid, "too many bindingKey"},
    {Row::too_many_filter_tags, 4000, 10490, Code::invalid, "number of filterTag exceed limit",
     "a subscription may have up to five tags"},
    {Row::no_majority, 4460, 11047, Code::exists,
     "without that node there would be no majority, because these are down or not in sync: %s; "
     "start them and wait until they are in sync, or remove them first"},
    {Row::some_not_confirmed, 6040, 10760, Code::exists,
     "transaction confirmation partially failed"},
    {Row::none_confirmed, 6040, 10750, Code::exists, "transaction confirmation failed"},
    {Row::some_not_deleted, 6010, 10150, Code::partial, "delete message partially failed"},
    {Row::none_deleted, 6020, 10290, Code::not_found, "batch delete message failed"},
});

constexpr auto find_error(ErrorId id) {
    if (id == stopping || id == moved || id == moving) id = not_leader;
    return std::ranges::find(error_rows, id, &ErrorRow::id);
}

constexpr bool has_all_reasons() {
    for (int number = 0; number <= static_cast<int>(broker::last_reason); ++number) {
        const auto reason = static_cast<broker::Reason>(number);
        const bool by_field =
            reason == out_of_range || reason == batch_size || reason == too_many_filters;
        if (!by_field && find_error(reason) == error_rows.end()) return false;
    }
    return true;
}
static_assert(has_all_reasons());

}  // namespace

std::span<const ErrorRow> error_table() { return error_rows; }

const ErrorRow& error_row(ErrorId id) {
    const auto* row = find_error(id);
    CMQ_CHECK(row != error_rows.end());
    return *row;
}

bool is(const Error& error, ErrorId id) { return error.number == error_row(id).number; }

}  // namespace cmq::api
