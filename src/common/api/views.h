// api/views.h: answers that the broker writes and the client reads (api/answer_fields.h).
#pragma once

#include "api/attribute_values.h"
#include "api/message.h"

namespace cmq::broker {

/// The failed attempts of a queue or subscription, and when it last dropped a message.
struct FailureSummary {
    std::uint64_t failed_attempts = 0;
    std::optional<Stamp> counted_from{};  // when counting began; nothing: at the queue's creation
    std::optional<Stamp> last_failure{}, last_drop{};
    bool accepts_drops = false;  // The user has muted the `cmq doctor` finding messages-dropped.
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
    Stamp oldest;  // enqueue time of the oldest undeleted message; the current time if none
    /// The queues that use this queue as their dead-letter queue.
    std::vector<std::pair<QueueId, std::string>> sources{};
    /// The transaction settings; nothing if the queue was never set up or used for transactions.
    std::optional<TransactionPolicy> transactions{};
    std::uint64_t undecided = 0;  // messages that wait for the end of their transactions
    /// How many `delayed` messages wait for a retry; nothing if the leader runs an older release.
    std::optional<std::uint64_t> retrying{};
    std::optional<std::uint64_t> sent{};     // messages ever added; nothing: the leader is older
    std::optional<DropCounts> drops{};       // nothing: drops are not counted yet
    std::vector<ShardId> unlisted_shards{};  // shards that did not answer; `sources` may lack some
    std::uint64_t undeleted() const { return ready + in_flight + delayed; }
    /// A number that changes with each rewind; nothing if the leader runs an older release.
    std::optional<std::uint64_t> generation{};
    std::optional<FailureSummary> failures{};  // nothing: version 18 is not in force
    /// All messages ever purged; nothing if the leader is older or drops are not counted yet.
    std::optional<std::uint64_t> purged{};
    /// Whether no group of a FIFO queue can deliver a message. Nothing: another kind of queue, or
    /// an older leader.
    std::optional<bool> is_blocked{};
};

/// The message counts of a queue or topic, as an item of a list.
struct QueueCounts {
    QueueId id;
    std::string name;
    std::uint64_t ready = 0, in_flight = 0, delayed = 0;
    Stamp oldest;  // enqueue time of the oldest undeleted message; the current time if none
    std::uint64_t sent = 0;    // messages ever added to the queue, or published to the topic
    std::uint64_t parked = 0;  // receives that wait for a message; the engine fills it in
    bool takes_dead_letters = false;
    Stamp created, modified;
    std::string dead_letters{};       // its dead-letter queue; empty: none
    std::uint64_t subscriptions = 0;  // of a topic
    DropCounts drops{};
    bool is_paused = false;
    std::optional<std::uint64_t> bytes{};      // stored bytes; nothing: the leader is older
    std::optional<FailureSummary> failures{};  // nothing: version 18 is not in force
    std::optional<std::uint64_t> consumers{};  // seen recently; nothing: the leader is older
};

struct ScheduleView {
    std::uint64_t id = 0;
    Namespace space;
    std::string name, queue, body;
    std::int64_t every = 0;  // the interval in seconds; 0: `cron` gives the times
    std::string cron, time_zone;
    Stamp next, last;  // times of the next run (0: not yet known) and the last run (0: none)
    std::uint64_t runs = 0, missed = 0;
    std::string failure;  // why the last run failed
    /// How far MoveClock has advanced the clock since the schedule was added; `cron` applies to the
    /// wall time plus this offset. The field is not sent beyond the leader. Since version 16.
    std::chrono::milliseconds advanced{0};
};

struct TopicView {
    QueueView queue;  // `queue.ready` is the total backlog of the topic's subscriptions
    FilterType filter = FilterType::tags;
    std::uint64_t subscriptions = 0;
};

struct SubscriptionView {
    QueueView queue;   // holds the subscription's backlog
    std::string name;  // without the topic's name
    Protocol protocol = Protocol::pull;
    std::string address, secret;
    std::vector<std::string> tags, bindings;
    std::int64_t lifetime = 0;
    SubscriptionAttributes attributes;
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    std::uint64_t dropped = 0;
    std::string failure;       // why the last push failed; empty if the push succeeded
    Stamp failed_at;           // when the first push failed after the last success
    Stamp next_attempt;        // when the oldest waiting message is retried, if its push failed
    std::uint32_t failed = 0;  // failed attempts of the oldest waiting message
    std::string policy{};
    bool policy_of_body = false;
    std::uint64_t delivered = 0, dead_lettered = 0;  // messages, counted since format version 12
    OldSecret old_secret{};  // the previous signing secret until it expires; never shown by an API
    std::vector<std::string> former_secrets{};  // earlier signing secrets; never shown by an API
};

/// Which messages a subscription gets, and where its dead letters go; a part of SubscriptionView.
struct SubscriptionRoute {
    std::vector<std::string> tags{}, bindings{};
    bool has_policy = false;
    std::string dead_letters{};
};

/// The dead letter of a job that was retried, which the retry did not remove.
struct RemainingDeadLetter {
    std::uint64_t job = 0;  // the job's position in its ticket, from 1
    std::uint64_t id = 0;   // of the message
    std::string queue{};
    std::string reason{};  // edited, leased, moved, otherShard, olderRelease or forbidden
};

/// What MoveMessages, RedriveSelected, DeleteSelected or ReleaseSelected did.
struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;  // messages skipped: not dead letters, or their source is gone
    std::optional<std::uint64_t> next{};  // the sequence number to continue from; nothing: done
    std::string full{};                   // the queue that had no room for the next message
    /// How many of `count` may not have reached their shard yet; set by the node that was asked.
    std::uint64_t pending = 0;
    // Since version 18:
    std::uint64_t uncommitted = 0;  // those of `count` whose transaction was never committed
    std::uint64_t removed_dead_letters = 0;  // dead letters removed because their jobs were retried
    std::vector<RemainingDeadLetter> remaining{};
};

/// The preview of a rewind.
struct RewindPeeked {
    Stamp to;                 // the time to pass to RewindQueue
    std::uint64_t count = 0;  // deleted messages that the rewind would restore
    /// Some messages that were sent before this time may be gone. Nothing: it is not known.
    std::optional<Stamp> complete_since{};
};

// The encoders compute the structs below from the state machine's answer.

/// One event in a message trace. It concerns one message, or all messages of a queue.
struct TraceEntry {
    Stamp at;
    std::string event;        // "send", "receive", "dead-letter", ...
    std::string queue;        // a queue, a topic, or "topic.subscription"
    std::string id;           // the message id; empty: the event concerns all messages of the queue
    std::string client, key;  // address and secret id; empty: no request caused it
    std::string detail;
};

struct ClusterReplica {
    std::string id;
    std::string role;
    std::uint64_t lag = 0;
    bool in_sync = false;
};

struct ClusterGroup {
    std::uint64_t id = 0;
    std::string leader;  // the leader's node id; "0" if no leader is known
    std::uint64_t term = 0;
    std::uint64_t commit = 0;
    std::vector<ClusterReplica> replicas;
};

/// A unit that a shard owns: a queue, a topic, or the part of a namespace that is not listed apart.
struct ShardName {
    std::string kind{};  // namespace, queue, topic
    std::uint64_t namespace_id = 0;
    std::string name{};  // empty for a namespace
    std::uint64_t stored_bytes = 0, recent_messages = 0;
};

}  // namespace cmq::broker
