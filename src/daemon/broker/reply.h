// broker/reply.h: what the state machine answers.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <variant>
#include <vector>

#include "api/activity.h"
#include "api/cluster.h"
#include "api/consumers.h"
#include "api/refusal.h"
#include "api/traffic.h"
#include "base/bytes.h"
#include "base/large_variant.h"
#include "broker/command.h"
#include "broker/track.h"

namespace cmq::broker {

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
    ConsumerId holder = 0;              // of the last deleted message; it stays at the leader
};
struct VisibilityChanged {
    Stamp next_visible;
    ConsumerId holder = 0;  // as in Deleted
};

/// What MoveMessages, RedriveSelected, DeleteSelected or ReleaseSelected did.
struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;         // they were no dead letters, or their old queue is gone
    std::optional<std::uint64_t> next{};  // go on from here; nothing: that was all
    std::string full{};                   // the queue that has no room for the next one
    /// Those of `count` that are not known to have reached another shard. The asked node sets it.
    std::uint64_t pending = 0;
};

struct AttributesSet {
    QueueId id;
    Attributes attributes;  // all of them, as they are now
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
    std::optional<std::uint64_t> sent{};     // as in QueueCounts; nothing: likewise
    std::optional<DropCounts> drops{};       // nothing: the queue has no ledger yet
    std::vector<ShardId> unlisted_shards{};  // that did not answer, and may have more `sources`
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
    DropCounts drops{};
    bool is_paused = false;
    std::optional<std::uint64_t> bytes{};  // as in Usage; nothing: the leader is older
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
    /// By MoveClock, since the schedule was added: `cron` applies to the wall time plus this. It
    /// stays at the leader. Since version 16.
    std::chrono::milliseconds advanced{0};
};
/// Begins a ScheduleView::failure that is not about a run.
inline constexpr std::string_view plan_failure = "cannot compute the next run: ";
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
    OldSecret old_secret{};                     // unless it has expired; no API shows its value
    std::vector<std::string> former_secrets{};  // no API shows these, either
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
    OldSecret old_secret{};
    std::string retry_delays{};  // not empty: it replaces `retry`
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
        std::uint16_t copy = 0;                        // as in Delivery
        std::shared_ptr<const JobResult> result{};     // for GetResults
        bool is_blocked = false;                       // it is ready, but waits for another message
        ConsumerId holder_id = 0;                      // if it is in flight
        std::shared_ptr<const ConsumerView> holder{};  // the engine fills it in; null: unknown
        std::uint32_t salt = 0;                        // as in Delivery
    };
    std::vector<Item> items;
    std::optional<std::uint64_t> next;     // ask again from here; nothing: that was all
    std::optional<TicketCounts> ticket{};  // for GetResults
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

using AnyReply =
    std::variant<Done, QueueCreated, AttributesSet, Sent, Received, Deleted, VisibilityChanged,
                 QueueView, QueueList, Peeked, RewindPeeked, NodeAdded, NodeList, ClusterView,
                 JoinToken, TopicView, SubscriptionView, SubscriptionList, Described, Tested, Moved,
                 TrackFound, ScheduleList, QueuesCounted, Watched, NamespaceList, KeyList,
                 KeyChanged, KeysDeclared, AuditPage, Rotated, ShardState, ShardPlan, OutboxList,
                 TargetsProbed, Activity, ShardContents, ConsumerList, ShardFacts, Diagnosis,
                 TrafficHistory>;
struct Reply : LargeVariant<AnyReply> {
    using LargeVariant::LargeVariant;
};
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
