// broker/queue/members.h: the groups and priorities of the messages of one block, and their links
// in the chains of broker/queue/groups.h.
//
// Neighbours that follow each other in one chain share an entry. So a backlog that has one priority
// and one group takes an entry per block, not per message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace cmq::broker {

/// What decides a message's chain. It stays with the message when that moves to another queue.
struct Grouping {
    std::uint64_t group = 0;  // a digest of its name; 0: none
    std::uint8_t priority = 0;
};

/// The place of a message in its chain.
struct Member {
    std::uint8_t offset = 0;   // in the block
    std::uint64_t group = 0;   // a digest of its name; never 0
    std::uint64_t before = 0;  // how far away the next older one of the chain is; 0: none
    std::uint64_t after = 0;   // and the next younger one
    /// Nothing: it is 0, and the queue has neither priorities nor fairness. Since version 12.
    std::optional<std::uint8_t> priority{};

    Grouping grouping() const { return {group, priority.value_or(0)}; }
};

class Members {
public:
    bool empty() const { return runs_.empty(); }
    bool has_priorities() const;  // then the row needs version 12
    std::optional<Member> find(std::uint64_t offset) const;
    std::vector<Member> all() const;  // by offset

    void put(const Member& member);  // adds or replaces it
    void erase(std::uint64_t bits);  // one bit per offset

    // A row has two lists, of which at least one is empty: single members, and, since version 12,
    // runs. The decoders return false if the list is not valid.
    void encode_singles(Encoder& out) const;
    void encode_runs(Encoder& out) const;
    bool decode_singles(Decoder& in);
    bool decode_runs(Decoder& in);

private:
    /// `count` members whose links to each other are all 1.
    struct Run {
        std::uint8_t offset = 0, count = 0;
        std::optional<std::uint8_t> priority{};
        std::uint64_t group = 0;
        std::uint64_t before = 0, after = 0;  // of the first; of the last

        std::uint64_t end() const { return std::uint64_t{offset} + count; }
        Member at(std::uint64_t place) const;
    };
    using Runs = std::vector<Run>;

    /// Splits the run that spans `offset`. Returns the first run that begins there or later.
    Runs::iterator split_at(std::uint64_t offset);
    void merge_into_previous(Runs::iterator run);  // if it continues that one

    Runs runs_;  // by offset; each is as long as possible, so equal members give equal rows
};

}  // namespace cmq::broker
