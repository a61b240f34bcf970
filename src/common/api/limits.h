// api/limits.h: everything has a limit. Source: the CMQ API, sections "Limits" and CreateQueue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cmq::broker {

struct Range {
    std::int64_t least;
    std::int64_t most;
    std::int64_t usual;  // the default
    constexpr bool holds(std::int64_t value) const { return least <= value && value <= most; }
    /// Also accepts the default, which may lie outside the range and then means "none".
    constexpr bool takes(std::int64_t value) const { return holds(value) || value == usual; }
};

/// As a retention: messages never expire. It is greater than every other duration in seconds.
inline constexpr std::int64_t forever = INT32_MAX;
inline constexpr std::int64_t year = 31'536'000;  // s

inline constexpr Range max_messages{1, 1'000'000'000, 100'000'000};
inline constexpr Range polling_wait{0, 30, 0};             // s
inline constexpr Range visibility_timeout{1, 43'200, 30};  // s
inline constexpr Range max_message_bytes{1'024, 1'048'576, 65'536};
inline constexpr Range retention{60, forever, 345'600};  // s
inline constexpr std::int64_t finite_retention_max = 10 * year;
inline constexpr Range rewind{0, 1'296'000, 0};       // s, and at most the retention
inline constexpr std::int64_t auto_rewind = 259'200;  // s; the period of automatic history
inline constexpr std::int64_t usual_rewind = 3'600;   // s; in its place below format 22
/// What automatic history may take on one shard, in bytes: this share of the smallest replica's
/// disk, up to a maximum. Each message costs its size and `history_message_bytes`.
inline constexpr std::uint64_t history_disk_divisor = 8;
inline constexpr std::uint64_t history_bytes_max = std::uint64_t{16} << 30;
inline constexpr std::uint64_t development_history_bytes_max = std::uint64_t{1} << 30;
inline constexpr std::uint64_t history_message_bytes = 256;
inline constexpr std::int64_t new_retention = forever;  // of queues and subscriptions made by `cmq`
inline constexpr std::int64_t new_message_bytes = max_message_bytes.most;  // likewise, also topics
inline constexpr Range delay{0, year, 0};                                  // s
inline constexpr Range retry_delay{1, 43'200, 0};                          // s
inline constexpr Range max_receives{1, 1'000, 0};     // receives before a message is a dead letter
inline constexpr Range query_interval{1, 3'600, 10};  // s, between questions to a producer
inline constexpr Range max_queries{1, 1'000, 15};     // about one transaction
inline constexpr Range redrive{1, 1'000, 100};        // messages a request
inline constexpr Range batch{1, 16, 1};               // messages or handles a request
/// In place of `batch` for a send, receive or delete with `anyRange`, since format 20.
inline constexpr Range long_batch{1, 128, 1};
inline constexpr Range peek{1, 100, 10};
inline constexpr Range track_page{1, 1'000, 100};  // events of a track
/// Seconds before a message is a dead letter; at most the retention.
inline constexpr Range max_age{300, finite_retention_max, 0};

inline constexpr Range in_flight_limit{1, 1'000'000, 0};
inline constexpr Range delivery_rate{1, 3'600'000'000, 0};  // messages an hour
inline constexpr Range delivery_burst{1, 1'000'000, 0};
inline constexpr Range pause_length{1, forever, 0};  // s

// The narrower limits of the CMQ API. They hold for requests without `anyRange`, and for all
// commands before format 12.
inline constexpr Range cmq_max_messages{1'000'000, max_messages.most, max_messages.usual};
inline constexpr Range cmq_retention{retention.least, 1'296'000, retention.usual};  // s
inline constexpr Range cmq_delay{0, 3'600, 0};                                      // s
inline constexpr std::size_t cmq_dead_letter_sources_max = 6;                       // of one queue
/// Seconds, and below the retention. It holds for all commands before format 16.
inline constexpr Range cmq_max_age{max_age.least, 43'200, 0};

/// Seconds for which undecided transactions are kept if their queue's retention is shorter.
inline constexpr std::int64_t transaction_retention = 1'296'000;
/// In place of `max_queries`, since format 20: the user has named none. See query_limit.
inline constexpr std::int64_t no_query_limit = 0;

inline constexpr Range job_attempts{1, max_receives.most, 3};  // without a dead-letter queue
inline constexpr Range job_redeliveries{0, 100, 0};
inline constexpr Range halt_failures{0, 1'000'000'000, 0};  // 0: the ticket never halts
inline constexpr std::int64_t result_retention = 86'400;  // s at least, from a ticket's last change
inline constexpr std::uint64_t result_page_max = 256;
inline constexpr std::size_t body_start_bytes = 48;  // of a job, kept with its result
/// Per namespace. Each queue that has transactions takes the place of one.
inline constexpr std::int64_t tickets_max = 20'000;

inline constexpr Range clock_move{0, std::int64_t{366} * 86'400'000, 0};  // ms at once
inline constexpr Range clock_hold{0, 60'000, 0};                          // ms

inline constexpr std::int64_t batch_bytes_max = 1'048'576;  // sum of bodies
/// Sum of bodies and properties in one answer to a receive or peek. Beyond it the answer has fewer
/// messages, but at least one.
inline constexpr std::size_t answer_bytes_max = 2'097'152;
static_assert(max_message_bytes.most <= static_cast<std::int64_t>(answer_bytes_max));
inline constexpr std::int64_t name_bytes_max = 80;         // of a queue
inline constexpr std::int64_t topic_name_bytes_max = 256;  // name_bytes_max before format 13
inline constexpr std::int64_t plain_name_bytes_max = 64;   // see is_plain_name
inline constexpr std::size_t labels_max = 100;             // per queue
inline constexpr std::size_t label_bytes_max = 131'072;    // all names and values together
inline constexpr std::int64_t dedup_id_bytes_max = 128;
inline constexpr std::int64_t dedup_seconds = 300;
inline constexpr std::int64_t queues_max = 10'000;  // per namespace
inline constexpr std::int64_t queue_page_max = 50;
inline constexpr std::int64_t queue_counts_max = 1'000;  // of CountQueues, which is cheap
inline constexpr std::int64_t topics_max = 10'000;       // per namespace
inline constexpr std::int64_t topic_retention = 86'400;  // s
inline constexpr std::size_t subscriptions_max = 500;    // per topic
inline constexpr std::size_t copies_max = 4'096;  // of one message; an id of SQS has room for these
inline constexpr std::int64_t subscription_page_max = 100;
/// In place of a limit on a backlog, since format 20: the user has named none. Such a backlog drops
/// nothing, and refuses a publish at the following capacity.
inline constexpr std::int64_t no_backlog_limit = 0;
inline constexpr std::int64_t backlog_messages_capacity = max_messages.usual;
inline constexpr std::int64_t backlog_bytes_capacity = std::int64_t{10} << 30;
/// The field of such a refusal is this text, followed by TOPIC.SUBSCRIPTION.
inline constexpr std::string_view backlog_field = "the backlog of subscription ";
// Limits on the messages that wait for a subscriber. Beyond them the oldest are dropped.
inline constexpr Range backlog_messages{1, 1'000'000'000, 1'000'000};
inline constexpr Range backlog_bytes{1'048'576, std::int64_t{1} << 50, std::int64_t{10} << 30};
inline constexpr Range backlog_retention{retention.least, forever, topic_retention};  // s
inline constexpr Range subscription_lifetime{60, 86'400, 300};                        // s
inline constexpr std::int64_t confirmation_lifetime =
    172'800;                                                 // s; see broker/catalog/confirmation.h
inline constexpr std::size_t sns_setting_bytes_max = 2'048;  // of a subscription
inline constexpr std::size_t sns_kept_bytes_max = 8'192;     // of a subscription; see amazon/kept.h
inline constexpr Range parallel{1, 64, 1};                   // concurrent pushes per subscription
inline constexpr std::size_t endpoint_bytes_max = 500;
inline constexpr std::size_t secret_bytes_max = 128;
inline constexpr std::size_t webhook_headers_max = 20;
inline constexpr std::size_t webhook_header_bytes_max = 8'192;  // all lines together
inline constexpr std::size_t basic_auth_bytes_max = 1'024;
inline constexpr std::size_t content_type_bytes_max = 256;
inline constexpr std::size_t stream_source_bytes_max = 200;
inline constexpr std::size_t streams_max = 1'000;  // per queue; long silent ones do not count
/// Clients see the sequences of a source's nth outbox, counted from 1, raised by n times this.
inline constexpr std::uint64_t outbox_sequences = std::uint64_t{1} << 44;
/// In the outbox of a subscription or schedule. Further ones wait under the subscription's limits.
inline constexpr std::int64_t outbox_backlog_max = 10'000;
inline constexpr std::size_t outbox_read_max = 512;     // messages that are delivered at once
inline constexpr std::size_t failure_bytes_max = 200;   // kept of what an endpoint answered
inline constexpr std::size_t reason_bytes_max = 128;    // why a consumer failed with a message
inline constexpr std::size_t stderr_bytes_max = 1'024;  // kept of the end of a job's standard error
inline constexpr std::size_t selected_max = 100;        // messages that one request names by id
/// Tags of a message; tags or bindings of a subscription.
inline constexpr std::size_t filters_max = 5;
inline constexpr std::ptrdiff_t tag_characters_max = 16;
inline constexpr std::ptrdiff_t schedules_max = 1'000;  // per namespace
inline constexpr std::uint64_t schedule_page_max = 50;
inline constexpr std::size_t schedule_body_bytes_max = 16'384;
inline constexpr std::size_t cron_bytes_max = 256;           // the same of a time zone's name
inline constexpr Range schedule_interval{1, 31'536'000, 0};  // s
inline constexpr std::size_t group_bytes_max = 128;          // of its name
inline constexpr std::size_t groups_max = 1'000'000;         // per queue, of those with messages
inline constexpr std::uint8_t priority_max = 9;
inline constexpr Range priority_range{0, priority_max, 0};  // of a message; the highest goes first
inline constexpr std::size_t message_attributes_max = 10;
inline constexpr std::size_t attribute_name_bytes_max = 256;
inline constexpr std::int64_t attribute_bytes_max = 4'096;  // if published: they become headers
inline constexpr std::size_t notes_max = 16;                // of a message; see note_prefix
inline constexpr std::int64_t note_bytes_max = 8'192;       // together
/// Of a message that was published through SNS. Its notes may hold texts for other protocols.
inline constexpr std::size_t notification_attributes_max = 200;
inline constexpr std::int64_t notification_note_bytes_max = 524'288;
inline constexpr std::size_t policy_bytes_max = 16'384;  // broker/catalog/policy.h
inline constexpr std::size_t policy_keys_max = 5;
inline constexpr std::size_t policy_combinations_max = 150;
inline constexpr std::int64_t policy_steps_max = 2'000'000;  // of all policies, for one publish
inline constexpr std::size_t routing_key_bytes_max = 64;
inline constexpr std::ptrdiff_t routing_key_dots_max = 15;
inline constexpr std::int64_t held_max = 1'000'000;      // per queue: in flight; as many delayed
inline constexpr std::int64_t all_held_max = 4'000'000;  // all queues: in flight, delayed, returned
inline constexpr std::int64_t due_at_once_max = 4'096;   // steps of due work in one command
inline constexpr std::int64_t rewinds_max = 64;          // remembered per queue

inline constexpr std::size_t namespaces_max = 10'000;
/// Per namespace, and as many temporary ones. Files may declare more.
inline constexpr std::size_t keys_max = 10'000;
inline constexpr std::size_t temporary_keys_max = 100;    // per parent
inline constexpr std::size_t deleted_keys_max = 100'000;  // remembered, besides those from files
inline constexpr std::size_t key_id_bytes_max = 128;
inline constexpr std::size_t key_description_bytes_max = 256;
inline constexpr std::size_t sealed_key_bytes_max = 8'192;        // secret and token
inline constexpr std::size_t listed_links_max = 1'000;            // of a key, in one answer
inline constexpr Range temporary_key_lifetime{1, 43'200, 3'600};  // s
inline constexpr Range rotation_grace{0, year, 86'400};           // s

inline constexpr std::size_t jumps_max = 32;  // of the clock, remembered (broker/timeline.h)

inline constexpr std::size_t nodes_max = 64;  // in the directory; no more fit into a configuration
inline constexpr std::size_t token_id_bytes = 16;
inline constexpr Range token_lifetime{60, 86'400, 3'600};    // s; of a token to join a cluster
inline constexpr std::size_t node_key_bytes = 32;            // SHA-256 of a public key
inline constexpr std::size_t used_tokens_max = 1'000;        // not expired yet
inline constexpr std::int64_t node_address_bytes_max = 300;  // a host name, a port, a scheme
inline constexpr std::int64_t zone_bytes_max = 64;
inline constexpr std::int64_t node_name_bytes_max = 253;  // as a DNS name

}  // namespace cmq::broker
