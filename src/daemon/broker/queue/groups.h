// broker/queue/groups.h: the order of a queue that has groups.
//
// The messages of a group follow one another as a chain through the blocks (Member), so that the
// next one is found without a search, however much of other groups lies between. In a FIFO queue
// a group gives nothing out while a message of it is in flight, or waits for its retry:
//
//     sent       1a 2b 3a 4a 5b 6c        1 is in flight, 2 and 5 are deleted
//     group a    1 -> 3 -> 4              busy
//     group c    6                        free: 6 is what the next receive gets
//
// A message that was sent with a delay, or received through SQS, holds up only those behind it.
// What is deleted stays in the chain as long as a rewind can bring it back.
//
// A queue with priorities or fairness (a "ranked" one) has a chain for each priority, group, or
// pair of the two. Nothing blocks there: a chain delivers in the order of a plain queue, and
// ranking.h chooses among the chains.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "broker/queue/block.h"
#include "broker/queue/ranking.h"
#include "broker/rows/flush.h"

namespace cmq::broker {

struct Store;
class Queue;

/// Never 0. Messages that were sent without a group form one, too: its name is empty.
std::uint64_t digest_of_group(std::string_view name);
/// The key of the chain that such a message belongs to in a queue with these attributes.
std::uint64_t chain_of(const Attributes& queue, Grouping grouping);

/// One chain.
class Group final : public Record {
public:
    explicit Group(Key key_) : Record(Table::group, key_) {}
    std::string encoded() const override;
    bool decode(std::string_view bytes);

    static constexpr std::uint64_t none = UINT64_MAX;
    std::uint64_t first = none;  // the oldest that is not deleted; if ranked, nor held
    std::uint64_t last = 0;      // of the chain
    std::uint64_t since = 0;     // where the chain begins; what is older is over
    /// In a fair queue: the queue's next lease number when the chain was last served, or one less
    /// than that number when the chain began. Since version 12.
    std::uint64_t turn = 0;

private:
    friend class Groups;
    std::uint32_t busy_ = 0;     // in flight, or waiting for a retry
    std::uint64_t free_ = none;  // its entry in Groups::free_ or requeued_; none: it has none
};

class Groups {
public:
    explicit Groups(const Attributes& queue);

    std::size_t size() const { return groups_.size(); }
    bool has(std::uint64_t chain) const { return groups_.contains(chain); }

    // Only for FIFO queues.
    /// The oldest message that a group can give out, from `floor` on; nothing: no group is free.
    std::optional<std::uint64_t> oldest(std::uint64_t floor) const;
    /// The first in line of those messages. A group stands where its first message does.
    std::optional<LinePosition> next(std::uint64_t floor, bool requeued_first);
    /// Whether `group` is free and gives out `sequence` next. Unreliable until `catch_up` is done.
    bool is_first(std::uint64_t sequence, std::uint64_t group) const;
    /// Whether the ready message `sequence` waits for one of its group that is in flight or
    /// delayed, or is to be tried again.
    bool is_blocked(const Queue& queue, const Block& block, std::uint64_t sequence) const;
    std::uint64_t count_free(std::uint64_t floor) const;  // may stop at 4,096 if some lie below it
    /// The next message of the same group; nothing: there is none.
    static std::optional<std::uint64_t> behind(Store& store, Queue& queue, std::uint64_t sequence);
    void hold(Store& store, Queue& queue, std::uint64_t sequence);  // blocks its group
    void release(Store& store, Queue& queue, std::uint64_t sequence);
    /// A delay or an SQS lease began or ended.
    void look_again(Store& store, Queue& queue, std::uint64_t sequence);

    // Only for ranked queues.
    /// What the next receive chooses from. Nothing: no message is ready, or the order is not known
    /// until a rewind is caught up with or expired messages are swept.
    std::optional<Ranking::Offer> offer(const Queue& queue);
    /// Call it after `held` was made or has changed its phase. `before`: its former Held::tally.
    void recount(Store& store, Queue& queue, const Held& held, const Tally& before);

    /// A held message is loaded, or is about to be removed.
    void enter(Store& store, Queue& queue, const Held& held);
    void leave(Store& store, Queue& queue, const Held& held);
    /// Adds `sequence`, the youngest message of the queue, which is in its block already.
    void append(Store& store, Queue& queue, std::uint64_t sequence);
    /// Call it before the block marks the message deleted. `for_good`: no rewind brings it back.
    void end(Store& store, Queue& queue, std::uint64_t sequence, bool for_good);
    /// Goes on putting messages that a rewind brought back at the head of their groups. Returns
    /// what is left of the budget.
    std::int64_t catch_up(Store& store, Queue& queue, std::int64_t budget);

    bool load(Flush& flush, const Row& row);
    void place_all(Queue& queue);  // after all is loaded
    bool drop_one(Flush& flush);   // false: there is none
    std::uint64_t hash(std::uint64_t seed) const;
    const std::map<std::uint64_t, Group>& all() const { return groups_; }

private:
    /// The group of a message; null: the message is no longer in a chain.
    Group* of(Store& store, Queue& queue, std::uint64_t sequence);
    void place(Queue& queue, Group& group);
    bool unlink(Store& store, Queue& queue, Group& group, std::uint64_t sequence);  // any left?

    std::map<std::uint64_t, Group> groups_;  // by chain_of
    std::set<std::uint64_t> free_;           // the first message of each free one
    std::unique_ptr<Ranking> ranking_;       // takes the place of `free_`; null in a FIFO queue
    /// First messages that were requeued are here, by sequence, and not in `free_`.
    std::map<std::uint64_t, LinePosition> requeued_;
    std::set<LinePosition> line_;  // of `requeued_`; may lack those below the floor
};

}  // namespace cmq::broker
