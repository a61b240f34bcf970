// broker/ledger.h: counts the messages that entered a queue, and how each one left it.
//
//     entered + restored = present + deleted + moved + purged + dropped
//
// "Restored" messages were brought back by a rewind or a repair. Both functions that remove
// messages (`finish`, `raise_floor` in broker/queue) require a cause, so no removal goes uncounted.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/attribute_values.h"
#include "api/tenants.h"
#include "base/fields.h"

namespace cmq::broker {

/// How a message left its queue. Values are persisted. All but the first three mean it was dropped.
/// A new reason for a drop needs a rule in diagnosis/, and a row in tests/cli/server/doctor.cpp.
enum class Ending : std::uint8_t {
    deleted,  // acknowledged; also pushed successfully, cancelled or rolled back
    moved,
    purged,
    expired,  // older than the retention period
    backlog_limit,
    final_answer,  // a final failure: an endpoint rejected the message, or its attempts ran out
    size,
    missing_target,
    undecided_transaction,
    subscription_expired,
    damage,  // lost to disk damage
    uncollected_result,
};
inline constexpr std::size_t ending_count =
    static_cast<std::size_t>(Ending::uncollected_result) + 1;

constexpr bool is_drop(Ending ending) { return ending >= Ending::expired; }
std::string_view to_string(Ending ending);

/// A count of messages recently dropped for one reason. It restarts after an hour without drops.
struct DropRun {
    Ending reason = Ending::expired;
    std::uint64_t messages = 0;
    Stamp last{};
    friend bool operator==(const DropRun&, const DropRun&) = default;
};

/// The lifetime counts of the messages that entered a queue, and of those that left it, by cause.
struct Ledger {
    std::uint64_t entered = 0;
    std::uint64_t restored = 0;  // messages brought back by a rewind or a repair
    std::array<std::uint64_t, ending_count> ended{};
    std::vector<DropRun> runs{};

    std::uint64_t& operator[](Ending ending) { return ended.at(static_cast<std::size_t>(ending)); }
    /// Returns how many messages the queue must hold according to these counts.
    std::uint64_t balance() const;
    std::uint64_t dropped() const;
    DropCounts drops() const;
    void add_to_run(Ending reason, std::uint64_t messages, Stamp now);

    friend bool operator==(const Ledger&, const Ledger&) = default;
};

/// Leaves out trailing zeros, so a new Ending does not change the rows and digests of others.
void binary_fields(auto& visit, MaybeConst<Ledger> auto& v) {
    auto used = ending_count;
    while (used > 0 && v.ended.at(used - 1) == 0) --used;
    visit(v.entered, v.restored, used);
    visit.require(used <= ending_count);
    for (std::size_t at = 0; at < std::min(used, ending_count); ++at) visit(v.ended.at(at));
    visit.each(v.runs, [&visit](auto& run) {
        visit(run.reason, run.messages, run.last);
        visit.require(static_cast<std::size_t>(run.reason) < ending_count);
    });
    // A repair writes back what it could read of a damaged row, and that must be valid.
    if constexpr (reads<decltype(visit)>)
        if (!visit.in.ok()) v.runs.clear();
}

struct QueueLedger {
    Namespace space{};  // may be an internal namespace, such as that of subscriptions
    std::string queue{};
    Ledger ledger{};
    std::uint64_t present = 0;
};

}  // namespace cmq::broker
