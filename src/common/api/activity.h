// api/activity.h: what a broker is working on, and what waits in it (M22).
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

/// Nodes send each other the numbers. The kinds before `retry` make the broker busy.
enum class ActivityKind : std::uint8_t {
    in_flight,
    pushing,
    receiving,  // ready, and a consumer waits or is between two receives
    crossing,   // on the way to another shard
    firing,     // a timer or schedule is due, and the leader has yet to act on it
    splitting,
    retry,
    delayed,
    schedule,
    pause,
    rate,
    expiry,  // may become dead letters by their age
    blocked,
    no_room,  // the target is full or missing
    ready,    // and nobody receives them
};
/// As the API names them.
inline constexpr std::array<std::string_view, 15> activity_kinds{
    "inFlight", "pushing", "receiving", "crossing", "firing",  "splitting", "retry", "delay",
    "schedule", "pause",   "rate",      "expiry",   "blocked", "noRoom",    "ready"};

struct ActivityItem {
    std::string name{};  // of a queue, subscription or schedule; NAMESPACE/NAME in another one
    ActivityKind kind = ActivityKind::ready;
    std::uint64_t messages = 0;
    std::optional<std::chrono::milliseconds> due_in{};  // of the first; positive
    std::string target{};                               // with crossing and no_room
    /// With in_flight while the clock is held: rises with each receive, delete and extension.
    /// `due_in` is then the end of the first lease.
    std::uint64_t touches = 0;
    // Clients do not get these.
    std::uint64_t queue = 0;         // its id
    std::uint64_t target_space = 0;  // 0 unless an outbox holds the messages

    bool is_work() const { return kind < ActivityKind::retry; }
};

inline constexpr std::size_t activity_items_max = 1'000;

/// Something that fails a strict test. The broker reports it while its clock is held.
struct Incident {
    std::string name{};  // as in ActivityItem, or of a topic
    std::string kind{};  // "dropped", "refused", or "late": a lease was used after a step passed it
    std::string reason{};
    std::uint64_t count = 0;  // only rises, and need not start at 0
};

/// The kinds of Activity::remarks. The first two count messages that are in the queue, and not in
/// flight. The others count from the start of the hold.
namespace remarks {
inline constexpr auto failed = "failed";             // Their last delivery is known to have failed.
inline constexpr auto undeleted = "undeleted";       // Any others that were received.
inline constexpr auto abandoned = "abandoned";       // abandonments_max times, without max_receives
inline constexpr auto watched_only = "watchedOnly";  // published, and only watchers got them
}  // namespace remarks
inline constexpr std::uint64_t abandonments_max = 5;

/// Followed by digits, it names the temporary subscription of `cmq expect` or `cmq tail`.
inline constexpr std::string_view watcher_prefix = "live-";
inline bool is_watcher_name(std::string_view subscription) {
    return subscription.starts_with(watcher_prefix) && subscription != watcher_prefix &&
           subscription.find_first_not_of("0123456789", watcher_prefix.size()) ==
               std::string_view::npos;
}

/// A message that a consumer holds.
struct ActiveLease {
    std::string name{};        // as in ActivityItem
    std::uint64_t number = 0;  // unique in its queue
    std::chrono::milliseconds due_in{};
    std::uint64_t extensions = 0;
    std::uint32_t consumer = 0;        // a ConsumerId
    std::string program{}, address{};  // of that consumer, if the leader knows it
    std::uint64_t queue = 0;           // its id; only for the leader
};

struct Activity {
    std::vector<ActivityItem> items{};  // work first, then by due time
    bool is_frozen = false;             // the clock
    /// Changes when a message is received, or enters or leaves an outbox.
    std::uint64_t progress = 0;
    std::vector<Incident> incidents{};
    bool is_held = false;  // the clock; only then do clients get `progress` and `incidents`
    /// The clock is held, and the broker is new enough to report the next two.
    bool tracks_leases = false;
    std::vector<ActiveLease> leases{};
    std::vector<Incident> remarks{};  // apart, as older clients fail for every kind of incident

    bool is_idle() const { return std::ranges::none_of(items, &ActivityItem::is_work); }

    /// Sorts the items, and removes those beyond the limit.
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
