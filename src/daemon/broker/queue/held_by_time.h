// broker/queue/held_by_time.h: held messages of one queue, by the time when they wake or go out
// again.
//
// A million of them may be due or expire at once. So they are indexed in parts of the queue: an
// expired part is skipped as a whole, and what is due in the others is counted without visiting
// each message.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/ids.h"
#include "broker/queue/chunk.h"

namespace cmq::broker {

enum class HeldPhase : std::uint8_t { delayed, leased, returned };

/// Where a ready message stands in the line: the lowest is received first.
struct LinePosition {
    Stamp time{};             // when it joined the line; 0 in a FIFO queue, which goes by sequence
    std::uint64_t after = 0;  // its sequence; if it was requeued, the queue's youngest at that time
    std::uint64_t lease = 0;  // the lease whose end requeued it; 0 if it was not requeued
    std::uint64_t sequence = 0;

    static LinePosition original(Stamp since, std::uint64_t message) {
        return {since, message, 0, message};
    }
    friend auto operator<=>(const LinePosition&, const LinePosition&) = default;
};

class HeldByTime {
public:
    using Place = std::pair<Stamp, std::uint64_t>;  // a time, and the message's sequence
    static constexpr std::uint64_t part_messages = 4'096;
    static std::uint64_t part_begin(std::uint64_t sequence) {
        return sequence - sequence % part_messages;
    }

    HeldByTime();
    ~HeldByTime();

    /// The time is when a lease or delay ends, or from when on a returned message is eligible.
    /// A delayed message that has `receives` waits for a retry. `requeued` may be null.
    void add(HeldPhase phase, std::uint32_t receives, Place place, const LinePosition* requeued);
    void remove(HeldPhase phase, std::uint32_t receives, Place place, const LinePosition* requeued);

    // Without the parts that `pass` skips.
    std::optional<Place> first_waking() const;
    std::optional<Place> first_ready() const;
    std::optional<LinePosition> first_in_line() const;

    /// All in the part that begins with message `begin`.
    Tally in_part(std::uint64_t begin) const;
    /// Leases and delays that have ended by `now`, from the part of message `from` on.
    Tally ended(Stamp now, std::uint64_t from) const;
    /// From now on skips the parts that end before `floor`.
    void pass(std::uint64_t floor);

private:
    struct Part;
    template <class Change>
    void change(HeldPhase phase, std::uint64_t sequence, const Change& change);

    std::map<std::uint64_t, std::unique_ptr<Part>> parts_;  // by their first message
    std::uint64_t passed_ = 0;                              // parts before it are skipped
    std::set<Place> waking_, ready_;                        // the first place of each other part
    std::set<LinePosition> line_;                           // likewise
};

}  // namespace cmq::broker
