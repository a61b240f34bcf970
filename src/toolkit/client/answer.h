// client/answer.h: decodes JSON answers of the CMQ API. Pure; hides the JSON library.
//
// Every function returns the broker's error (error_of) if the answer carries one, and
// Code::internal if the text is not an answer as the contract defines it. Source: CMQ wire
// contract, sections "Legacy answer envelope" and "Legacy queue actions".
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/activity.h"
#include "api/diagnosis.h"
#include "api/errors.h"
#include "api/flow.h"
#include "api/tenant_requests.h"
#include "base/result.h"
#include "client/messages.h"

namespace cmq::client {

/// Whether the request was refused because there is no leader at the moment.
bool says_no_leader(std::string_view answer);
/// Returns the refusal in an answer, if it has one. Cheap for all other answers.
std::optional<Error> refusal_in(std::string_view answer);

// errors  the broker's; internal: this is no answer of a broker; unknown_outcome: the same after a
//         request that may have changed something.
Status decode_done(std::string_view answer);
Result<std::string> decode_queue_id(std::string_view answer);
/// host:port for CMQ's TCP protocol. errors  unreachable: the broker has no such port.
Result<std::string> decode_route(std::string_view answer);
Result<QueueList> decode_queue_list(std::string_view answer);
Result<QueueDetails> decode_queue_details(std::string_view answer);
Result<QueueList> decode_topic_list(std::string_view answer);
Result<TopicDetails> decode_topic_details(std::string_view answer);
Result<SubscriptionList> decode_subscriptions(std::string_view answer);
Result<SubscriptionDetails> decode_subscription_details(std::string_view answer);
Result<SubscriptionTest> decode_subscription_test(std::string_view answer);
Result<Stored> decode_stored(std::string_view answer);
/// Returns the outcome of each of a batch's `count` entries.
Result<std::vector<Result<Stored>>> decode_entries(std::string_view answer, std::size_t count);
Result<std::vector<Message>> decode_messages(std::string_view answer);
/// Empty: all were deleted. A batch that failed in part is not an error here.
Result<std::vector<NotDeleted>> decode_deleted(std::string_view answer);
/// The messages that came with the answer to a delete. Empty also if that receive was refused.
/// errors  unknown_outcome: messages may be in flight.
Result<std::vector<Message>> decode_next_messages(std::string_view answer);
Result<Stamp> decode_next_visible(std::string_view answer);
Result<LeaseOutcome> decode_released(std::string_view answer);
Result<Peeked> decode_peeked(std::string_view answer);
Result<ResultPage> decode_results(std::string_view answer);
Result<Watched> decode_watched(std::string_view answer);
Result<std::vector<Schedule>> decode_schedules(std::string_view answer);
Result<Moved> decode_moved(std::string_view answer);
Result<std::uint64_t> decode_count(std::string_view answer, const char* name);
Result<std::vector<TrackEvent>> decode_track(std::string_view answer);
Result<broker::JobDigests> decode_job_digests(std::string_view answer);
Result<broker::TicketList> decode_tickets(std::string_view answer);
Result<broker::ConsumerList> decode_consumers(std::string_view answer);
Result<broker::CancelledHandles> decode_cancelled(std::string_view answer);
Result<std::optional<RunningJob>> decode_running(std::string_view answer);
Result<RewindPeeked> decode_rewind_peeked(std::string_view answer);
Result<ClusterDetails> decode_cluster(std::string_view answer);
Result<PlannedShard> decode_shard_plan(std::string_view answer);
Result<broker::ShardContents> decode_shard_contents(std::string_view answer);
Result<broker::Diagnosis> decode_diagnosis(std::string_view answer);
Result<bool> decode_development(std::string_view answer);  // of DescribeNode
Result<broker::Activity> decode_activity(std::string_view answer);
Result<broker::FlowList> decode_flow(std::string_view answer);
Result<broker::OutboxList> decode_outboxes(std::string_view answer);
Result<std::string> decode_join_token(std::string_view answer);
Result<Rotation> decode_rotation(std::string_view answer);
Result<Removal> decode_removal(std::string_view answer);
Result<broker::NamespaceList> decode_namespaces(std::string_view answer);
Result<broker::NamespaceView> decode_namespace_changed(std::string_view answer);
Result<broker::KeyList> decode_keys(std::string_view answer);
Result<broker::KeyChanged> decode_key_changed(std::string_view answer);
Result<broker::AuditPage> decode_audit_page(std::string_view answer);

using api::error_of;

}  // namespace cmq::client
