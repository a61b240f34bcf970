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

/// The bits of a chain's key that hold the priority; the other bits are a digest of the message
/// group. So the chains of one group sort next to each other.
inline constexpr std::uint64_t priority_bits = 0xf;

/// Orders the chains (the messages of one group and priority) of a queue for delivery.
class Ranking {
public:
    explicit Ranking(bool is_fair) : is_fair_(is_fair) {}

    /// The sequence numbers of a chain's two candidates for delivery; at least one is set.
    struct Offer {
        std::optional<std::uint64_t> fresh{};     // the first message with no record of its own
        std::optional<std::uint64_t> returned{};  // the first message that became ready again
        std::uint64_t oldest() const;
    };
    /// Returns the candidates of the best-ranked chain that has a message at or above sequence
    /// `floor`. A candidate may lie below `floor` until the expired messages are swept.
    std::optional<Offer> best(std::uint64_t floor);

    /// Ranks a new or changed `group`, which must stay alive until `remove`.
    void place(const Group& group);
    /// Updates the ranking when the counts that message `held` adds go from `before` to `after`.
    void recount(const Group& group, const Held& held, const Tally& before, const Tally& after);
    void remove(const Group& group);  // also removes the group's counts

private:
    /// A chain's sort key: inverted priority, messages in flight, turn, oldest message, chain key.
    using Rank =
        std::tuple<std::uint32_t, std::uint32_t, std::uint64_t, std::uint64_t, std::uint64_t>;
    struct Chain {
        const Group* group = nullptr;
        std::uint64_t in_flight = 0;
        std::optional<std::set<Rank>::iterator> rank{};  // unset: the chain has no ready message
    };

    std::optional<Offer> offer_of(const Chain& chain) const;
    void unrank(Chain& chain);
    void rank_group(std::uint64_t key);  // re-ranks chain `key`; if fair, all chains of its group

    const bool is_fair_;
    std::map<std::uint64_t, Chain> chains_;
    std::set<Rank> ranks_;
    /// The messages that became ready again after a delay or a receive, by the key of their chain.
    std::set<std::pair<std::uint64_t, LinePosition>> returned_;
};

}  // namespace cmq::broker
