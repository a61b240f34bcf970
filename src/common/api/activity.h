// api/activity.h: what a broker is working on, and which messages wait in it.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace cmq::broker {

/// The state of pending messages: being worked on (the values before `retry`, which mean that the
/// broker is not idle), or waiting for something. Nodes exchange the enumerators' numeric values.
enum class ActivityKind : std::uint8_t {
    in_flight,
    pushing,
    receiving,  // The messages are ready, and a consumer waits or is between two receives.
    crossing,   // The messages are on their way to another shard.
    firing,     // a timer or schedule is due, and the leader has yet to act on it
    splitting,
    retry,
    delayed,
    schedule,
    pause,
    rate,
    expiry,  // Unconsumed messages may be dead-lettered when they reach their queue's age limit.
    blocked,
    no_room,  // The destination queue is full or missing.
    ready,    // The messages are ready, but nobody receives them.
};
/// The API's name for each ActivityKind.
inline constexpr std::array<std::string_view, 15> activity_kinds{
    "inFlight", "pushing", "receiving", "crossing", "firing",  "splitting", "retry", "delay",
    "schedule", "pause",   "rate",      "expiry",   "blocked", "noRoom",    "ready"};

/// A group of messages in the same state (such as delayed) in one queue, subscription or schedule.
struct ActivityItem {
    std::string name{};  // queue, subscription or schedule; NAMESPACE/NAME in other namespaces
    ActivityKind kind = ActivityKind::ready;
    std::uint64_t messages = 0;
    std::optional<std::chrono::milliseconds> due_in{};  // time until the next message is due; > 0
    std::string target{};                               // the messages' destination queue, if any
    /// A running total of the queue's receives, deletes and lease extensions. Only set for messages
    /// in flight while a test stops the clock; `due_in` is then the time until a lease expires.
    std::uint64_t touches = 0;
    // The next two fields are not sent to clients.
    std::uint64_t queue = 0;  // the id of the queue
    /// For messages that wait to move to another shard, their target queue's namespace; else 0.
    std::uint64_t target_space = 0;

    bool is_work() const { return kind < ActivityKind::retry; }
};

inline constexpr std::size_t activity_items_max = 1'000;

/// An event that makes `cmq expect --strict` fail. Reported only while a test controls the clock.
struct Incident {
    std::string name{};  // queue, subscription or topic; NAMESPACE/NAME in other namespaces
    /// "dropped" (messages), "refused" (sends), "late" (a lease was used after it had expired), or
    /// "undecided" (transactions that are neither committed nor rolled back).
    std::string kind{};
    std::string reason{};
    /// Events so far, from an arbitrary start. For the kind "undecided": transactions open now.
    std::uint64_t count = 0;
};

/// Names of counters for the test command `cmq expect`. `failed` and `undeleted` count messages now
/// back in their queue. The others count events since the test stopped the broker's clock.
namespace remarks {
inline constexpr auto failed = "failed";  // messages whose last delivery is known to have failed
inline constexpr auto undeleted = "undeleted";  // messages that were received, but not deleted
/// Names the count of messages whose lease expired five times, in a queue with no receive limit.
inline constexpr auto abandoned = "abandoned";
/// Names the count of published messages that reached no one but `cmq expect` or `cmq tail`.
inline constexpr auto watched_only = "watchedOnly";
/// Names the count of a node's faults of `cmq chaos` that no request has met.
inline constexpr auto unfired = "unfiredFaults";
}  // namespace remarks
inline constexpr std::uint64_t abandonments_max = 5;

/// The temporary subscriptions of `cmq expect` and `cmq tail` are named "live-" plus digits.
inline constexpr std::string_view watcher_prefix = "live-";
inline bool is_watcher_name(std::string_view subscription) {
    return subscription.starts_with(watcher_prefix) && subscription != watcher_prefix &&
           subscription.find_first_not_of("0123456789", watcher_prefix.size()) ==
               std::string_view::npos;
}

/// That of `cmq subscribe` with a program is a consumer, and has this prefix instead.
inline constexpr std::string_view live_worker_prefix = "live-worker-";

/// The lease on an in-flight message: one that a consumer has received and not yet deleted.
struct ActiveLease {
    std::string name{};        // the queue or subscription; NAMESPACE/NAME in other namespaces
    std::uint64_t number = 0;  // identifies the lease within its queue
    std::chrono::milliseconds due_in{};
    std::uint64_t extensions = 0;
    std::uint32_t consumer = 0;        // the ConsumerId of the lease's holder; 0 if unknown
    std::string program{}, address{};  // of the consumer, if the leader knows the consumer
    std::uint64_t queue = 0;           // the id of the queue; used only on the leader
};

/// A snapshot of a broker's work in progress, and of messages that await a due time or a consumer.
struct Activity {
    std::vector<ActivityItem> items{};  // work in progress first, then by due time
    bool is_frozen = false;             // The broker's clock is stopped.
    /// Changes whenever a message is received, and whenever a move between shards starts or ends.
    std::uint64_t progress = 0;
    std::vector<Incident> incidents{};
    bool is_held = false;  // A client, such as `cmq expect`, has taken control of the clock.
    /// Whether leases and warnings are reported. Only newer brokers do so, if a test stops time.
    bool tracks_leases = false;
    std::vector<ActiveLease> leases{};
    /// Warnings for `cmq expect`, for example that a message was received but never deleted. They
    /// are kept apart from the errors in `incidents`, or older clients would treat them as errors.
    std::vector<Incident> remarks{};

    bool is_idle() const { return std::ranges::none_of(items, &ActivityItem::is_work); }

    /// Sorts `items` (work in progress first, then by due time), and caps the length of every list.
    void keep_first() {
        std::ranges::stable_sort(items, {}, [](const ActivityItem& item) {
            return std::tuple(!item.is_work(), !item.due_in, item.due_in);
        });
        items.resize(std::min(items.size(), activity_items_max));
        incidents.resize(std::min(incidents.size(), activity_items_max));
        leases.resize(std::min(leases.size(), activity_items_max));
        remarks.resize(std::min(remarks.size(), activity_items_max));
    }
};

}  // namespace cmq::broker
