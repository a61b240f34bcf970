// api/diagnosis.h: the action Diagnose, the facts that shards supply for it, and its findings. The
// rules are in diagnosis/diagnosis.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "api/access.h"
#include "api/limits.h"
#include "api/tenants.h"
#include "base/ids.h"

namespace cmq::broker {

inline constexpr Range unattended_time{0, forever, 300};  // Diagnose::idle, in seconds
inline constexpr std::chrono::hours drop_window{1};       // how long a drop is reported

/// A request for the findings (problems and suggestions) that the caller may see.
struct Diagnose {
    std::chrono::seconds idle{unattended_time.usual};  // how long messages may wait unreceived
    Namespace space{};                                 // the caller's namespace
    Rights rights{};
    std::vector<std::string> subjects{};  // names whose findings are never cut from the list

    bool is_for_operator() const { return rights.role == Role::cluster_operator; }
};

/// One problem or suggestion that `cmq doctor` reports.
struct Finding {
    std::string kind{};  // a stable identifier for programs, such as "queue-full"
    std::string what{};
    std::string why{};                 // why the finding matters
    std::string remedy{};              // a shell command, perhaps with a comment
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

/// Asks a shard for a page of ShardFacts; namespace 0 means all namespaces. Only nodes send this
/// request. Since version 16.
struct CollectFacts {
    std::uint64_t from = 0;  // the queue id at which the page starts
};

struct RecentDrop {
    std::string reason{};
    std::uint64_t messages = 0;   // dropped since the last `drop_window` that had no drops
    std::chrono::seconds ago{0};  // time since the last drop
};

/// The message of a queue whose first attempt lies furthest back.
struct OldestAttempt {
    enum class State : std::uint8_t { ready, in_flight, retrying };

    std::uint64_t id = 0, receives = 0;
    State state = State::ready;
    std::chrono::seconds age{0};  // since the first receive, less pauses and the first retry delay
};

/// The messages that consumers, an endpoint or a target queue have taken in about ten minutes.
struct Throughput {
    std::uint64_t taken = 0;       // messages taken within `span`; 0: deliveries have stalled
    std::uint64_t arrived = 0;     // messages that arrived within `span`
    std::chrono::seconds span{0};  // the period that `taken` and `arrived` cover
    std::chrono::seconds age{0};   // of the oldest message that was taken
    std::optional<std::chrono::seconds> last{};  // time since the last success, if one is known
};

/// The oldest messages of a queue, which are dropped unless they are taken in time.
struct ExpiryStep {
    std::chrono::seconds in{0};   // time until all messages of this step have expired
    std::uint64_t messages = 0;   // cumulative: includes the messages of earlier steps
    std::uint64_t reachable = 0;  // deliverable in time, given a timed pause, the rate and delays
    bool is_near = false;         // The messages are in the last quarter of their retention.
};

/// The diagnostic facts about one queue, topic, subscription or other holder of messages.
// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): short-lived, and grouped by meaning
struct QueueFacts {
    enum class Type : std::uint8_t { queue, topic, subscription, transactions, outbox, schedule };
    enum class Push : std::uint8_t { none, active, unconfirmed };

    std::uint64_t id = 0;
    Namespace space{};  // the customer's namespace, not a hidden one
    Type type = Type::queue;
    std::string name{};                    // for an outbox, the name of its source
    std::string target{}, dead_letters{};  // destination and dead-letter queue; empty: none
    std::string failure{};                 // why the last delivery failed
    Push push = Push::none;
    std::uint64_t subscriptions = 0;
    std::uint64_t messages = 0, ready = 0, in_flight = 0, parked = 0;
    std::uint64_t bytes = 0, rewind_bytes = 0;  // all bytes; the estimated part kept for rewind
    std::chrono::seconds waited{0};             // the longest that a message has been ready
    bool is_paused = false, has_rate = false;
    std::uint64_t messages_max = 0, message_bytes_max = 0, bytes_max = 0;
    std::uint64_t in_flight_max = 0, receives_max = 0;  // 0: no limit
    /// The id of the message that was received most often, and its number of receives.
    std::uint64_t most_received = 0, receives = 0;
    bool blocks_group = false;             // The message `most_received` blocks its FIFO group.
    std::vector<std::uint64_t> damaged{};  // the ids of damaged messages
    std::vector<RecentDrop> drops{};
    // Since version 17:
    std::string accepted{};        // the kinds of finding not to report, comma-separated
    bool waits_by_design = false;  // messages wait for a timed pause to end, or for the rate limit
    OldestAttempt attempt{};
    /// The time since a consumer was last seen; nothing if no consumer is listed.
    std::optional<std::chrono::seconds> consumer_seen{};
    // Since version 18:
    Throughput throughput{};
    std::vector<ExpiryStep> expiry{};  // the earliest first; at most a day ahead
    std::chrono::seconds oldest{0};    // the age of the first message in `expiry`
    /// How long the push endpoint has been failing; set only if the endpoint has worked before.
    std::optional<std::chrono::seconds> failing_for{};
    std::optional<std::uint64_t> body_bytes{};  // of a schedule's message
    bool delay_fits = false;                    // The delay is below the retention.
    /// One of the queue's first 64 messages is a dead letter whose lease expired. Since version 19.
    bool has_timed_out_letter = false;
};

struct ShardFacts {
    std::vector<QueueFacts> queues{};
    std::optional<std::uint64_t> next{};  // the next page's CollectFacts::from; nothing: last page
    bool is_partial = false;  // Some queues or topics are frozen for a shard split or recovery.
    // Only on the first page:
    std::vector<NamespaceView> namespaces{};
    std::vector<std::string> key_warnings{}, file_operators{};
};

}  // namespace cmq::broker
