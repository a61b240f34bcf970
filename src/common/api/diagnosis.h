// api/diagnosis.h: the request behind `cmq doctor`, the facts that shards supply for it, and the
// problems that it reports. diagnosis/diagnosis.h derives the problems from the facts.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "api/access.h"
#include "api/limits.h"
#include "api/tenants.h"
#include "api/traits.h"
#include "base/ids.h"

namespace cmq::broker {

/// The range and default, in seconds, of how long messages may wait unreceived without a warning.
inline constexpr Range unattended_time{0, forever, 300};
inline constexpr std::chrono::hours drop_window{1};  // how long dropped messages are reported

/// A request for the problems and suggestions (`cmq doctor` findings) that the caller may see.
struct Diagnose {
    std::chrono::seconds idle{unattended_time.usual};  // warn of messages unreceived for this long
    Namespace space{};                                 // the caller's namespace
    Rights rights{};
    std::vector<std::string> subjects{};  // names of queues etc. whose findings are listed in full

    bool is_for_operator() const { return rights.role == Role::cluster_operator; }
};

/// One problem or suggestion that `cmq doctor` reports.
struct Finding {
    std::string kind{};  // a stable identifier for programs, such as "queue-full"
    std::string what{};
    std::string why{};                 // why the finding matters
    std::string remedy{};              // a shell command that helps, perhaps with a comment
    std::string severity = "warning";  // or "critical", or "suggestion"
    std::string subject_type{}, subject{}, namespace_name{};
    std::uint64_t more = 0;  // how many further findings of this kind are omitted
    bool attention = false;  // something is wrong, but only `cmq doctor --strict` fails for it

    bool is_problem() const { return severity != "suggestion" && !attention; }
};

struct Diagnosis {
    std::vector<Finding> findings{};       // grouped by kind, the most severe kinds first
    std::vector<std::string> unchecked{};  // the checks that could not run, each as "WHAT: WHY"
};

/// Asks a shard for a page of diagnostic facts about the queues of the request's namespace.
/// Namespace 0 means every namespace. Only nodes send this request. Since format version 16.
struct CollectFacts {
    std::uint64_t from = 0;  // the queue id at which the page starts

    QueryTraits traits() const { return operator_query(oldest_served_format, Scope::first); }
};

struct RecentDrop {
    std::string reason{};
    std::uint64_t messages = 0;  // messages dropped; the count restarts after an hour without drops
    std::chrono::seconds ago{0};  // time since the last drop
};

/// The message in a queue whose first delivery attempt was the longest ago.
struct OldestAttempt {
    enum class State : std::uint8_t { ready, in_flight, retrying };

    std::uint64_t id = 0, receives = 0;
    State state = State::ready;
    /// The time since the message was first received. After a failed attempt, the queue's initial
    /// retry delay is subtracted. Time before the end of the queue's latest pause does not count.
    std::chrono::seconds age{0};
};

/// How many messages entered a queue, and were consumed or forwarded, in about ten minutes.
struct Throughput {
    std::uint64_t taken = 0;       // messages consumed within `span`; 0: deliveries have stalled
    std::uint64_t arrived = 0;     // messages that arrived within `span`
    std::chrono::seconds span{0};  // the period that `taken` and `arrived` cover
    std::chrono::seconds age{0};   // the greatest age of a message when consumed, within `span`
    std::optional<std::chrono::seconds> last{};  // time since a delivery last succeeded, if known
};

/// A point in a queue's expiry forecast: how many messages expire by then unless they are consumed.
struct ExpiryStep {
    std::chrono::seconds in{0};  // time from now until all of `messages` have expired
    std::uint64_t messages = 0;  // messages that expire within `in`, counted cumulatively
    /// How many messages can be delivered before expiry, despite pauses, rate limits and delays.
    std::uint64_t reachable = 0;
    bool is_near = false;  // The messages are in the last quarter of their retention.
};

/// The diagnostic facts about one queue, topic, subscription or other holder of messages.
// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): short-lived, and grouped by meaning
struct QueueFacts {
    enum class Type : std::uint8_t { queue, topic, subscription, transactions, outbox, schedule };
    enum class Push : std::uint8_t { none, active, unconfirmed };

    std::uint64_t id = 0;
    Namespace space{};  // the namespace as users see it, not an internal one derived from it
    Type type = Type::queue;
    /// The name of the queue, topic etc. An outbox for another shard is named after its source.
    std::string name{};
    std::string target{}, dead_letters{};  // destination and dead-letter queue; empty: none
    std::string failure{};                 // why the last delivery failed
    Push push = Push::none;
    std::uint64_t subscriptions = 0;
    std::uint64_t messages = 0, ready = 0, in_flight = 0, parked = 0;
    /// The size of all stored messages, and an estimate for the deleted ones kept for replay.
    std::uint64_t bytes = 0, rewind_bytes = 0;
    std::chrono::seconds waited{0};  // the longest that a message has been ready
    bool is_paused = false, has_rate = false;
    /// For a subscription, `messages_max` and `bytes_max` may be no_backlog_limit.
    std::uint64_t messages_max = 0, message_bytes_max = 0, bytes_max = 0;
    /// How many messages may be in flight, and how often each may be received; 0: no limit.
    std::uint64_t in_flight_max = 0, receives_max = 0;
    /// The id of the message that was received most often, and its number of receives.
    std::uint64_t most_received = 0, receives = 0;
    bool blocks_group = false;             // The most-received message blocks its FIFO group.
    std::vector<std::uint64_t> damaged{};  // the ids of damaged messages
    std::vector<RecentDrop> drops{};
    // Since format version 17:
    std::string accepted{};        // the kinds of `cmq doctor` finding to omit, comma-separated
    bool waits_by_design = false;  // messages wait for a timed pause to end, or for the rate limit
    OldestAttempt attempt{};
    /// The time since a consumer was last seen; nothing if no consumer is listed.
    std::optional<std::chrono::seconds> consumer_seen{};
    // The remaining fields exist since format version 18, unless noted.
    Throughput throughput{};
    std::vector<ExpiryStep> expiry{};  // when messages expire, earliest first; up to a day ahead
    std::chrono::seconds oldest{0};    // the age of the message that expires first
    /// How long the push endpoint has been failing; set only if the endpoint has worked before.
    std::optional<std::chrono::seconds> failing_for{};
    std::optional<std::uint64_t> body_bytes{};  // for a schedule: the size of the body it sends
    bool delay_fits = false;                    // The delivery delay is below the retention.
    bool retired = false;       // Holds the place of a fact that nodes of 0.7.0 send and expect.
    std::uint64_t tickets = 0;  // batches of jobs whose results it stores. Since format version 20
    // The rewind period in seconds, and whether it is automatic. Older leaders send neither.
    std::int64_t rewind = 0;
    bool rewind_auto = false;
};

struct ShardFacts {
    std::vector<QueueFacts> queues{};
    std::optional<std::uint64_t> next{};  // the queue id that starts the next page, if there is one
    bool is_partial = false;  // Some queues or topics are unavailable during a split or recovery.
    // The remaining fields are set only in the first page of a shard's paginated answer.
    std::vector<NamespaceView> namespaces{};
    std::vector<std::string> key_warnings{}, file_operators{};
};

}  // namespace cmq::broker
