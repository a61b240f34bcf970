#include "broker/queue/members.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include "api/limits.h"
#include "broker/queue/block.h"

namespace cmq::broker {

Member Members::Run::at(std::uint64_t place) const {
    return {static_cast<std::uint8_t>(place), group, place == offset ? before : 1,
            place + 1 == end() ? after : 1, priority};
}

bool Members::has_priorities() const {
    return std::ranges::any_of(runs_, [](const Run& run) { return run.priority.has_value(); });
}

std::optional<Member> Members::find(std::uint64_t offset) const {
    const auto run = std::ranges::upper_bound(runs_, offset, {}, &Run::end);
    if (run == runs_.end() || run->offset > offset) return std::nullopt;
    return run->at(offset);
}

std::vector<Member> Members::all() const {
    std::vector<Member> members;
    for (const auto& run : runs_)
        for (std::uint64_t offset = run.offset; offset < run.end(); ++offset)
            members.push_back(run.at(offset));
    return members;
}

Members::Runs::iterator Members::split_at(std::uint64_t offset) {
    const auto run = std::ranges::upper_bound(runs_, offset, {}, &Run::end);
    if (run == runs_.end() || run->offset >= offset) return run;
    auto rest = *run;
    rest.offset = static_cast<std::uint8_t>(offset);
    rest.count = static_cast<std::uint8_t>(run->end() - offset);
    run->count = static_cast<std::uint8_t>(offset - run->offset);
    run->after = rest.before = 1;
    return runs_.insert(std::next(run), rest);
}

void Members::merge_into_previous(Runs::iterator run) {
    if (run == runs_.begin() || run == runs_.end()) return;
    auto& previous = *std::prev(run);
    if (previous.end() != run->offset || previous.after != 1 || run->before != 1 ||
        previous.group != run->group || previous.priority != run->priority)
        return;
    previous.count = static_cast<std::uint8_t>(previous.count + run->count);
    previous.after = run->after;
    runs_.erase(run);
}

void Members::put(const Member& member) {
    const Run single{member.offset, 1, member.priority, member.group, member.before, member.after};
    split_at(single.end());
    auto run = split_at(single.offset);
    if (run != runs_.end() && run->offset == single.offset) {
        *run = single;
    } else {
        run = runs_.insert(run, single);
    }
    merge_into_previous(std::next(run));
    merge_into_previous(run);
}

void Members::erase(std::uint64_t bits) {
    Bits present = 0;
    for (const auto& run : runs_) present |= below(0, run.end()) & ~below(0, run.offset);
    for (bits &= present; bits != 0; bits &= bits - 1) {
        const auto offset = static_cast<std::uint64_t>(std::countr_zero(bits));
        split_at(offset + 1);
        runs_.erase(split_at(offset));
    }
}

void Members::encode_singles(Encoder& out) const {
    const auto members = has_priorities() ? std::vector<Member>() : all();
    out.varint(members.size());
    for (const auto& member : members)
        out.u8(member.offset).u64(member.group).varint(member.before).varint(member.after);
}

void Members::encode_runs(Encoder& out) const {
    const bool has_runs = has_priorities();
    out.varint(has_runs ? runs_.size() : 0);
    if (!has_runs) return;
    for (const auto& run : runs_) {
        out.u8(run.offset).u8(run.count).varint(run.priority ? *run.priority + 1U : 0U);
        out.u64(run.group).varint(run.before).varint(run.after);
    }
}

bool Members::decode_singles(Decoder& in) {
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        Member member;
        member.offset = in.u8();
        member.group = in.u64();
        member.before = in.varint();
        member.after = in.varint();
        if (member.offset >= block_messages) return false;
        put(member);
    }
    return true;
}

bool Members::decode_runs(Decoder& in) {
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        Run run;
        run.offset = in.u8();
        run.count = in.u8();
        const auto stored = in.varint();
        if (stored > std::uint64_t{priority_max} + 1) return false;
        if (stored > 0) run.priority = static_cast<std::uint8_t>(stored - 1);
        run.group = in.u64();
        run.before = in.varint();
        run.after = in.varint();
        const bool overlaps = !runs_.empty() && runs_.back().end() > run.offset;
        if (overlaps || run.count == 0 || run.end() > block_messages) return false;
        runs_.push_back(run);
    }
    return true;
}

}  // namespace cmq::broker
