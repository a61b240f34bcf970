// client/messages.h: the values in answers of the broker. Ids and handles are text of decimal
// digits; times have whole seconds.
//
// A struct that extends one of the broker redeclares its ids and enumerations as text, because a
// newer broker may send names that this release does not know.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "api/attribute_values.h"
#include "api/cluster.h"
#include "api/consumers.h"
#include "api/format_version.h"
#include "api/outcomes.h"
#include "api/results.h"
#include "api/uncommitted.h"
#include "api/views.h"
#include "base/ids.h"
#include "base/result.h"

namespace cmq::client {

using broker::ClusterGroup, broker::ClusterReplica, broker::QueueCounts, broker::RewindPeeked;
using broker::LeaseOutcome, broker::ShardName;
using broker::Moved;  // Here `count` does not include `pending`.
using SubscriptionTest = broker::Tested;
using TrackEvent = broker::TraceEntry;

/// Names and values.
using MessageAttributes = std::vector<std::pair<std::string, std::string>>;

/// The queue that a dead letter came from.
struct Origin {
    std::string queue;
    Stamp enqueued;
    std::uint64_t receives = 0;
    std::string reason{};    // of the last failure; empty: not known
    std::string errors{};    // the end of its last run's standard error, from a queue with results
    Stamp first_received{};  // in any queue; zero if unknown
    std::uint64_t earlier_receives = 0;  // before the message came to `queue`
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

    /// Returns whether this is the dead letter of a transaction that was never committed.
    bool is_uncommitted() const {
        return origin && broker::was_never_committed(origin->queue, origin->reason);
    }
};

struct Message : KnownMessage {
    std::string handle;
    Stamp next_visible;  // when it is delivered again unless deleted
    Stamp first_received;
    std::uint64_t salt = 0;              // part of the id that SQS clients see
    bool wants_report = false;           // its queue has results: settle it with a RunReport
    std::uint64_t output_bytes_max = 0;  // of that report; 0: no sender waits for the output
    std::uint64_t attempts_max = 0;      // then it fails for good; 0: its queue decides
    std::uint64_t job = 0;               // its position under its ticket, from 1; 0: not known
    bool is_redriven = false;  // It has rejoined its ticket, for which no sender may be waiting.
    broker::DeliveryAttempt attempt{};
    std::uint64_t sequence = 0;  // its position in the queue
};

/// A message in flight, as a queue's senders may see it.
struct RunningJob {
    std::string id{};
    std::optional<std::chrono::seconds> in_flight_for{};
    std::optional<broker::ConsumerView> holder{};  // unknown after a restart or a new leader
    std::optional<std::string> input{};            // if the key may peek, or owns the job's ticket
    std::optional<Stamp> lease_end{};              // Older brokers omit it.
};

/// The answer to a send.
struct Stored {
    std::vector<std::string> ids;  // in the order of the bodies
    bool is_duplicate = false;     // An earlier send stored them.
};

/// What a worker tells of one run of a job.
struct RunReport {
    std::int64_t status = 0;  // 0 to 255: the exit status, or 128 + the number of a signal
    std::chrono::milliseconds duration{0};
    std::string output{};  // any bytes: the start of its standard output
    bool is_cut = false;   // there was more than Message::output_bytes_max
    std::string errors{};  // any bytes: the last broker::stderr_bytes_max of its standard error
    bool is_open = false;  // a process that it left behind still had its output pipe open
};

struct JobResult {
    std::uint64_t job = 0;  // its position under its ticket, from 1
    std::string id{}, body_start{};
    /// One of broker::job_outcome_names, or "unreported": a consumer deleted it without a report.
    std::string outcome{};
    std::uint64_t attempts = 0;
    std::string reason{};
    bool has_run = false;  // a worker has reported `run`
    RunReport run{};
    std::optional<std::string> input{};  // only of a named ticket, as is `line`
    std::uint64_t line = 0;

