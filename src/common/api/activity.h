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

struct Activity {
    std::vector<ActivityItem> items{};  // work first, then by due time
    bool is_frozen = false;             // the clock
    /// Changes when a message is received, or enters or leaves an outbox.
    std::uint64_t progress = 0;
    std::vector<Incident> incidents{};
    bool is_held = false;  // the clock; only then do clients get `progress` and `incidents`

    bool is_idle() const { return std::ranges::none_of(items, &ActivityItem::is_work); }

    /// Sorts the items, and removes those beyond the limit.
    void keep_first() {
        std::ranges::stable_sort(items, {}, [](const ActivityItem& item) {
            return std::tuple(!item.is_work(), !item.due_in, item.due_in);
        });
        items.resize(std::min(items.size(), activity_items_max));
        incidents.resize(std::min(incidents.size(), activity_items_max));
    }
};

}  // namespace cmq::broker
