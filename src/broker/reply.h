// broker/reply.h: what the state machine answers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "api/cluster.h"
#include "broker/command.h"
#include "broker/track.h"

namespace cmq::broker {

/// Why a command changed nothing. Each enumerator is one wire error; wire/error_codes.h has the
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
    batch_size,       // field names the parameter: 1 .. 16
    batch_too_large,  // sum of bodies
    delay_out_of_range,
    queue_full,     // heap limit
    too_many_held,  // in flight, or delayed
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
};
/// Nodes send each other the numbers, so a new reason goes to the end, and here.
inline constexpr auto last_reason = Reason::shard_unavailable;

struct Refusal {
    Reason reason = Reason::out_of_range;
    std::string field;  // the parameter at fault, as on the wire; with disk_low the cause
    NodeId leader{};    // with not_leader: the present leader, if it is known; else 0
    ShardId shard{};    // with moved
};

/// Where a body lies: entry of the log, and the position of the body in that entry, from 0.
struct BodyAt {
    LogIndex index;
    std::uint32_t slot = 0;
    friend bool operator==(BodyAt, BodyAt) = default;
};

/// Where a dead letter was before.
struct Origin {
    std::string queue;
    Stamp born;
    std::uint32_t receives = 0;
    std::string reason{};  // of the last failure; empty: not known. Since version 12
};

struct Delivery {
    MessageId id;
    Handle handle;
    BodyAt body;
    Stamp enqueued;
    Stamp next_visible;
    Stamp first_received;
    std::uint32_t receives = 0;              // this one included
    std::shared_ptr<const Origin> origin{};  // null: it is no dead letter
    /// Added to `id`, it gives a number that rises within the queue even if the message was moved
    /// here. Only the leader's own answers have it.
    std::uint64_t id_offset = 0;
    /// Distinguishes the copies of one published message, which share `id`. It is below copies_max,
    /// and stays the same when the message moves. Since version 13.
    std::uint16_t copy = 0;
    /// Distinguishes `id` from the same id in another cluster; 0 for messages from before
    /// version 13.
    std::uint32_t salt = 0;
};

struct Done {};
struct QueueCreated {
    QueueId id;
};
struct Sent {
    MessageId first;  // the other ids follow without a gap
    std::uint32_t count = 0;
    bool duplicate = false;    // a dedupId seen before: nothing was stored now
    std::uint64_t copies = 0;  // of a publish: messages added for all subscribers together
    std::uint32_t salt = 0;    // as in Delivery
};
struct Received {
    std::vector<Delivery> deliveries;  // at least one
};
struct Deleted {
    std::vector<std::uint64_t> failed;  // as given, in order; of EndTransactions: message ids
};
struct VisibilityChanged {
    Stamp next_visible;
};

/// What MoveMessages, RedriveSelected or DeleteSelected did.
struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;         // they were no dead letters, or their old queue is gone
    std::optional<std::uint64_t> next{};  // go on from here; nothing: that was all
    std::string full{};                   // the queue that has no room for the next one
};

/// Texts that a queue keeps for its clients, by name. They mean nothing to the broker.
using Labels = std::map<std::string, std::string, std::less<>>;

struct Attributes {
    std::int64_t max_messages = 0;
    std::int64_t polling_wait = 0;        // s
    std::int64_t visibility_timeout = 0;  // s
    std::int64_t max_message_bytes = 0;
    std::int64_t retention = 0;                         // s
    std::int64_t rewind = 0;                            // s
    std::int64_t retry_delay = 0, max_retry_delay = 0;  // s
    std::int64_t max_receives = 0, max_age = 0;         // the latter in s; 0: no limit
    std::string dead_letters;
    bool fifo = false;
    bool trace = false;
    std::int64_t delay = 0;  // s
    bool dedup_by_content = false, dedup_by_group = false;
    bool priorities = false, fair = false;
    std::shared_ptr<const Labels> labels{};  // null: none. Shared, as every receive copies this
    /// The redrive policy follows the rules of SQS: a message that has reached `max_receives`
    /// moves at the next receive. Since version 13.
    bool sqs_redrive = false;
    /// Messages from SQS and SNS may have 1 MiB, whatever `max_message_bytes` is. Since version 13.
    bool sqs_sizes = false;
    friend bool operator==(const Attributes&, const Attributes&) = default;
};

