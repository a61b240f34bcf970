// broker/queue/ranking.h: which chain (groups.h) of a queue with priorities or fairness is served
// next.
//
// Among the chains that have a ready message, it is the first by
//
//     1. the highest priority
//     2. the fewest messages of its group in flight, of any priority    (fair queues only)
//     3. the lowest Group::turn, so that equals take turns              (fair queues only)
//     4. the oldest message on offer
//
// Nothing here has a row: a restart derives it from the groups and the held messages.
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

/// The key of a chain is a digest of its group, with the priority in these bits. So the chains of
/// one group are neighbours.
inline constexpr std::uint64_t priority_bits = 0xf;

class Ranking {
public:
    explicit Ranking(bool is_fair) : is_fair_(is_fair) {}

    /// The sequences of the two messages of a chain that may go out next; there is at least one.
    struct Offer {
        std::optional<std::uint64_t> fresh{};     // the first that is not held
        std::optional<std::uint64_t> returned{};  // of those that are ready again
        std::uint64_t oldest() const;
    };
    /// The offer of the first chain that reaches `floor`. It may begin below the floor until the
    /// expired messages are swept.
    std::optional<Offer> best(std::uint64_t floor);

    /// Call it for a new group, and after each change of its row. It must stay until `remove`.
    void place(const Group& group);
    /// The share of `held` in the counts has changed.
    void recount(const Group& group, const Held& held, const Tally& before, const Tally& after);
    void remove(const Group& group);  // and what was counted for it

private:
    /// The priority counted downwards, messages in flight, turn, oldest message, key of the chain.
    using Rank =
        std::tuple<std::uint32_t, std::uint32_t, std::uint64_t, std::uint64_t, std::uint64_t>;
    struct Chain {
        const Group* group = nullptr;
        std::uint64_t in_flight = 0;
        std::optional<std::set<Rank>::iterator> rank{};  // nothing: it has no offer
    };

    std::optional<Offer> offer_of(const Chain& chain) const;
    void unrank(Chain& chain);
    void rank_group(std::uint64_t key);  // all chains that share their count with this one

    const bool is_fair_;
    std::map<std::uint64_t, Chain> chains_;
    std::set<Rank> ranks_;
    std::set<std::pair<std::uint64_t, LinePosition>> returned_;  // by the key of the chain
};

}  // namespace cmq::broker
