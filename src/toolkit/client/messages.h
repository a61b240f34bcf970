// client/messages.h: the values in answers of the broker. Ids and handles are text of decimal
// digits; times have whole seconds.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "api/attribute_values.h"
#include "api/cluster.h"
#include "api/consumers.h"
#include "api/results.h"
#include "base/ids.h"
#include "base/result.h"

namespace cmq::client {

/// Names and values.
using MessageAttributes = std::vector<std::pair<std::string, std::string>>;

/// The queue that a dead letter came from.
struct Origin {
    std::string queue;
    Stamp enqueued;
    std::uint64_t receives = 0;
    std::string reason{};  // of the last failure; empty: not known
    std::string errors{};  // the end of its last run's standard error, from a queue with results
};

/// The common part of received and peeked messages.
struct KnownMessage {
    std::string id;
    std::string body;  // any bytes
    Stamp enqueued;
    std::uint64_t receives = 0;  // so far, the present one included
    std::string group{};         // empty: none
    std::string routing_key{};   // of a published one; may be empty
    std::vector<std::string> tags{};
    MessageAttributes attributes{};
    std::optional<Origin> origin{};
    std::int64_t priority = 0;
    std::uint64_t copy = 0;  // distinguishes the copies of one published message, which share `id`
};

struct Message : KnownMessage {
    std::string handle;
    Stamp next_visible;  // when it is delivered again unless deleted
    Stamp first_received;
    std::uint64_t salt = 0;              // part of the id that SQS clients see
    bool wants_report = false;           // its queue has results: settle it with a RunReport
    std::uint64_t output_bytes_max = 0;  // of that report; 0: no sender waits for the output
    std::uint64_t attempts_max = 0;      // then it fails for good; 0: its queue decides
};

/// What a worker tells of one run of a job.
struct RunReport {
    std::int64_t status = 0;  // 0 to 255: the exit status, or 128 + the number of a signal
    std::chrono::milliseconds duration{0};
    std::string output{};  // any bytes: the start of its standard output
    bool is_cut = false;   // there was more than Message::output_bytes_max
    std::string errors{};  // any bytes: the last broker::stderr_bytes_max of its standard error
};

struct JobResult {
    std::uint64_t job = 0;  // its position under its ticket, from 1
    std::string id{}, body_start{};
    std::string outcome{};  // one of broker::job_outcome_names
    std::uint64_t attempts = 0;
    std::string reason{};
    bool has_run = false;  // a worker has reported `run`
    RunReport run{};
};
struct ResultPage {
    broker::TicketCounts counts{};
    std::vector<JobResult> results{};
    std::uint64_t through = 0;  // the last job that this page or an earlier one covers
};

struct QueueCounts {
    std::uint64_t ready = 0;
    std::uint64_t in_flight = 0;
    std::uint64_t delayed = 0;
    Stamp oldest;              // as in QueueDetails
    std::uint64_t sent = 0;    // messages that ever came into it
    std::uint64_t parked = 0;  // receives that wait for a message
    bool takes_dead_letters = false;
    Stamp created, modified;
    broker::DropCounts drops{};
    bool is_paused = false;
    std::optional<std::uint64_t> bytes{};  // stored; nothing: the broker is too old
};
struct QueueName {
    std::string id;
    std::string name;
    std::optional<QueueCounts> counts{};  // when asked for, and not by a broker of an older release
};
struct QueueList {
    std::uint64_t total = 0;  // before paging
    std::vector<QueueName> queues;
};

struct QueueDetails {
    std::string id;
    std::string name;
    broker::Attributes attributes;
    Stamp created;
    Stamp modified;
    std::uint64_t ready = 0;
    std::uint64_t in_flight = 0;
    std::uint64_t delayed = 0;
    std::uint64_t rewindable = 0;
    Stamp oldest;  // enqueue time of the oldest undeleted message; the broker's time when none
    std::vector<std::string> dead_letter_sources;             // whose dead letters come here
    std::uint64_t undecided = 0;                              // transactions; not among the others
    std::optional<broker::TransactionPolicy> transactions{};  // nothing: neither set nor used
    /// Those of `delayed` that wait for a retry. Nothing: the broker does not count them.
    std::optional<std::uint64_t> retrying{};
    std::optional<broker::DropCounts> drops{};  // nothing: likewise
    std::vector<ShardId> unlisted_shards{};     // that did not answer, and may have more sources
    std::uint64_t undeleted() const { return ready + in_flight + delayed; }
};

/// What one request to move messages did; each moves a limited number.
struct Moved {
    std::uint64_t count = 0;
    std::uint64_t left_alone = 0;       // without a queue to go back to
    std::optional<std::uint64_t> next;  // continue from there; nothing: finished
    std::string full;                   // the queue that was full; empty: none
    std::uint64_t pending = 0;          // still on their way to another shard; not in `count`
};

/// A message that recurs.
struct Schedule {
    std::string name, queue, body;
    std::chrono::seconds every{0};  // 0: as `cron` says
    std::string cron, time_zone;
    std::optional<Stamp> next{}, last{};
    std::uint64_t sent = 0, missed = 0;
    std::string failure{};  // of the last run
};

/// What happened to a message, or to all of a queue.
struct TrackEvent {
    Stamp at;
    std::string event;        // "send", "receive", "dead-letter", ...
    std::string queue;        // or a topic, or "topic.subscription"
    std::string id;           // empty: of all messages of the queue
    std::string client, key;  // address and secret id; empty: no request caused it
    std::string detail;
};

struct TopicDetails {
    std::string id;
    std::string name;
    bool by_routing_key = false;  // else by tags
    std::uint64_t subscriptions = 0;
    std::uint64_t waiting = 0;      // messages, over all subscriptions
    broker::Attributes attributes;  // those of broker::topic_table, and the retention
    Stamp created;
    Stamp modified;
};

struct SubscriptionName {
    std::string id;
    std::string name;
    std::string to;                                      // as in SubscribeOptions
    std::optional<broker::SubscriptionCounts> counts{};  // not by a broker of an older release
};
struct SubscriptionList {
    std::uint64_t total = 0;  // before paging
    std::vector<SubscriptionName> subscriptions;
};
struct SubscriptionDetails : SubscriptionName {
    std::vector<std::string> tags, bindings;
    std::uint64_t waiting = 0;
    std::uint64_t dropped = 0;
    broker::SubscriptionAttributes attributes;
    std::string retry, content, policy, scope;  // as in SubscribeOptions
    std::string secret;                         // may be empty
    std::string failure;                        // of the last push; empty: it was taken
    std::optional<Stamp> failing_since;         // then
    std::uint64_t failed_attempts = 0;          // of the first message that waits
    std::optional<Stamp> next_attempt;          // then
    Stamp created;
    Stamp modified;
    // The broker does not reveal headers and credentials. See digest_for in client/topics.h.
    std::vector<std::string> header_names{};
    std::string headers_digest{}, basic_auth_digest{};
    std::optional<Stamp> old_secret_expires{};
    std::vector<std::string> old_secret_digests{};  // of the secrets that were replaced
};

struct SubscriptionTest {
    std::string request, body;  // as they were sent
    std::int64_t status = 0;    // of the answer; 0: there was none
    std::string answer;
    std::string failure;  // empty: the message was taken
    std::chrono::milliseconds took{0};
};

struct PeekedMessage : KnownMessage {
    std::uint64_t sequence = 0;
    std::string phase;             // ready, inflight, delayed, deleted, damaged
    std::optional<Stamp> visible;  // when it becomes visible; nothing: it is visible, or deleted
    bool is_blocked = false;       // it is ready, but waits for another message
    std::optional<broker::ConsumerView> holder{};
};
struct Peeked {
    std::vector<PeekedMessage> messages;
    std::optional<std::uint64_t> next;  // the next page begins there; nothing: finished
};

struct Watched {
    std::vector<PeekedMessage> messages;
    std::string cursor;      // asks for the next page
    std::uint64_t next = 0;  // the sequence at which that page begins
    std::uint64_t end = 0;   // the sequence that the queue's next message gets
};

/// What a rewind would bring back.
struct RewindPeeked {
    Stamp to;                 // the time to rewind to
    std::uint64_t count = 0;  // deleted messages that come back
};

/// How far a rotation of the cluster secrets has come.
struct Rotation {
    std::string phase{};                          // "started", "switched" or "done"
    std::string root_key{};                       // id of the new one
    std::string authorities{};                    // PEM: the CAs that clients must trust now
    std::vector<std::string> nodes{}, lacking{};  // members that have followed, and the others
};

/// An error that a broker in development should make.
struct Fault {
    std::string kind;         // refuse, delay, loseAnswer, repeat
    std::uint64_t count = 1;  // requests
    std::string action{};     // SendMessage ...; empty: any
    std::optional<std::uint32_t> code{};
    std::optional<std::chrono::milliseconds> delay{};
};

/// A node of the cluster; ids are decimal digits.
struct ClusterNode {
    std::string id;
    std::uint64_t number = 0;
    std::uint64_t incarnation = 0;
    std::string address;   // for other nodes
    std::string endpoint;  // for clients
    std::string zone;      // may be empty
    std::string role;      // leader, voter, learner, spare
    std::string state;     // up, down, catching up
    std::uint64_t lag = 0;
    bool in_sync = false;
    std::string progress;             // while it is not in sync: "state 40%", "bodies", "log"
    std::uint64_t newest_format = 0;  // that its release knows; 0: not known yet
    std::string digest{};             // matches, differs; empty: not compared yet
    std::uint64_t shard = 1;          // 0: a spare
    std::string duty = "replica";     // spare, incoming, replica, leaving, released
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
/// The fields from `leader` on are from its leader's latest report.
struct ClusterShard {
    std::uint64_t id = 0;
    std::string stage{};  // planned, live, abandoned
    std::uint64_t epoch = 0;
    std::uint64_t parent = 0;  // 0: it began empty
    std::string leader{};      // "0": none has reported lately
    std::uint64_t copies_in_sync = 0;
    std::uint64_t queues = 0, messages = 0, stored_bytes = 0, outbox_messages = 0;
    std::uint64_t busy_percent = 0, disk_percent = 0;
    std::string split{};  // its latest: frozen, cancelled, finished, trimmed; empty: none
    bool is_recovering = false;
};
struct ClusterDetails {
    std::vector<ClusterNode> nodes;
    std::uint64_t copies_in_sync = 0;
    std::vector<ClusterGroup> groups;
    std::uint64_t format_version = 0;    // in force
    std::vector<ClusterShard> shards{};  // none while `settings.replicas` is 0
    broker::ScaleSettings settings{};
};

/// A queue, a topic, or all of a namespace that is not listed by itself.
struct ShardName {
    std::string kind{};  // namespace, queue, topic
    std::uint64_t namespace_id = 0;
    std::string name{};  // empty for a namespace
    std::uint64_t stored_bytes = 0, recent_messages = 0;
};
struct PlannedShard {
    std::uint64_t shard = 0;
    std::vector<std::string> nodes{};
    std::vector<ShardName> departing{};
    std::uint64_t bytes_to_copy = 0;  // to each node
};

/// What became of a removal.
enum class Removal { done, would_leave_one_zone };

/// A handle of a batch that was not deleted.
struct NotDeleted {
    std::string handle;
    Error error;
};

}  // namespace cmq::client
