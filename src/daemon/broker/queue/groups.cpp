#include "broker/queue/groups.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "base/hash.h"
#include "base/result.h"
#include "broker/queue/messages.h"

namespace cmq::broker {
namespace {

constexpr std::uint64_t counted_max = 4'096;  // by count_free, if some groups begin below the floor

Block& block_of(Store& store, Queue& queue, std::uint64_t sequence) {
    return store.blocks.get(queue.id(), sequence / block_messages);
}

Member member_of(const Block& block, std::uint64_t sequence) {
    const auto member = block.member(sequence);
    CMQ_CHECK(member.has_value());
    return *member;
}

void set_link(Store& store, Block& block, std::uint64_t sequence, std::uint64_t Member::*side,
              std::uint64_t distance) {
    store.flush.touch(block);
    auto member = member_of(block, sequence);
    member.*side = distance;
    block.members.put(member);
}

/// Whether Group::first passes over a message that is not deleted.
bool is_passed_over(Queue& queue, std::uint64_t sequence) {
    return is_ranked(queue.attributes) && queue.held.find(sequence) != nullptr;
}

/// The first message of the chain from `sequence` on that can be Group::first. One below the
/// floor can until it is swept.
std::uint64_t first_from(Store& store, Queue& queue, std::uint64_t sequence) {
    while (true) {
        if (sequence < queue.floors.retention) return sequence;
        auto& block = block_of(store, queue, sequence);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        const bool is_deleted = ((masks.done | masks.gone) & block.bit(sequence)) != 0;
        if (!is_deleted && !is_passed_over(queue, sequence)) return sequence;
        const auto after = member_of(block, sequence).after;
        if (after == 0) return Group::none;
        sequence += after;
    }
}

}  // namespace

std::uint64_t digest_of_group(std::string_view name) {
    return std::max<std::uint64_t>(xxh3(name), 1);
}

std::uint64_t chain_of(const Attributes& queue, Grouping grouping) {
    const auto group = grouping.group != 0 ? grouping.group : digest_of_group({});
    if (!is_ranked(queue)) return group;
    return (queue.fair ? group & ~priority_bits : 0U) | (queue.priorities ? grouping.priority : 0U);
}

std::string Group::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    out.u8(byte_of(turn > 0 ? jobs_format : topic_format));
    out.varint(first + 1).varint(last).varint(since);
    if (turn > 0) out.varint(turn);
    return bytes;
}

bool Group::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    first = in.varint() - 1;
    last = in.varint();
    since = in.varint();
    if (version >= jobs_format.value) turn = in.varint();
    return can_read_row(version, turn > 0 ? jobs_format : topic_format) && in.done();
}

Groups::Groups(const Attributes& queue) {
    if (is_ranked(queue)) ranking_ = std::make_unique<Ranking>(queue.fair);
}

std::optional<std::uint64_t> Groups::oldest(std::uint64_t floor) const {
    const auto first = free_.lower_bound(floor);
    const auto requeued = requeued_.lower_bound(floor);
    const auto sequence = std::min(first == free_.end() ? Group::none : *first,
                                   requeued == requeued_.end() ? Group::none : requeued->first);
    if (sequence == Group::none) return std::nullopt;
    return sequence;
}

std::optional<LinePosition> Groups::next(std::uint64_t floor, bool requeued_first) {
    while (!line_.empty() && line_.begin()->sequence < floor) line_.erase(line_.begin());
    if (requeued_first && !line_.empty()) return *line_.begin();
    const auto first = free_.lower_bound(floor);
    if (first != free_.end() && (line_.empty() || *first <= line_.begin()->after))
        return LinePosition::original({}, *first);
    if (line_.empty()) return std::nullopt;
    return *line_.begin();
}

bool Groups::is_first(std::uint64_t sequence, std::uint64_t group) const {
    const auto at = groups_.find(group);
    return at != groups_.end() && at->second.free_ == sequence;
}

std::uint64_t Groups::count_free(std::uint64_t floor) const {
    const auto count_of = [floor](const auto& firsts) -> std::uint64_t {
        auto at = firsts.lower_bound(floor);
        if (at == firsts.begin()) return firsts.size();
        std::uint64_t count = 0;
        for (; at != firsts.end() && count < counted_max; ++at) ++count;
        return count;
    };
    return count_of(free_) + count_of(requeued_);
}

