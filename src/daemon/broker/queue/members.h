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
    std::uint8_t offset = 0;   // the message's index in its block of consecutive messages
    std::uint64_t group = 0;   // a hash of the message group's name; never 0
    std::uint64_t before = 0;  // sequence distance to the list's previous message; 0: none
    std::uint64_t after = 0;   // sequence distance to the list's next (newer) message
    /// Absent if 0 and the queue has no priorities or fairness. Since format version 12.
    std::optional<std::uint8_t> priority{};

    Grouping grouping() const { return {group, priority.value_or(0)}; }
};

/// The per-group linked-list nodes of one block of consecutive messages, run-length encoded.
class Members {
public:
    bool empty() const { return runs_.empty(); }
    bool has_priorities() const;  // if true, checkpointing these needs format version 12
    std::optional<Member> find(std::uint64_t offset) const;
    std::vector<Member> all() const;  // sorted by offset

    void put(const Member& member);  // adds `member`, or replaces the one at its offset
    void erase(std::uint64_t bits);  // removes the member at offset N if bit N is set

    // A block's checkpoint row has two lists, of which at least one is empty: single members and,
    // since format version 12, runs of members. The decoders return false if their list is invalid.
    void encode_singles(Encoder& out) const;
    void encode_runs(Encoder& out) const;
    bool decode_singles(Decoder& in);
    bool decode_runs(Decoder& in);

private:
    /// `count` messages that are adjacent in the queue, and in the list of one group and priority.
    struct Run {
        std::uint8_t offset = 0, count = 0;
        std::optional<std::uint8_t> priority{};
        std::uint64_t group = 0;
        std::uint64_t before = 0, after = 0;  // distances to the run's neighbours in its list

        std::uint64_t end() const { return std::uint64_t{offset} + count; }
        Member at(std::uint64_t place) const;
    };
    using Runs = std::vector<Run>;

    /// Splits the run that spans `offset`. Returns the first run that begins there or later.
    Runs::iterator split_at(std::uint64_t offset);
    void merge_into_previous(Runs::iterator run);  // only if `run` continues the previous run

    Runs runs_;  // sorted by offset; runs are maximal, so that the encoding is canonical
};

}  // namespace cmq::broker
