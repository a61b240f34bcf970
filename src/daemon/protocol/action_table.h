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

std::string_view name_of(broker::Phase phase);  // `phase` of PeekMessage
std::string_view name_of(broker::Protocol protocol);
std::string_view name_of(broker::NodeRole role);
std::string_view name_of(broker::NodeState state);
std::string_view name_of(broker::DigestMatch match);
std::string_view name_of(broker::RotationPhase phase);
std::string_view name_of(broker::ActivityKind kind);  // empty for one of a newer release
std::string_view name_of(broker::Happening what);     // `event` of QueryMessageTrace

/// Returns an id as clients see it, "queue-s2h2vh03"; `kind` is its prefix, "queue-".
std::string id_text(const char* kind, broker::QueueId id);

/// The parameters in `text`, with long values cut if `parse` may do so.
Decoded<auth::Parameters> signed_form(const HttpRequest& request, std::string_view text);
/// What the request says about its signature; nothing is verified yet.
Decoded<auth::Claim> claim_of(const HttpRequest& request, const auth::Parameters& parameters,
                              const Fields& fields);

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
    find_messages, delete_by_id, release_by_id, redrive_by_id, edit_message, unwatch_messages;
Decoder create_namespace, set_namespace, delete_namespace, get_namespace, list_namespaces,
    create_key, import_key, set_key, rotate_key, delete_key, get_key, list_keys, list_audit,
    set_audit_retention;
Decoder start_rotation, finish_rotation, set_scale, plan_shard, match_subscriptions, list_outboxes,
    diagnose, describe_activity, describe_flow;
Decoder describe_node, get_traffic;
Decoder cancel_split, remove_shard;
Decoder restore_messages, peek_restore, check_cancelled, peek_longest_running;
Decoder list_consumers, get_results, delete_results, read_ticket, list_job_digests, list_tickets,
    change_ticket;
}  // namespace decoders

namespace encoders {
using Encoder = void(JsonWriter&, const broker::Answer&, const EncodeOptions&);
/// Writes any reply that has a list of fields (api/answer_fields.h).
Encoder listed;
/// The same, for the actions that read the parameter `namespace` themselves.
Encoder tenants;
Encoder nothing, queue_id, message_id, message_ids, message, topic_id, topic_list, subscription_id,
    messages, next_visible_time, peeked, route, deleted_count, released_count, watched, node_facts,
    activity, results, running_job;
}  // namespace encoders