/// Of a subscription, as in SubscriptionChanges.
struct SubscriptionAttributes {
    std::int64_t parallel = broker::parallel.usual;
    std::int64_t max_messages = backlog_messages.usual;
    std::int64_t max_bytes = backlog_bytes.usual;
    std::int64_t max_receives = 0;  // 0: there is no dead-letter queue
    std::string dead_letters{};
    bool final_4xx = false;
    std::string headers{}, basic_auth{}, content_type{};  // api/webhook.h
    std::string confirmation{}, links{}, redrive_policy{}, redrive_queue{};
    bool sns_rules = false;
    std::string kept{};
};

struct AttributesSet {
    QueueId id;
    Attributes attributes;  // all of them, as they are now
};

/// How producers are asked about transactions that they have not decided.
struct TransactionPolicy {
    std::int64_t query_interval = 0;  // s
    std::int64_t max_queries = 0;
};

struct QueueView {
    QueueId id;
    std::string name;
    Attributes attributes;
    Stamp created;
    Stamp modified;
    std::uint64_t ready = 0;
    std::uint64_t in_flight = 0;
    std::uint64_t delayed = 0;
    std::uint64_t rewindable = 0;
    Stamp oldest;  // enqueue time of the oldest undeleted message; the state's clock when none
    std::vector<std::pair<QueueId, std::string>> sources{};  // whose dead letters it gets
    /// Nothing: the queue was neither set up for transactions nor used for one.
    std::optional<TransactionPolicy> transactions{};
    std::uint64_t undecided = 0;  // messages that wait for the end of their transactions
    /// Those of `delayed` that wait for a retry. Nothing: a leader of an earlier release answered.
    std::optional<std::uint64_t> retrying{};
    std::optional<std::uint64_t> sent{};  // as in QueueCounts; nothing: likewise
};
struct QueueList {
    std::uint64_t total = 0;  // before paging
    std::vector<std::pair<QueueId, std::string>> queues;
};

struct QueueCounts {
    QueueId id;
    std::string name;
    std::uint64_t ready = 0, in_flight = 0, delayed = 0;
    Stamp oldest;              // as in QueueView
    std::uint64_t sent = 0;    // messages that ever came into it, or were published to it
    std::uint64_t parked = 0;  // receives that wait for a message; the engine fills it in
    bool takes_dead_letters = false;
    Stamp created, modified;
    std::string dead_letters{};       // the queue that gets them; empty: none
    std::uint64_t subscriptions = 0;  // of a topic
};
struct QueuesCounted {
    std::uint64_t total = 0;  // before paging
    std::vector<QueueCounts> queues;
};

struct ScheduleView {
    std::uint64_t id = 0;
    Namespace space;
    std::string name, queue, body;
    std::int64_t every = 0;  // s; 0: as `cron` says
    std::string cron, time_zone;
    Stamp next, last;  // 0: next is not known yet; it never ran
    std::uint64_t runs = 0, missed = 0;
    std::string failure;  // of the last run
};
struct ScheduleList {
    std::vector<ScheduleView> schedules;
};

struct TopicView {
    QueueView queue;  // ready: messages that wait for all its subscriptions together
    FilterType filter = FilterType::tags;
    std::uint64_t subscriptions = 0;
};
struct SubscriptionView {
    QueueView queue;   // in which its messages wait
    std::string name;  // its own
    Protocol protocol = Protocol::pull;
    std::string address, secret;
    std::vector<std::string> tags, bindings;
    std::int64_t lifetime = 0;
    SubscriptionAttributes attributes;
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    std::uint64_t dropped = 0;
    std::string failure;       // what the endpoint answered last; empty: it took the message
    Stamp failed_at;           // when it first failed after its last success
    Stamp next_attempt;        // of the oldest waiting message, if that failed
    std::uint32_t failed = 0;  // attempts with that one
    std::string policy{};
    bool policy_of_body = false;
    std::uint64_t delivered = 0, dead_lettered = 0;  // messages, since version 12 is in force
};
/// What became of the messages of a subscription; a part of SubscriptionView.
struct SubscriptionCounts {
    std::uint64_t waiting = 0, delivered = 0, dead_lettered = 0, dropped = 0;
    std::string failure{};
};
/// Which messages a subscription gets, and where its dead letters go; a part of SubscriptionView.
struct SubscriptionRoute {
    std::vector<std::string> tags{}, bindings{};
    bool has_policy = false;
    std::string dead_letters{};
};