    bool may_not_have_run() const {
        return !has_run && (outcome == "failed" || (outcome == "gone" && attempts > 0));
    }
};
struct ResultPage {
    broker::TicketCounts counts{};
    std::vector<JobResult> results{};
    std::uint64_t through = 0;  // the last job that this page or an earlier one covers
};

struct QueueName {
    std::string id;
    std::string name;
    std::optional<QueueCounts> counts{};  // when asked for
};
struct QueueList {
    std::uint64_t total = 0;  // before paging
    std::vector<QueueName> queues;
};

struct QueueDetails : broker::QueueView {
    std::string id;
    std::vector<std::string> dead_letter_sources;  // the names of `sources`
    /// SQS clients have a visibility timeout of 0. `attributes` has the second that others get.
    bool has_zero_timeout = false;
};

/// A message that recurs.
struct Schedule : broker::ScheduleView {
    std::chrono::seconds every{0};  // 0: as `cron` says
    std::optional<Stamp> next{}, last{};
    bool allows_any_step = false;  // when it is added; see schedule::Cron::check_steps
};

struct TopicDetails : broker::TopicView {
    std::string id;
    std::string name;
    bool by_routing_key = false;    // else by tags
    std::uint64_t waiting = 0;      // messages, over all subscriptions
    broker::Attributes attributes;  // those of broker::topic_table, and the retention
    Stamp created;
    Stamp modified;
};

struct SubscriptionName {
    std::string id;
    std::string name;
    std::string to;  // as in SubscribeOptions
    std::optional<broker::SubscriptionCounts> counts{};
    std::string protocol{}, address{};
};
struct SubscriptionList {
    std::uint64_t total = 0;  // before paging
    std::vector<SubscriptionName> subscriptions;
};
struct SubscriptionDetails : SubscriptionName, broker::SubscriptionView {
    using SubscriptionName::address, SubscriptionName::name, SubscriptionName::protocol;
    std::uint64_t waiting = 0;
    std::string retry, content, scope;  // as in SubscribeOptions
    std::optional<Stamp> failed_at, next_attempt;
    Stamp created;
    Stamp modified;
    // The broker does not reveal headers and credentials. See digest_for in client/topics.h.
    std::vector<std::string> header_names{};
    std::string headers_digest{}, basic_auth_digest{};
    std::optional<Stamp> old_secret_expires{};
    std::vector<std::string> old_secret_digests{};  // of the secrets that were replaced
};

struct PeekedMessage : KnownMessage {
    std::uint64_t sequence = 0;
    std::string phase;             // ready, inflight, delayed, deleted, damaged
    std::optional<Stamp> visible;  // when it becomes visible; nothing: it is visible, or deleted
    bool is_blocked = false;       // it is ready, but waits for another message
    std::optional<broker::ConsumerView> holder{};
    std::optional<std::chrono::seconds> in_flight_for{};  // since its latest receive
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
struct ClusterNode : broker::NodeView {
    std::string id;
    std::uint64_t number = 0;
    std::uint64_t incarnation = 0;
    std::string role;                 // leader, voter, learner, spare
    std::string state;                // up, down, catching up
    std::string progress;             // while it is not in sync: "state 40%", "bodies", "log"
    std::uint64_t newest_format = 0;  // that its release knows; 0: not known yet
    std::string digest{};             // matches, differs; empty: not compared yet
    std::uint64_t shard = 1;          // 0: a spare
    std::string duty = "replica";     // spare, incoming, replica, leaving, released
};
struct ClusterShard : broker::ShardSummary {
    std::uint64_t id = 0, epoch = 0, parent = 0, busy_percent = 0, disk_percent = 0;
    std::string stage{};   // planned, live, abandoned
    std::string leader{};  // "0": none has reported lately
    std::string split{};   // its latest: frozen, cancelled, finished, trimmed; empty: none
};
struct ClusterDetails : broker::ClusterView {
    std::vector<ClusterNode> nodes;
    std::vector<ClusterGroup> groups;
    std::uint64_t format_version = 0;    // in force
    std::vector<ClusterShard> shards{};  // none while `settings.replicas` is 0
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
    LeaseOutcome lease{};  // what became of its message instead
};

}  // namespace cmq::client