namespace actions {
namespace in = decoders;
namespace out = encoders;

inline constexpr auto table = std::to_array<ActionRow>({
    {"CreateQueue", in::create_queue, out::queue_id},
    {"SetQueueAttributes", in::set_queue_attributes, out::listed},
    {"GetQueueAttributes", in::get_queue_attributes, out::listed},
    {"ListQueue", in::list_queue, out::listed},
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
    {"GetTopicAttributes", in::get_topic_attributes, out::listed},
    {"ListTopic", in::list_topic, out::topic_list},
    {"DeleteTopic", in::delete_topic, out::nothing},
    {"PublishMessage", in::publish_message, out::message_id},
    {"BatchPublishMessage", in::batch_publish_message, out::message_ids},
    {"Subscribe", in::subscribe, out::subscription_id},
    {"SetSubscriptionAttributes", in::set_subscription_attributes, out::nothing},
    {"ClearSubscriptionFilterTags", in::clear_subscription_filter_tags, out::nothing},
    {"GetSubscriptionAttributes", in::get_subscription_attributes, out::listed},
    {"ListSubscriptionByTopic", in::list_subscription_by_topic, out::listed},
    {"Unsubscribe", in::unsubscribe, out::nothing},
    // Not part of CMQ: for the command line.
    {"TestSubscription", in::test_subscription, out::listed},
    {"SnsPublishMessage", in::publish_message, out::message_id},  // The server adds the envelope.
    {"MatchSubscriptions", in::match_subscriptions, out::listed},
    {"ChangeMessageVisibility", in::change_message_visibility, out::next_visible_time},
    {"CancelMessage", in::cancel_message, out::next_visible_time},
    {"CheckCancelled", in::check_cancelled, out::listed},
    {"PeekLongestRunning", in::peek_longest_running, out::running_job},
    {"MoveMessages", in::move_messages, out::listed},
    {"FindMessages", in::find_messages, out::peeked},
    {"DeleteMessagesById", in::delete_by_id, out::deleted_count},
    {"ReleaseMessagesById", in::release_by_id, out::released_count},
    {"RedriveMessagesById", in::redrive_by_id, out::listed},
    {"EditMessage", in::edit_message, out::nothing},
    {"ConfirmTransaction", in::confirm_transaction, out::nothing},
    {"ListTransactions", in::list_transactions, out::peeked},
    {"GetResults", in::get_results, out::results},
    {"DeleteResults", in::delete_results, out::nothing},
    {"ReadTicket", in::read_ticket, out::results},
    {"ListJobDigests", in::list_job_digests, out::listed},
    {"ListTickets", in::list_tickets, out::listed},
    {"ChangeTicket", in::change_ticket, out::listed},
    {"CreateSchedule", in::create_schedule, out::nothing},
    {"DeleteSchedule", in::delete_schedule, out::nothing},
    {"ListSchedule", in::list_schedule, out::listed},
    {"QueryMessageTrace", in::query_message_trace, out::listed},
    {"ListConsumers", in::list_consumers, out::listed},
    {"PeekMessage", in::peek_message, out::peeked},
    {"WatchMessages", in::watch_messages, out::watched},
    {"UnwatchMessages", in::unwatch_messages, out::nothing},
    {"PeekRewind", in::peek_rewind, out::listed},
    {"RestoreMessages", in::restore_messages, out::nothing},
    {"PeekRestore", in::peek_restore, out::listed},
    {"DescribeCluster", in::describe_cluster, out::listed},
    {"DescribeNode", in::describe_node, out::node_facts},
    {"GetTraffic", in::get_traffic, out::listed},
    {"StartSecretsRotation", in::start_rotation, out::listed},
    {"FinishSecretsRotation", in::finish_rotation, out::listed},
    {"CreateJoinToken", in::create_join_token, out::listed},
    {"RemoveNode", in::remove_node, out::nothing},
    {"TransferLead", in::transfer_lead, out::nothing},
    {"DrainNode", in::drain_node, out::nothing},
    {"SetScale", in::set_scale, out::nothing},
    {"CancelSplit", in::cancel_split, out::listed},
    {"PlanShard", in::plan_shard, out::listed},
    {"RemoveShard", in::remove_shard, out::listed},
    {"Diagnose", in::diagnose, out::listed},
    {"DescribeActivity", in::describe_activity, out::activity},
    {"DescribeFlow", in::describe_flow, out::listed},
    {"ListOutboxes", in::list_outboxes, out::listed},
    {"CreateNamespace", in::create_namespace, out::tenants},
    {"SetNamespace", in::set_namespace, out::tenants},
    {"DeleteNamespace", in::delete_namespace, out::nothing},
    {"GetNamespace", in::get_namespace, out::tenants},
    {"ListNamespaces", in::list_namespaces, out::tenants},
    {"CreateKey", in::create_key, out::tenants},
    {"ImportKey", in::import_key, out::tenants},
    {"SetKey", in::set_key, out::tenants},
    {"RotateKey", in::rotate_key, out::tenants},
    {"DeleteKey", in::delete_key, out::tenants},
    {"GetKey", in::get_key, out::tenants},
    {"ListKeys", in::list_keys, out::tenants},
    {"ListAudit", in::list_audit, out::tenants},
    {"SetAuditRetention", in::set_audit_retention, out::tenants},
    {"MoveClock", in::move_clock, out::nothing},
    {"InjectFault", in::inject_fault, out::nothing},
});
}  // namespace actions

/// The error of a batch of `asked` items, some or all of which failed: each case has its own code.
WireError batch_delete_error(const broker::Deleted& deleted, std::size_t asked);
WireError transaction_error(const broker::Deleted& ended, std::size_t asked);

}  // namespace cmq::protocol
