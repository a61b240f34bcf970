// api/views.h: answers that the broker writes and the client reads (api/answer_fields.h).
#pragma once

#include "api/attribute_values.h"
#include "api/message.h"

namespace cmq::broker {

/// The failed attempts of a queue or subscription, and when it last dropped a message.
struct FailureSummary {
    std::uint64_t failed_attempts = 0;
    std::optional<Stamp> counted_from{};  // nothing: from its creation
    std::optional<Stamp> last_failure{}, last_drop{};
    bool accepts_drops = false;  // the finding messages-dropped is accepted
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
    std::uint64_t undeleted() const { return ready + in_flight + delayed; }
    std::optional<std::uint64_t>
        generation{};                          // changes with each rewind; nothing: an older leader
    std::optional<FailureSummary> failures{};  // nothing: version 18 is not in force
    std::optional<std::uint64_t>
        purged{};  // messages, ever; nothing: an older leader, or no ledger
    /// Whether no group of a FIFO queue can deliver a message. Nothing: another kind of queue, or
    /// an older leader.
    std::optional<bool> is_blocked{};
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
    std::optional<std::uint64_t> bytes{};      // as in Usage; nothing: the leader is older
    std::optional<FailureSummary> failures{};  // as in QueueView
    std::optional<std::uint64_t> consumers{};  // seen recently; nothing: the leader is older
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

/// What MoveMessages, RedriveSelected, DeleteSelected or ReleaseSelected did.
/// The dead letter of a job that was retried, which the retry did not remove.
struct RemainingDeadLetter {
    std::uint64_t job = 0;  // from 1
    std::uint64_t id = 0;   // of the message
    std::string queue{};
    std::string reason{};  // edited, leased, moved, otherShard, olderRelease or forbidden
};

struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;         // they were no dead letters, or their old queue is gone
    std::optional<std::uint64_t> next{};  // go on from here; nothing: that was all
    std::string full{};                   // the queue that has no room for the next one
    /// Those of `count` that are not known to have reached another shard. The asked node sets it.
    std::uint64_t pending = 0;
    // Since version 18:
    std::uint64_t uncommitted = 0;  // those of `count` whose transaction was never committed
    std::uint64_t removed_dead_letters = 0;  // by the retry of a ticket
    std::vector<RemainingDeadLetter> remaining{};
};

struct RewindPeeked {
    Stamp to;                 // the time for RewindQueue
    std::uint64_t count = 0;  // deleted messages that it would bring back
    /// Some messages that were sent before this time may be gone. Nothing: it is not known.
    std::optional<Stamp> complete_since{};
};

// The encoders compute these from the answer of the state.

/// What happened to a message, or to all of a queue.
struct TraceEntry {
    Stamp at;
    std::string event;        // "send", "receive", "dead-letter", ...
    std::string queue;        // or a topic, or "topic.subscription"
    std::string id;           // empty: of all messages of the queue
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
    std::string leader;  // "0": none is known
    std::uint64_t term = 0;
    std::uint64_t commit = 0;
    std::vector<ClusterReplica> replicas;
};

/// A queue, a topic, or all of a namespace that is not listed by itself.
struct ShardName {
    std::string kind{};  // namespace, queue, topic
    std::uint64_t namespace_id = 0;
    std::string name{};  // empty for a namespace
    std::uint64_t stored_bytes = 0, recent_messages = 0;
};

}  // namespace cmq::broker
