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

Member& member_of(Block& block, std::uint64_t sequence) {
    auto* member = block.member(sequence);
    CMQ_CHECK(member != nullptr);
    return *member;
}

/// The first message of the chain from `sequence` on that is not deleted. One below the floor
/// counts as undeleted until it is swept.
std::uint64_t first_from(Store& store, Queue& queue, std::uint64_t sequence) {
    while (true) {
        if (sequence < queue.floors.retention) return sequence;
        auto& block = block_of(store, queue, sequence);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        if (((masks.done | masks.gone) & block.bit(sequence)) == 0) return sequence;
        const auto after = member_of(block, sequence).after;
        if (after == 0) return Group::none;
        sequence += after;
    }
}

}  // namespace

std::uint64_t digest_of_group(std::string_view name) {
    return std::max<std::uint64_t>(xxh3(name), 1);
}

std::string Group::encoded() const {
    std::string bytes;
    Encoder(bytes).u8(byte_of(topic_format)).varint(first + 1).varint(last).varint(since);
    return bytes;
}

bool Group::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    first = in.varint() - 1;
    last = in.varint();
    since = in.varint();
    return can_read_row(version, topic_format) && in.done();
}

std::optional<std::uint64_t> Groups::next(std::uint64_t floor) const {
    const auto first = free_.lower_bound(floor);
    if (first == free_.end()) return std::nullopt;
    return *first;
}

bool Groups::is_first(std::uint64_t sequence, std::uint64_t group) const {
    const auto at = groups_.find(group);
    return at != groups_.end() && at->second.free_ == sequence;
}

std::uint64_t Groups::count_free(std::uint64_t floor) const {
    if (free_.empty() || *free_.begin() >= floor) return free_.size();
    std::uint64_t count = 0;
    for (auto at = free_.lower_bound(floor); at != free_.end() && count < counted_max; ++at)
        ++count;
    return count;
}

std::optional<std::uint64_t> Groups::behind(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto after = member_of(block_of(store, queue, sequence), sequence).after;
    if (after == 0) return std::nullopt;
    const auto next = first_from(store, queue, sequence + after);
    if (next == Group::none) return std::nullopt;
    return next;
}

Group* Groups::of(Store& store, Queue& queue, std::uint64_t sequence) {
    const auto* member = block_of(store, queue, sequence).member(sequence);
    const auto at = member ? groups_.find(member->group) : groups_.end();
    return at == groups_.end() || sequence < at->second.since ? nullptr : &at->second;
}

void Groups::place(Queue& queue, Group& group) {
    const auto* first = group.busy_ == 0 ? queue.held.find(group.first) : nullptr;
    const bool waits = group.busy_ > 0 || (first && first->is_postponed());
    const auto wanted = waits ? Group::none : group.first;
    if (wanted == group.free_) return;
    if (group.free_ != Group::none) free_.erase(group.free_);
    if (wanted != Group::none) free_.insert(wanted);
    group.free_ = wanted;
}

void Groups::append(Store& store, Queue& queue, std::uint64_t sequence) {
    auto& block = block_of(store, queue, sequence);
    auto& member = member_of(block, sequence);
    const auto [at, is_new] = groups_.try_emplace(member.group, Key{queue.key.major, member.group});
    auto& group = at->second;
    if (is_new) {
        store.flush.add(group);
    } else {
        store.flush.touch(group);
    }
    if (is_new || group.last < queue.floors.retention) {
        group.since = group.first = sequence;
        group.busy_ = 0;
    } else {
        member.before = sequence - group.last;
        auto& others = block_of(store, queue, group.last);
        store.flush.touch(others);
        member_of(others, group.last).after = member.before;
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
        auto& block = block_of(store, queue, neighbour);
        store.flush.touch(block);
        member_of(block, neighbour).*side = member.after == 0 ? 0 : member.before + member.after;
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
    store.flush.forget(*group);
    groups_.erase(member.group);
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
    while (queue.regroup_from != Group::none && budget > 0) {
        const auto start = std::max(queue.regroup_from, queue.floors.retention);
        const auto number = next_block(queue, start / block_messages);
        if (!number) {
            queue.regroup_from = Group::none;
            break;
        }
        auto& block = store.blocks.get(queue.id(), *number);
        const auto masks = block.masks(queue.rewinds, queue.floors);
        const auto over = masks.done | masks.gone | block.below(start);
        for (const auto& member : block.members) {
            const auto sequence = block.base() + member.offset;
            const auto at = groups_.find(member.group);
            if ((over & block.bit(sequence)) != 0 || at == groups_.end()) continue;
            auto& group = at->second;
            if (sequence < group.since || group.first <= sequence) continue;
            store.flush.touch(group);
            group.first = sequence;
            place(queue, group);
        }
        queue.regroup_from = block.end();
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
    flush.forget(groups_.begin()->second);
    groups_.erase(groups_.begin());
    free_.clear();
    return true;
}

std::uint64_t Groups::hash(std::uint64_t seed) const {
    for (const auto& [digest, group] : groups_) seed = xxh3(group.encoded(), seed + digest);
    return seed;
}

}  // namespace cmq::broker
