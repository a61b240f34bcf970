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
#include "api/flow.h"
#include "api/outcomes.h"
#include "api/refusal.h"
#include "api/traffic.h"
#include "api/views.h"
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
    std::vector<std::uint64_t> failed;     // as given, in order; of EndTransactions: message ids
    ConsumerId holder = 0;                 // of the last deleted message; it stays at the leader
    std::vector<LeaseOutcome> outcomes{};  // one for each failed handle; since version 18
};
struct VisibilityChanged {
    Stamp next_visible;
    ConsumerId holder = 0;  // as in Deleted
    LeaseOutcome lease{};
};

struct AttributesSet {
    QueueId id;
    Attributes attributes;  // all of them, as they are now
};

struct QueueList {
    std::uint64_t total = 0;  // before paging
    std::vector<std::pair<QueueId, std::string>> queues;
};

struct QueuesCounted {
    std::uint64_t total = 0;  // before paging
    std::vector<QueueCounts> queues;
};

struct ScheduleList {
    std::vector<ScheduleView> schedules;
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
        std::optional<SubscriptionCounts> counts{};
        std::optional<SubscriptionRoute> route{};  // likewise
        std::optional<FailureSummary> failures{};  // as in QueueView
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
        std::string last_error{};                      // as Held::reason
        std::optional<std::chrono::seconds> in_flight_for{};  // since its latest receive
    };
    std::vector<Item> items;
    std::optional<std::uint64_t> next;       // ask again from here; nothing: that was all
    std::optional<TicketCounts> ticket{};    // for GetResults
    std::vector<std::uint64_t> lost_jobs{};  // for ReadTicket: a repair gave up their results
    bool hides_bodies = false;  // for PeekLongestRunning: the caller may not see the body
};

struct Watched {
    Peeked page;            // `next` is always set
    WatchCursor cursor;     // where this page begins
    std::uint64_t end = 0;  // the sequence that the queue's next message gets
};

struct NodeAdded {
    NodeId node;
};
struct NodeList {
    std::vector<NodeEntry> nodes;  // by id
};

/// Holds the place of a reply that is gone: nodes name a reply by its index.
struct RetiredReply {};
using AnyReply =
    std::variant<Done, QueueCreated, AttributesSet, Sent, Received, Deleted, VisibilityChanged,
                 QueueView, QueueList, Peeked, RewindPeeked, NodeAdded, NodeList, ClusterView,
                 JoinToken, TopicView, SubscriptionView, SubscriptionList, Described, Tested, Moved,
                 TrackFound, ScheduleList, QueuesCounted, Watched, NamespaceList, KeyList,
                 KeyChanged, KeysDeclared, AuditPage, Rotated, ShardState, ShardPlan, OutboxList,
                 TargetsProbed, Activity, ShardContents, ConsumerList, ShardFacts, Diagnosis,
                 TrafficHistory, TicketList, RetiredReply, FlowList, CancelledHandles, JobDigests>;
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
