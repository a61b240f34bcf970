// api/views.h: answers that the broker writes and the client reads (api/answer_fields.h).
#pragma once

#include "api/attribute_values.h"
#include "api/message.h"

namespace cmq::broker {

/// The failed delivery attempts of a queue or subscription, and when it last dropped a message.
struct FailureSummary {
    std::uint64_t failed_attempts = 0;
    std::optional<Stamp> counted_from{};  // start of counting; unset means the queue's creation
    std::optional<Stamp> last_failure{}, last_drop{};
    bool accepts_drops = false;  // The user has muted `cmq doctor`'s warning of dropped messages.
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
    std::uint64_t undecided = 0;  // messages whose transaction awaits commit or rollback
    /// How many `delayed` messages wait for a retry.
    std::optional<std::uint64_t> retrying{};
    std::optional<std::uint64_t> sent{};  // messages ever added
    std::optional<DropCounts> drops{};    // dropped messages; empty before cluster format 16
    /// Shards that did not answer when asked which of their queues dead-letter into this queue.
    std::vector<ShardId> unlisted_shards{};
    std::uint64_t undeleted() const { return ready + in_flight + delayed; }
    /// Changes whenever the queue is rewound to replay messages.
    std::optional<std::uint64_t> generation{};
    std::optional<FailureSummary> failures{};  // empty until the cluster uses format version 18
    /// How many messages were ever purged.
    std::optional<std::uint64_t> purged{};
    /// Whether every ready message of a FIFO queue waits for an earlier one of its message group.
    /// Empty for other kinds of queue.
    std::optional<bool> is_blocked{};
    bool is_restoring = false;  // A rewind has yet to restore some of its messages.
    /// Every message that was deleted since this time can be restored. Empty if rewind is off, or
    /// if the time is unknown.
    std::optional<Stamp> history_since{};
    /// The size of the `rewindable` messages; an estimate for a queue with a named rewind period.
    /// Empty if rewind is off.
    std::optional<std::uint64_t> history_bytes{};
};

/// The message counts of a queue or topic, as an item of a list.
struct QueueCounts {
    QueueId id;
    std::string name;
    std::uint64_t ready = 0, in_flight = 0, delayed = 0;
    Stamp oldest;  // enqueue time of the oldest undeleted message; the current time if none
    std::uint64_t sent = 0;    // messages ever added to the queue, or published to the topic
    std::uint64_t parked = 0;  // long-polling receives now waiting; filled in by the leader
    bool takes_dead_letters = false;
    Stamp created, modified;
    std::string dead_letters{};       // the name of its dead-letter queue; empty: none
    std::uint64_t subscriptions = 0;  // the topic's subscriptions; 0 for a queue
    DropCounts drops{};
    bool is_paused = false;
    std::optional<std::uint64_t> bytes{};      // stored bytes
    std::optional<FailureSummary> failures{};  // empty until the cluster uses format version 18
    std::optional<std::uint64_t> consumers{};  // consumers seen recently
};

struct ScheduleView {
    std::uint64_t id = 0;
    Namespace space;
    std::string name, queue;
    std::string body;        // empty: the caller may not peek at `queue`
    std::int64_t every = 0;  // the interval in seconds; 0: `cron` gives the times
    std::string cron, time_zone;
    Stamp next, last;  // times of the next run (0: not yet known) and the last run (0: none)
    std::uint64_t runs = 0, missed = 0;
    std::string failure;  // why the last run failed
    /// How far tests have advanced the broker's clock since the schedule was added. The leader
    /// matches `cron` against wall time plus this. Since cluster format version 16.
    std::chrono::milliseconds advanced{0};
    bool lacks_room = false;  // Its queue is full. Only for the leader; neither stored nor sent.
};
inline constexpr std::string_view full_queue_failure = "the queue is full";

struct TopicView {
    QueueView queue;  // `queue.ready` is the total backlog of the topic's subscriptions
    FilterType filter = FilterType::tags;
    std::uint64_t subscriptions = 0;
};

struct SubscriptionView {
    QueueView queue;   // the internal queue that holds the subscription's backlog
    std::string name;  // the subscription's name, without the "topic." prefix
    Protocol protocol = Protocol::pull;
    std::string address, secret;
    std::vector<std::string> tags, bindings;
    std::int64_t lifetime = 0;
    SubscriptionAttributes attributes;
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    std::uint64_t dropped = 0;
    std::string failure;       // why the last push failed; empty if the push succeeded
    Stamp failed_at;           // when the current series of failed pushes began
    Stamp next_attempt;        // when the oldest waiting message is retried, if its push failed
    std::uint32_t failed = 0;  // failed attempts of the oldest waiting message
    std::string policy{};
    bool policy_of_body = false;
    std::uint64_t delivered = 0, dead_lettered = 0;  // message totals; since format version 12
    OldSecret old_secret{};  // the previous signing secret until it expires; never shown by an API
    std::vector<std::string> former_secrets{};  // earlier signing secrets; never shown by an API
};

/// Which messages a subscription gets, and where its dead letters go; a part of SubscriptionView.
struct SubscriptionRoute {
    std::vector<std::string> tags{}, bindings{};
    bool has_policy = false;
    std::string dead_letters{};
};

/// A failed job's message that stayed in a dead-letter queue although the job was retried.
struct RemainingDeadLetter {
    std::uint64_t job = 0;  // the job's position in its batch, from 1
    std::uint64_t id = 0;   // the id of the message in the dead-letter queue
    std::string queue{};
    /// Why the retry did not delete the message from the dead-letter queue. One of: "edited",
    /// "leased", "moved", "otherShard", "olderRelease" (which stored it), "forbidden" (no access).
    std::string reason{};
};

/// The result of a command that moves, redrives, deletes or releases many messages at once.
struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;  // messages not redriven: they have no existing source queue
    std::optional<std::uint64_t> next{};  // the sequence number to continue from; nothing: done
    std::string full{};                   // the destination queue, if it filled up during the move
    /// Moved messages that may still be in transit to another shard; set by the answering node.
    std::uint64_t pending = 0;
    // The fields below exist since format version 18.
    std::uint64_t uncommitted = 0;  // moved messages that a producer sent but never committed
    /// For a command that retries failed jobs: how many of their old dead letters it deleted.
    std::uint64_t removed_dead_letters = 0;
    std::vector<RemainingDeadLetter> remaining{};
    /// Dead letters that a redrive left because they were never committed. Since format version 20.
    std::uint64_t skipped_transactions = 0;
};

