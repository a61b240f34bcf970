// broker/queue/ranking.h: chooses which chain a priority or fair queue serves next. A chain is the
// list of messages with one group and priority (groups.h).
//
// Among the chains that have a ready message, the order is:
//
//     1. the highest priority
//     2. the fewest messages of its group in flight, of any priority    (fair queues only)
//     3. the lowest Group::turn, which gives a round robin              (fair queues only)
//     4. the oldest ready message
//
// The ranking is not checkpointed: a restart rebuilds it from the groups and the Held records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "broker/queue/held.h"

namespace cmq::broker {

class Group;

/// The bits that hold the priority in the key of a chain (the messages of one group and priority).
/// The other bits are a hash of the group, so the chains of one group sort next to each other.
inline constexpr std::uint64_t priority_bits = 0xf;

/// Orders the chains (the messages of one group and priority) of a queue for delivery.
class Ranking {
public:
    explicit Ranking(bool is_fair) : is_fair_(is_fair) {}

    /// The two candidates for delivery, by sequence number, among the messages of one group and
    /// priority. At least one is set.
    struct Offer {
        std::optional<std::uint64_t> fresh{};     // first one never delayed or received
        std::optional<std::uint64_t> returned{};  // first one ready again after a delay or lease
        std::uint64_t oldest() const;
    };
    /// Returns the messages to deliver next, from the best-ranked group that has a message at or
    /// above sequence number `floor`. A result may lie below `floor` until expired ones are swept.
    std::optional<Offer> best(std::uint64_t floor);

    /// Ranks a new or changed `group`, which must stay alive until `remove`.
    void place(const Group& group);
    /// Updates the ranking when a message changes state; the tallies count it before and after.
    void recount(const Group& group, const Held& held, const Tally& before, const Tally& after);
    void remove(const Group& group);  // also removes the group's counts

private:
    /// The sort key of a chain (the messages of one group and priority): inverted priority,
    /// messages in flight, round-robin position, oldest message, the chain's key.
    using Rank =
        std::tuple<std::uint32_t, std::uint32_t, std::uint64_t, std::uint64_t, std::uint64_t>;
    struct Chain {
        const Group* group = nullptr;
        std::uint64_t in_flight = 0;
        std::optional<std::set<Rank>::iterator> rank{};  // sort key; unset: no message is ready
    };

    std::optional<Offer> offer_of(const Chain& chain) const;
    void unrank(Chain& chain);
    void rank_group(std::uint64_t key);  // re-ranks list `key`; in a fair queue, its whole group

    const bool is_fair_;
    std::map<std::uint64_t, Chain> chains_;
    std::set<Rank> ranks_;
    /// The messages that are ready again after a delay or a receive, by group-and-priority key.
    std::set<std::pair<std::uint64_t, LinePosition>> returned_;
};

}  // namespace cmq::broker