/// What a pusher must know of a subscription.
struct PushTarget {
    QueueId id;
    Namespace space;
    std::string queue;                   // in which they wait: "topic.name"
    Protocol protocol = Protocol::pull;  // pull, queue: it is no longer pushed
    std::string address, secret;
    std::string source;  // Stream::source, for a queue of another cluster; unique
    std::int64_t parallel = 1;
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    bool in_flight = false;         // messages were received to be pushed, and not settled yet
    bool has_dead_letters = false;  // then the broker decides which attempt is the last
    bool final_4xx = false;
    std::string headers{}, basic_auth{}, content_type{};
    std::string confirmation{}, links{};  // not empty: requests have the format of SNS
};
struct SubscriptionList {
    std::uint64_t total = 0;  // before paging
    struct Item {
        QueueId id;
        std::string name;
        Protocol protocol = Protocol::pull;
        std::string address;
        std::optional<SubscriptionCounts> counts{};  // nothing: from a leader of an older release
        std::optional<SubscriptionRoute> route{};    // likewise
    };
    std::vector<Item> subscriptions;
};

/// Only the list that a Describe asked for is filled.
struct Described {
    std::uint64_t total = 0;  // before paging
    std::vector<QueueView> queues;
    std::vector<TopicView> topics;
    std::vector<SubscriptionView> subscriptions;
};

struct Peeked {
    struct Item {
        Sequence sequence;
        MessageId id;
        BodyAt body;
        Phase phase = Phase::ready;
        Stamp enqueued;
        Stamp until;  // in flight: lease ends; delayed: due; deleted: rewindable until
        std::uint32_t receives = 0;
        std::shared_ptr<const Origin> origin{};
        std::uint16_t copy = 0;  // as in Delivery
    };
    std::vector<Item> items;
    std::optional<std::uint64_t> next;  // ask again from here; nothing: that was all
};

struct Watched {
    Peeked page;            // `next` is always set
    WatchCursor cursor;     // where this page begins
    std::uint64_t end = 0;  // the sequence that the queue's next message gets
};

struct RewindPeeked {
    Stamp to;                 // the time for RewindQueue
    std::uint64_t count = 0;  // deleted messages that it would bring back
};

struct NodeAdded {
    NodeId node;
};
struct NodeList {
    std::vector<NodeEntry> nodes;  // by id
};

using Reply =
    std::variant<Done, QueueCreated, AttributesSet, Sent, Received, Deleted, VisibilityChanged,
                 QueueView, QueueList, Peeked, RewindPeeked, NodeAdded, NodeList, ClusterView,
                 JoinToken, TopicView, SubscriptionView, SubscriptionList, Described, Tested, Moved,
                 TrackFound, ScheduleList, QueuesCounted, Watched, NamespaceList, KeyList,
                 KeyChanged, KeysDeclared, AuditPage, Rotated, ShardState, ShardPlan>;
using Outcome = tl::expected<Reply, Refusal>;

/// A body as it lies in a log entry; keeps that entry's bytes alive.
struct Body {
    Blob owner;  // null: the body is damaged, and no node has it whole
    std::string_view text;
    std::string_view properties{};  // encoded; decode_properties (broker/codec.h) reads them
    bool is_damaged() const { return owner == nullptr; }
};

/// A reply with the bodies that it names: one for each Delivery, or for each Peeked::Item.
struct Answer {
    Outcome outcome;
    std::vector<Body> bodies;
};

}  // namespace cmq::broker