/// The preview of a rewind, which restores a queue's deleted messages for replay.
struct RewindPeeked {
    Stamp to;                 // the time to rewind to; pass it to the RewindQueue command
    std::uint64_t count = 0;  // deleted messages that the rewind would restore
    /// A rewind may miss messages that were sent (for PeekRestore: deleted) before this time; empty
    /// if it is unknown.
    std::optional<Stamp> complete_since{};
    std::optional<std::uint64_t> next{};  // PeekRestore has another page, from this sequence on.
};

/// The receipt handles, in decimal digits, of those deliveries whose messages were cancelled.
struct CancelledHandles {
    std::vector<std::string> handles{};
    /// The ConsumerId of each lease that was asked about and holds. It does not leave the leader.
    std::vector<std::uint32_t> holders{};
};

// The API's response encoders compute the structs below from the state machine's answer.

/// One event in a message trace. It concerns one message, or all messages of a queue.
struct TraceEntry {
    Stamp at;
    std::string event;        // "send", "receive", "dead-letter", ...
    std::string queue;        // a queue, a topic, or "topic.subscription"
    std::string id;           // the message id; empty: the event concerns all messages of the queue
    std::string client, key;  // the caller's address and key id; empty for an internal event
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

/// An item that a shard owns and a split can move: a queue, a topic, or a namespace. A namespace
/// stands for those of its queues and topics that are not listed separately.
struct ShardName {
    std::string kind{};  // "namespace", "queue" or "topic"
    std::uint64_t namespace_id = 0;
    std::string name{};  // the queue's or topic's name; empty for a namespace
    std::uint64_t stored_bytes = 0, recent_messages = 0;
};

}  // namespace cmq::broker