std::optional<std::uint64_t> Groups::behind(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto after = member_of(block_of(store, queue, sequence), sequence).after;
    if (after == 0) return std::nullopt;
    const auto next = first_from(store, queue, sequence + after);
    if (next == Group::none) return std::nullopt;
    return next;
}

Group* Groups::of(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto member = block_of(store, queue, sequence).member(sequence);
    if (!member) return nullptr;
    const auto at = groups_.find(chain_of(queue.attributes, member->grouping()));
    return at == groups_.end() || sequence < at->second.since ? nullptr : &at->second;
}

bool Groups::is_blocked(const Queue& queue, const Block& block, std::uint64_t sequence) const {
    const auto member = block.member(sequence);
    if (!member) return false;
    const auto at = groups_.find(chain_of(queue.attributes, member->grouping()));
    if (at == groups_.end() || sequence <= at->second.first) return false;
    if (at->second.busy_ > 0) return true;
    const auto first = queue.held.by_sequence().find(at->second.first);
    return first != queue.held.by_sequence().end() && first->second.holds_up_others();
}

void Groups::place(Queue& queue, Group& group) {
    if (ranking_) return ranking_->place(group);
    const auto* first = group.busy_ == 0 ? queue.held.find(group.first) : nullptr;
    const bool waits = group.busy_ > 0 || (first && first->phase != HeldPhase::returned);
    const auto wanted = waits ? Group::none : group.first;
    if (wanted == group.free_) return;
    if (group.free_ != Group::none) free_.erase(group.free_);
    if (const auto former = requeued_.extract(group.free_)) line_.erase(former.mapped());
    if (!waits && first && first->requeued) {
        requeued_.emplace(wanted, *first->requeued);
        line_.insert(*first->requeued);
    } else if (wanted != Group::none) {
        free_.insert(wanted);
    }
    group.free_ = wanted;
}

void Groups::append(Store& store, Queue& queue, std::uint64_t sequence) {
    auto& block = block_of(store, queue, sequence);
    const auto chain = chain_of(queue.attributes, member_of(block, sequence).grouping());
    const auto [at, is_new] = groups_.try_emplace(chain, Key{queue.key.major, chain});
    auto& group = at->second;
    if (is_new) {
        store.flush.add(group);
    } else {
        store.flush.touch(group);
    }
    if (is_new || group.last < queue.floors.retention) {
        group.since = group.first = sequence;
        group.busy_ = 0;
        if (queue.attributes.fair) group.turn = queue.next_lease - 1;
        if (ranking_) ranking_->remove(group);
    } else {
        const auto distance = sequence - group.last;
        set_link(store, block, sequence, &Member::before, distance);
        set_link(store, block_of(store, queue, group.last), group.last, &Member::after, distance);
        if (group.first == Group::none) group.first = sequence;
    }
    group.last = sequence;
    place(queue, group);
}

/// The oldest message leaves the next one's `before` as it is: that block may be far away. Messages
/// before Group::since do not count.
bool Groups::unlink(Store& store, Queue& queue, Group& group, std::uint64_t sequence) {
    const auto member = member_of(block_of(store, queue, sequence), sequence);
    const bool is_oldest = member.before == 0 || sequence - member.before < group.since;
    if (is_oldest) {
        group.since = sequence + member.after;
        return member.after != 0;
    }
    const auto join = [&](std::uint64_t neighbour, std::uint64_t Member::*side) {
        set_link(store, block_of(store, queue, neighbour), neighbour, side,
                 member.after == 0 ? 0 : member.before + member.after);
    };
    join(sequence - member.before, &Member::after);
    if (member.after != 0) join(sequence + member.after, &Member::before);
    if (member.after == 0) group.last = sequence - member.before;
    return true;
}

void Groups::end(Store& store, Queue& queue, std::uint64_t sequence, bool for_good) {
    auto* group = of(store, queue, sequence);
    if (group == nullptr) return;
    const auto member = member_of(block_of(store, queue, sequence), sequence);
    store.flush.touch(*group);
    if (sequence == group->first)
        group->first =
            member.after == 0 ? Group::none : first_from(store, queue, sequence + member.after);
    const bool is_left = !for_good || unlink(store, queue, *group, sequence);
    place(queue, *group);
    if (is_left) return;
    if (ranking_) ranking_->remove(*group);
    store.flush.forget(*group);
    const auto chain = group->key.minor;
    groups_.erase(chain);
}

