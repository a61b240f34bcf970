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

inline constexpr Range unattended_time{0, forever, 300};  // s
inline constexpr std::chrono::hours drop_window{1};       // for which a drop is reported

struct Diagnose {
    std::chrono::seconds idle{unattended_time.usual};  // for which messages may go unreceived
    Namespace space{};                                 // of the caller
    Rights rights{};
    std::vector<std::string> subjects{};  // whose findings are never left out

    bool is_for_operator() const { return rights.role == Role::cluster_operator; }
};

struct Finding {
    std::string kind{};  // for programs: never changes
    std::string what{};
    std::string why{};                 // it matters
    std::string remedy{};              // a shell command, perhaps with a comment
    std::string severity = "warning";  // or "critical", or "suggestion"
    std::string subject_type{}, subject{}, namespace_name{};
    std::uint64_t more = 0;  // findings of this kind that are left out after this one
    bool attention = false;  // not all is well, but only `cmq doctor --strict` fails for it

    bool is_problem() const { return severity != "suggestion" && !attention; }
};

struct Diagnosis {
    std::vector<Finding> findings{};       // those of a kind are adjacent, the worst kinds first
    std::vector<std::string> unchecked{};  // "WHAT: WHY"
};

/// Asks for a page of ShardFacts; in namespace 0, about all namespaces. Only nodes do. Since
/// version 16.
struct CollectFacts {
    std::uint64_t from = 0;  // the id of a queue
};

struct RecentDrop {
    std::string reason{};
    std::uint64_t messages = 0;   // since the last `drop_window` without any
    std::chrono::seconds ago{0};  // of the last one
};

/// The message of a queue whose first attempt lies furthest back.
struct OldestAttempt {
    enum class State : std::uint8_t { ready, in_flight, retrying };

    std::uint64_t id = 0, receives = 0;
    State state = State::ready;
    std::chrono::seconds age{0};  // without pauses and the first retry delay
};

/// The messages that consumers, an endpoint or a target queue have taken in about ten minutes.
struct Throughput {
    std::uint64_t taken = 0;                     // 0: the deliveries have stalled
    std::uint64_t arrived = 0;                   // meanwhile
    std::chrono::seconds span{0};                // of both counts
    std::chrono::seconds age{0};                 // of the oldest message that was taken
    std::optional<std::chrono::seconds> last{};  // so long ago; nothing: no success is known
};

/// The oldest messages of a queue, which are dropped unless they are taken in time.
struct ExpiryStep {
    std::chrono::seconds in{0};   // by then all of them have expired
    std::uint64_t messages = 0;   // includes those of earlier steps
    std::uint64_t reachable = 0;  // as many as a timed pause, the rate and delays let out by then
    bool is_near = false;         // They are in the last quarter of their retention.
};

/// Describes whatever holds messages or passes them on.
// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): short-lived, and grouped by meaning
struct QueueFacts {
    enum class Type : std::uint8_t { queue, topic, subscription, transactions, outbox, schedule };
    enum class Push : std::uint8_t { none, active, unconfirmed };

    std::uint64_t id = 0;
    Namespace space{};  // the customer's
    Type type = Type::queue;
    std::string name{};                    // of an outbox: that of its source
    std::string target{}, dead_letters{};  // queues; empty: none
    std::string failure{};                 // of the last delivery
    Push push = Push::none;
    std::uint64_t subscriptions = 0;
    std::uint64_t messages = 0, ready = 0, in_flight = 0, parked = 0;
    std::uint64_t bytes = 0, rewind_bytes = 0;  // the latter is an estimated part of the former
    std::chrono::seconds waited{0};             // the longest that a message has been ready
    bool is_paused = false, has_rate = false;
    std::uint64_t messages_max = 0, message_bytes_max = 0, bytes_max = 0;
    std::uint64_t in_flight_max = 0, receives_max = 0;  // 0: no limit
    std::uint64_t most_received = 0, receives = 0;      // the id of that message, and how often
    bool blocks_group = false;                          // others wait behind that message
    std::vector<std::uint64_t> damaged{};               // ids of messages
    std::vector<RecentDrop> drops{};
    // Since version 17:
    std::string accepted{};        // as in Attributes
    bool waits_by_design = false;  // for the end of a timed pause, or for its rate
    OldestAttempt attempt{};
    std::optional<std::chrono::seconds> consumer_seen{};  // so long ago; nothing: none is listed
    // Since version 18:
    Throughput throughput{};
    std::vector<ExpiryStep> expiry{};                   // the earliest first; at most a day ahead
    std::chrono::seconds oldest{0};                     // the age of the first message in `expiry`
    std::optional<std::chrono::seconds> failing_for{};  // of an endpoint that has worked before
    std::optional<std::uint64_t> body_bytes{};          // of a schedule's message
    bool delay_fits = false;                            // It is shorter than the retention.
    /// The lease of one of its first dead letters had expired. Since version 19.
    bool has_timed_out_letter = false;
};

struct ShardFacts {
    std::vector<QueueFacts> queues{};
    std::optional<std::uint64_t> next{};  // for CollectFacts::from; nothing: that was all
    bool is_partial = false;              // some names are frozen for a split or a recovery
    // Only on the first page:
    std::vector<NamespaceView> namespaces{};
    std::vector<std::string> key_warnings{}, file_operators{};
};

}  // namespace cmq::broker
