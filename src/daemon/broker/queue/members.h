// broker/queue/members.h: stores the group and priority of each message in a block of 64 messages.
// Messages with equal group and priority form a linked list, or chain (broker/queue/groups.h).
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

/// The group and priority that order a message's delivery. A move to another queue keeps both.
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
    /// Omitted if 0, unless the queue uses priorities or fair scheduling. Since format version 12.
    std::optional<std::uint8_t> priority{};

    Grouping grouping() const { return {group, priority.value_or(0)}; }
};

/// Stores, for 64 consecutive messages of a queue, each one's group, priority, and links to the
/// previous and next message of its group. Run-length encoded.
class Members {
public:
    bool empty() const { return runs_.empty(); }
    bool has_priorities() const;  // if true, checkpoints need format version 12 or later
    std::optional<Member> find(std::uint64_t offset) const;
    std::vector<Member> all() const;  // sorted by offset

    void put(const Member& member);  // adds or replaces the entry of message `member.offset` (0-63)
    void erase(std::uint64_t bits);  // removes the Nth of the 64 messages if bit N is set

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
        std::uint64_t before = 0, after = 0;  // distances to the linked messages around this run

        std::uint64_t end() const { return std::uint64_t{offset} + count; }
        Member at(std::uint64_t place) const;
    };
    using Runs = std::vector<Run>;

    /// Makes a run-length entry begin at message `offset` (0-63), by splitting the entry that
    /// covers it. Returns the first entry that begins at or after `offset`.
    Runs::iterator split_at(std::uint64_t offset);
    /// Merges two adjacent run-length entries if their messages form one list; else does nothing.
    void merge_into_previous(Runs::iterator run);

    Runs runs_;  // sorted run-length entries; always merged, so that the encoding is canonical
};

}  // namespace cmq::broker