std::optional<Ranking::Offer> Groups::offer(const Queue& queue) {
    if (queue.swept.regroup_from != Group::none) return std::nullopt;
    const auto best = ranking_->best(queue.floors.retention);
    return best && best->oldest() >= queue.floors.retention ? best : std::nullopt;
}

void Groups::recount(Store& store, Queue& queue, const Held& held, const Tally& before) {
    auto* group = of(store, queue, held.sequence());
    if (group == nullptr) return;
    if (group->first == held.sequence()) {
        store.flush.touch(*group);
        group->first = first_from(store, queue, group->first);
    }
    if (queue.attributes.fair && held.phase == HeldPhase::leased) {
        store.flush.touch(*group);
        group->turn = queue.next_lease;
    }
    ranking_->recount(*group, held, before, held.tally());
}

void Groups::enter(Store& store, Queue& queue, const Held& held) {
    if (!ranking_) {
        if (held.is_busy()) hold(store, queue, held.sequence());
    } else if (const auto* group = of(store, queue, held.sequence())) {
        ranking_->recount(*group, held, {}, held.tally());
    }
}

void Groups::leave(Store& store, Queue& queue, const Held& held) {
    if (!ranking_) {
        if (held.is_busy()) release(store, queue, held.sequence());
    } else if (const auto* group = of(store, queue, held.sequence())) {
        ranking_->recount(*group, held, held.tally(), {});
    }
}

void Groups::hold(Store& store, Queue& queue, std::uint64_t sequence) {
    if (auto* group = of(store, queue, sequence)) {
        ++group->busy_;
        place(queue, *group);
    }
}

void Groups::release(Store& store, Queue& queue, std::uint64_t sequence) {
    if (auto* group = of(store, queue, sequence)) {
        CMQ_CHECK(group->busy_ > 0);
        --group->busy_;
        place(queue, *group);
    }
}

void Groups::look_again(Store& store, Queue& queue, std::uint64_t sequence) {
    if (auto* group = of(store, queue, sequence)) place(queue, *group);
}

std::int64_t Groups::catch_up(Store& store, Queue& queue, std::int64_t budget) {
    while (queue.swept.regroup_from != Group::none && budget > 0) {
        const auto start = std::max(queue.swept.regroup_from, queue.floors.retention);
        const auto number = next_block(queue, start / block_messages);
        if (!number) {
            queue.swept.regroup_from = Group::none;
            break;
        }
        auto& block = store.blocks.get(queue.id(), *number);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        const auto over = masks.done | masks.gone | block.below(start);
        for (const auto& member : block.members.all()) {
            const auto sequence = block.base() + member.offset;
            const auto at = groups_.find(chain_of(queue.attributes, member.grouping()));
            if ((over & block.bit(sequence)) != 0 || at == groups_.end()) continue;
            auto& group = at->second;
            if (sequence < group.since || group.first <= sequence) continue;
            if (is_passed_over(queue, sequence)) continue;
            store.flush.touch(group);
            group.first = sequence;
            place(queue, group);
        }
        queue.swept.regroup_from = block.end();
        budget -= static_cast<std::int64_t>(block_messages);
    }
    return std::max<std::int64_t>(budget, 0);
}

bool Groups::load(Flush& flush, const Row& row) {
    const auto [at, is_new] = groups_.try_emplace(row.key.minor, row.key);
    if (!is_new || !at->second.decode(*row.value)) return false;
    flush.loaded(at->second);
    return true;
}

void Groups::place_all(Queue& queue) {
    for (auto& [digest, group] : groups_) place(queue, group);
}

bool Groups::drop_one(Flush& flush) {
    if (groups_.empty()) return false;
    if (ranking_) ranking_->remove(groups_.begin()->second);
    flush.forget(groups_.begin()->second);
    groups_.erase(groups_.begin());
    free_.clear();
    requeued_.clear();
    line_.clear();
    return true;
}

std::uint64_t Groups::hash(std::uint64_t seed) const {
    for (const auto& [digest, group] : groups_) seed = xxh3(group.encoded(), seed + digest);
    return seed;
}

}  // namespace cmq::broker
