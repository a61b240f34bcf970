// broker/queue/held_by_time.h: held messages of one queue, by the time when they wake or go out
// again.
//
// A million of them may be due or expire at once. So they are indexed in parts of the queue: an
// expired part is skipped as a whole, and what is due in the others is counted without visiting
// each message.
#pragma once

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
    /// A delayed message that has `receives` waits for a retry.
    void add(HeldPhase phase, std::uint32_t receives, Place place);
    void remove(HeldPhase phase, std::uint32_t receives, Place place);  // must be there

    // Without the parts that `pass` skips.
    std::optional<Place> first_waking() const;
    std::optional<Place> first_ready() const;

    /// All in the part that begins with message `begin`.
    Tally in_part(std::uint64_t begin) const;
    /// Leases and delays that have ended by `now`, from the part of message `from` on.
    Tally ended(Stamp now, std::uint64_t from) const;
    /// From now on skips the parts that end before `floor`.
    void pass(std::uint64_t floor);

private:
    struct Part;
    template <class Change>
    void change(std::uint64_t sequence, const Change& change);

    std::map<std::uint64_t, std::unique_ptr<Part>> parts_;  // by their first message
    std::uint64_t passed_ = 0;                              // parts before it are skipped
    std::set<Place> waking_, ready_;                        // the first place of each other part
};

}  // namespace cmq::broker
