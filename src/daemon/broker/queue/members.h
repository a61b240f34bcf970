// broker/queue/members.h: stores the group and priority of each message in a block, and its links
// in its chain, the list of messages with that group and priority (broker/queue/groups.h).
//
// Adjacent messages of one chain share an entry. So a backlog with one priority and one group takes
// an entry per block, not per message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace cmq::broker {

/// A message's group and priority, which set its delivery order. They move with it between queues.
struct Grouping {
    std::uint64_t group = 0;  // a hash of the message group's name; 0: no group
    std::uint8_t priority = 0;
};

/// A message's node in its chain, the doubly linked list of messages with one group and priority.
struct Member {
    std::uint8_t offset = 0;   // the message's sequence number modulo 64
    std::uint64_t group = 0;   // a hash of the message group's name; never 0
    std::uint64_t before = 0;  // this sequence number minus its predecessor's; 0: no predecessor
    std::uint64_t after = 0;   // the successor's sequence number minus this one; 0: no successor
    /// Unset means priority 0, in a queue without priorities or fairness. Since format version 12.
    std::optional<std::uint8_t> priority{};

    Grouping grouping() const { return {group, priority.value_or(0)}; }
};

/// Stores, for 64 consecutive messages of a queue, each one's group, priority, and links to the
/// previous and next message of its group. Run-length encoded.
class Members {
public:
    bool empty() const { return runs_.empty(); }
    bool has_priorities() const;  // if true, storing this object needs format version 12
    std::optional<Member> find(std::uint64_t offset) const;
    std::vector<Member> all() const;  // sorted by offset

    void put(const Member& member);  // adds `member`, or replaces the one at its offset
    void erase(std::uint64_t bits);  // removes the member at offset N if bit N is set

    // A checkpoint stores this object either with one entry per message (singles) or, since format
    // version 12, run-length encoded (runs). The decoders return false if their input is invalid.
    void encode_singles(Encoder& out) const;
    void encode_runs(Encoder& out) const;
    bool decode_singles(Decoder& in);
    bool decode_runs(Decoder& in);

private:
    /// `count` consecutive messages that have the same group and priority.
    struct Run {
        std::uint8_t offset = 0, count = 0;
        std::optional<std::uint8_t> priority{};
        std::uint64_t group = 0;
        std::uint64_t before = 0, after = 0;  // as in Member, for the first and the last message

        std::uint64_t end() const { return std::uint64_t{offset} + count; }
        Member at(std::uint64_t place) const;
    };
    using Runs = std::vector<Run>;

    /// Splits the range of messages that contains index `offset`, so that a range begins there.
    /// Returns the first range that begins at or after `offset`.
    Runs::iterator split_at(std::uint64_t offset);
    void merge_into_previous(Runs::iterator run);  // only if `run` continues the previous run

    Runs runs_;  // sorted message ranges, merged where possible so that equal contents encode alike
};

}  // namespace cmq::broker
