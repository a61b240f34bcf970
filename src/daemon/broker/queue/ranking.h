// broker/queue/ranking.h: chooses which chain a priority or fair queue serves next. A chain is the
// list of messages with one group and priority (groups.h).
//
// Among the chains that have a ready message, the order is:
//
//     1. the highest priority
//     2. the fewest messages of its group in flight, of any priority    (fair queues only)
//     3. the group whose turn it is in a round robin                    (fair queues only)
//     4. the oldest ready message
//
// The ranking is not checkpointed: a restart rebuilds it from the stored groups and messages.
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

    /// The two messages that a message group could deliver next, as sequence numbers. `fresh` is
    /// new; `returned` has finished a delay or a visibility timeout. At least one is set.
    struct Offer {
        std::optional<std::uint64_t> fresh{};
        std::optional<std::uint64_t> returned{};
        std::uint64_t oldest() const;
    };
    /// Returns the next messages of the highest-ranked group. Sequence numbers below `floor` have
    /// expired. Only fully expired groups are skipped, so a returned message may be expired.
    std::optional<Offer> best(std::uint64_t floor);

    /// Ranks a new or changed `group`, which must stay alive until `remove`.
    void place(const Group& group);
    /// Updates the delivery order after message `held` changes state, such as from ready to in
    /// flight. `before` and `after` are per-state message counts that cover only this message.
    void recount(const Group& group, const Held& held, const Tally& before, const Tally& after);
    void remove(const Group& group);  // also forgets how many of its messages are in flight

private:
    /// The delivery sort key of the messages with one group and priority: the priority (negated, so
    /// highest first), messages in flight, round-robin position, oldest message, and a unique id.
    using Rank =
        std::tuple<std::uint32_t, std::uint32_t, std::uint64_t, std::uint64_t, std::uint64_t>;
    struct Chain {
        const Group* group = nullptr;
        std::uint64_t in_flight = 0;
        std::optional<std::set<Rank>::iterator> rank{};  // sort key; unset: no message is ready
    };

    std::optional<Offer> offer_of(const Chain& chain) const;
    void unrank(Chain& chain);
    void rank_group(std::uint64_t key);  // recomputes a message group's place in the delivery order

    const bool is_fair_;
    std::map<std::uint64_t, Chain> chains_;
    std::set<Rank> ranks_;
    /// The messages whose delay or visibility timeout has ended, sorted by group and priority.
    std::set<std::pair<std::uint64_t, LinePosition>> returned_;
};

}  // namespace cmq::broker
