// protocol/action_table.h: one row for each action: its name, decoder and encoder.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/http_actions.h"
#include "wire/json.h"

namespace cmq::protocol {

struct ActionRow {
    std::string_view name;
    Decoded<Call> (*decode)(const Fields& fields, broker::Namespace space);
    /// Writes the fields of a successful answer after those of the envelope.
    void (*encode)(JsonWriter& json, const broker::Answer& answer, const EncodeOptions& options);
};

/// Parses a receipt handle. Returns 0, which is never a handle, unless `text` is a positive decimal
/// number without leading zeros.
std::uint64_t handle_of(std::string_view text);

std::string_view name_of(broker::Phase phase);      // `phase` of PeekMessage
std::string_view name_of(broker::Retry retry);      // `notifyStrategy` of a subscription
std::string_view name_of(broker::Content content);  // `notifyContentFormat`
std::string_view name_of(broker::Protocol protocol);
std::string_view name_of(broker::NodeRole role);
std::string_view name_of(broker::NodeState state);
std::string_view name_of(broker::Happening what);  // `event` of QueryMessageTrace

/// Returns an id as clients see it, "queue-s2h2vh03"; `kind` is its prefix, "queue-".
std::string id_text(const char* kind, broker::QueueId id);

/// Names the shards whose part of an answer is missing; writes nothing if there are none.
void write_unlisted_shards(JsonWriter& json, const std::vector<ShardId>& shards);

/// The parameters in `text`, with long values cut if `parse` may do so.
Decoded<auth::Parameters> signed_form(const HttpRequest& request, std::string_view text);
/// What the request says about its signature; nothing is verified yet.
Decoded<auth::Claim> claim_of(const HttpRequest& request, const auth::Parameters& parameters);

/// Ignores case. Returns null if there is no such action.
const ActionRow* find_action(std::string_view name);

namespace decoders {
using Decoder = Decoded<Call>(const Fields&, broker::Namespace);
Decoder create_queue, set_queue_attributes, get_queue_attributes, list_queue, delete_queue,
    clear_queue, rewind_queue, send_message, batch_send_message, receive_message,
    batch_receive_message, delete_message, batch_delete_message, change_message_visibility,
    create_topic, set_topic_attributes, get_topic_attributes, list_topic, delete_topic,
    publish_message, batch_publish_message, subscribe, set_subscription_attributes,
    clear_subscription_filter_tags, get_subscription_attributes, list_subscription_by_topic,
    unsubscribe, test_subscription, peek_message, peek_rewind, query_queue_route, query_topic_route,
    describe_cluster, create_join_token, remove_node, transfer_lead, drain_node, unbind_dead_letter,
    cancel_message, move_messages, confirm_transaction, list_transactions, query_message_trace,
    create_schedule, delete_schedule, list_schedule, move_clock, inject_fault, watch_messages,
    find_messages, delete_by_id, release_by_id, redrive_by_id, unwatch_messages;
Decoder create_namespace, set_namespace, delete_namespace, get_namespace, list_namespaces,
    create_key, import_key, set_key, rotate_key, delete_key, get_key, list_keys, list_audit,
    set_audit_retention;
Decoder start_rotation, finish_rotation, set_scale, plan_shard, match_subscriptions, list_outboxes,
    diagnose, describe_activity;
Decoder describe_node, get_traffic;
Decoder cancel_split, remove_shard;
Decoder list_consumers, get_results, delete_results;
}  // namespace decoders

namespace encoders {
using Encoder = void(JsonWriter&, const broker::Answer&, const EncodeOptions&);
Encoder node_facts, traffic;
Encoder nothing, queue_id, attributes, settings, queue_list, message_id, message_ids, message,
    topic_id, topic_attributes, topic_list, subscription_id, subscription_attributes,
    subscription_list, tested, messages, next_visible_time, peeked, rewind_peeked, route, cluster,
    join_token, rotated, moved, deleted_count, released_count, track, schedules, watched;
Encoder consumer_list;
Encoder findings;
Encoder namespace_list, key_list, key_changed, audit_page, shard_plan, outbox_list, activity,
    results, shard_contents;
}  // namespace encoders

namespace actions {
namespace in = decoders;
namespace out = encoders;

inline constexpr auto table = std::to_array<ActionRow>({
    {"CreateQueue", in::create_queue, out::queue_id},
    {"SetQueueAttributes", in::set_queue_attributes, out::settings},
    {"GetQueueAttributes", in::get_queue_attributes, out::attributes},
    {"ListQueue", in::list_queue, out::queue_list},
    {"DeleteQueue", in::delete_queue, out::nothing},
    {"ClearQueue", in::clear_queue, out::nothing},
    {"RewindQueue", in::rewind_queue, out::nothing},
    {"SendMessage", in::send_message, out::message_id},
    {"BatchSendMessage", in::batch_send_message, out::message_ids},
    {"ReceiveMessage", in::receive_message, out::message},
    {"BatchReceiveMessage", in::batch_receive_message, out::messages},
    {"DeleteMessage", in::delete_message, out::nothing},
    {"BatchDeleteMessage", in::batch_delete_message, out::nothing},
    {"QueryQueueRoute", in::query_queue_route, out::route},
    {"QueryTopicRoute", in::query_topic_route, out::route},
    {"UnbindDeadLetter", in::unbind_dead_letter, out::nothing},
    {"CreateTopic", in::create_topic, out::topic_id},
    {"SetTopicAttributes", in::set_topic_attributes, out::nothing},
    {"GetTopicAttributes", in::get_topic_attributes, out::topic_attributes},
    {"ListTopic", in::list_topic, out::topic_list},
    {"DeleteTopic", in::delete_topic, out::nothing},
    {"PublishMessage", in::publish_message, out::message_id},
    {"BatchPublishMessage", in::batch_publish_message, out::message_ids},
    {"Subscribe", in::subscribe, out::subscription_id},
    {"SetSubscriptionAttributes", in::set_subscription_attributes, out::nothing},
    {"ClearSubscriptionFilterTags", in::clear_subscription_filter_tags, out::nothing},
    {"GetSubscriptionAttributes", in::get_subscription_attributes, out::subscription_attributes},
    {"ListSubscriptionByTopic", in::list_subscription_by_topic, out::subscription_list},
    {"Unsubscribe", in::unsubscribe, out::nothing},
    // Not part of CMQ: for the command line.
    {"TestSubscription", in::test_subscription, out::tested},
    {"MatchSubscriptions", in::match_subscriptions, out::subscription_list},
    {"ChangeMessageVisibility", in::change_message_visibility, out::next_visible_time},
    {"CancelMessage", in::cancel_message, out::next_visible_time},
    {"MoveMessages", in::move_messages, out::moved},
    {"FindMessages", in::find_messages, out::peeked},
    {"DeleteMessagesById", in::delete_by_id, out::deleted_count},
    {"ReleaseMessagesById", in::release_by_id, out::released_count},
    {"RedriveMessagesById", in::redrive_by_id, out::moved},
    {"ConfirmTransaction", in::confirm_transaction, out::nothing},
    {"ListTransactions", in::list_transactions, out::peeked},
    {"GetResults", in::get_results, out::results},
    {"DeleteResults", in::delete_results, out::nothing},
    {"CreateSchedule", in::create_schedule, out::nothing},
    {"DeleteSchedule", in::delete_schedule, out::nothing},
    {"ListSchedule", in::list_schedule, out::schedules},
    {"QueryMessageTrace", in::query_message_trace, out::track},
    {"ListConsumers", in::list_consumers, out::consumer_list},
    {"PeekMessage", in::peek_message, out::peeked},
    {"WatchMessages", in::watch_messages, out::watched},
    {"UnwatchMessages", in::unwatch_messages, out::nothing},
    {"PeekRewind", in::peek_rewind, out::rewind_peeked},
    {"DescribeCluster", in::describe_cluster, out::cluster},
    {"DescribeNode", in::describe_node, out::node_facts},
    {"GetTraffic", in::get_traffic, out::traffic},
    {"StartSecretsRotation", in::start_rotation, out::rotated},
    {"FinishSecretsRotation", in::finish_rotation, out::rotated},
    {"CreateJoinToken", in::create_join_token, out::join_token},
    {"RemoveNode", in::remove_node, out::nothing},
    {"TransferLead", in::transfer_lead, out::nothing},
    {"DrainNode", in::drain_node, out::nothing},
    {"SetScale", in::set_scale, out::nothing},
    {"CancelSplit", in::cancel_split, out::shard_plan},
    {"PlanShard", in::plan_shard, out::shard_plan},
    {"RemoveShard", in::remove_shard, out::shard_contents},
    {"Diagnose", in::diagnose, out::findings},
    {"DescribeActivity", in::describe_activity, out::activity},
    {"ListOutboxes", in::list_outboxes, out::outbox_list},
    {"CreateNamespace", in::create_namespace, out::namespace_list},
    {"SetNamespace", in::set_namespace, out::namespace_list},
    {"DeleteNamespace", in::delete_namespace, out::nothing},
    {"GetNamespace", in::get_namespace, out::namespace_list},
    {"ListNamespaces", in::list_namespaces, out::namespace_list},
    {"CreateKey", in::create_key, out::key_changed},
    {"ImportKey", in::import_key, out::key_changed},
    {"SetKey", in::set_key, out::key_changed},
    {"RotateKey", in::rotate_key, out::key_changed},
    {"DeleteKey", in::delete_key, out::key_changed},
    {"GetKey", in::get_key, out::key_list},
    {"ListKeys", in::list_keys, out::key_list},
    {"ListAudit", in::list_audit, out::audit_page},
    {"SetAuditRetention", in::set_audit_retention, out::audit_page},
    {"MoveClock", in::move_clock, out::nothing},
    {"InjectFault", in::inject_fault, out::nothing},
});
}  // namespace actions

/// The error of a batch of `asked` items, some or all of which failed: each case has its own code.
WireError batch_delete_error(const broker::Deleted& deleted, std::size_t asked);
WireError transaction_error(const broker::Deleted& ended, std::size_t asked);

}  // namespace cmq::protocol
