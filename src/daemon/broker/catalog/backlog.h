// broker/catalog/backlog.h: how many bytes wait for a subscriber, until push_format is in force.
// From then on sizes are exact (broker/apply/subscription_limits.h).
//
// The size of each single message is not kept. Sizes are added up in sections of about a 32nd of
// the limit, which count until all messages up to their end are deleted.
#pragma once

#include <cstdint>
#include <vector>

#include "base/fields.h"

namespace cmq::broker {

class Backlog {
public:
    /// Adds message `sequence`. `most`: how many bytes may wait.
    void add(std::uint64_t sequence, std::uint64_t bytes, std::uint64_t most);
    void forget_below(std::uint64_t sequence);  // older messages no longer wait
    /// Drops the first section. Returns the first message to keep: `next`, the sequence of the
    /// queue's next message, if no section is left.
    std::uint64_t drop_first(std::uint64_t next);

    std::uint64_t bytes() const { return bytes_; }
    bool empty() const { return sections_.empty(); }

    friend void binary_fields(auto& visit, MaybeConst<Backlog> auto& v) {
        visit.each(v.sections_, [&](auto& section) {
            visit(section.first, section.bytes);
            if constexpr (reads<decltype(visit)>) v.bytes_ += section.bytes;
        });
    }

private:
    struct Section {
        std::uint64_t first, bytes;
    };
    std::vector<Section> sections_;  // rising
    std::uint64_t bytes_ = 0;        // their sum
};

}  // namespace cmq::broker
