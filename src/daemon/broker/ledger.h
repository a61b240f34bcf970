// broker/ledger.h: counts how the messages of a queue came and how they ended.
//
//     entered + restored = present + deleted + moved + purged + dropped
//
// A message leaves a queue only through `finish` or `raise_floor` (broker/queue), and both require
// an Ending. So no rule can remove a message without counting it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/attribute_values.h"
#include "api/tenants.h"
#include "base/bytes.h"

namespace cmq::broker {

/// Values are stored. From `expired` on they are reasons for which the broker drops a message.
enum class Ending : std::uint8_t {
    deleted,  // also delivered, cancelled or rolled back
    moved,
    purged,
    expired,  // by the retention
    backlog_limit,
    final_answer,  // of an endpoint, or the last attempt of a push or job failed
    size,
    missing_target,
    undecided_transaction,
    subscription_expired,
    damage,  // a repair gave it up
    uncollected_result,
};
inline constexpr std::size_t ending_count =
    static_cast<std::size_t>(Ending::uncollected_result) + 1;

constexpr bool is_drop(Ending ending) { return ending >= Ending::expired; }
std::string_view to_string(Ending ending);

/// The drops for one reason since the last `drop_window` without any.
struct DropRun {
    Ending reason = Ending::expired;
    std::uint64_t messages = 0;
    Stamp last{};
    friend bool operator==(const DropRun&, const DropRun&) = default;
};

struct Ledger {
    std::uint64_t entered = 0;
    std::uint64_t restored = 0;  // by a rewind or a repair
    std::array<std::uint64_t, ending_count> ended{};
    std::vector<DropRun> runs{};

    std::uint64_t& operator[](Ending ending) { return ended.at(static_cast<std::size_t>(ending)); }
    /// Returns how many messages the queue must have.
    std::uint64_t balance() const;
    std::uint64_t dropped() const;
    DropCounts drops() const;
    void add_to_run(Ending reason, std::uint64_t messages, Stamp now);

    void encode(Encoder& out) const;
    bool decode(Decoder& in);
    friend bool operator==(const Ledger&, const Ledger&) = default;
};

struct QueueLedger {
    Namespace space{};  // may be a hidden one
    std::string queue{};
    Ledger ledger{};
    std::uint64_t present = 0;
};

}  // namespace cmq::broker
