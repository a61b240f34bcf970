#include "broker/queue/held_by_time.h"

#include <algorithm>
#include <ext/pb_ds/assoc_container.hpp>
#include <ext/pb_ds/tree_policy.hpp>
#include <functional>

namespace cmq::broker {
namespace {

using Place = HeldByTime::Place;

/// An ordered set that also tells how many places come before a given one.
using Ranked =
    __gnu_pbds::tree<Place, __gnu_pbds::null_type, std::less<Place>, __gnu_pbds::rb_tree_tag,
                     __gnu_pbds::tree_order_statistics_node_update>;

template <class Places>
std::optional<typename Places::key_type> first_of(const Places& places) {
    if (places.empty()) return std::nullopt;
    return *places.begin();
}

template <class T>
std::optional<T> earlier_of(std::optional<T> one, std::optional<T> other) {
    return one && other ? std::min(one, other) : std::max(one, other);
}

template <class T>
void replace(std::set<T>& firsts, const std::optional<T>& before, const std::optional<T>& after) {
    if (before == after) return;
    auto node = before ? firsts.extract(*before) : typename std::set<T>::node_type();
    if (after && node) {
        node.value() = *after;
        firsts.insert(std::move(node));
    } else if (after) {
        firsts.insert(*after);
    }
}

}  // namespace

struct HeldByTime::Part {
    Ranked leased, postponed, retrying;
    std::set<Place> returned, requeued;  // a ready message is in one of the two
    std::set<LinePosition> line;         // of `requeued`

    bool empty() const {
        return leased.empty() && postponed.empty() && retrying.empty() && returned.empty() &&
               requeued.empty();
    }
    Ranked& delayed(std::uint32_t receives) { return receives > 0 ? retrying : postponed; }
    std::optional<Place> first_waking() const {
        return earlier_of(first_of(leased), earlier_of(first_of(postponed), first_of(retrying)));
    }
    std::optional<Place> first_ready() const {
        return earlier_of(first_of(returned), first_of(requeued));
    }
    std::optional<LinePosition> first_in_line() const {
        if (returned.empty()) return first_of(line);
        const auto first =
            LinePosition::original(returned.begin()->first, returned.begin()->second);
        return line.empty() ? first : std::min(first, *line.begin());
    }
};

HeldByTime::HeldByTime() = default;
HeldByTime::~HeldByTime() = default;

std::optional<Place> HeldByTime::first_waking() const { return first_of(waking_); }
std::optional<Place> HeldByTime::first_ready() const { return first_of(ready_); }
std::optional<LinePosition> HeldByTime::first_in_line() const { return first_of(line_); }

template <class Change>
void HeldByTime::change(HeldPhase phase, std::uint64_t sequence, const Change& change) {
    const auto begin = part_begin(sequence);
    if (begin < passed_) {  // skipped parts are dropped whole, at the first change
        parts_.erase(begin);
        return;
    }
    const auto at = parts_.try_emplace(begin).first;
    if (!at->second) at->second = std::make_unique<Part>();
    auto& part = *at->second;
    if (phase == HeldPhase::returned) {
        const auto ready = part.first_ready();
        const auto front = part.first_in_line();
        change(part);
        replace(ready_, ready, part.first_ready());
        replace(line_, front, part.first_in_line());
    } else {
        const auto waking = part.first_waking();
        change(part);
        replace(waking_, waking, part.first_waking());
    }
    if (part.empty()) parts_.erase(at);
}

void HeldByTime::add(HeldPhase phase, std::uint32_t receives, Place place,
                     const LinePosition* requeued) {
    change(phase, place.second, [&](Part& part) {
        if (phase == HeldPhase::leased) part.leased.insert(place);
        if (phase == HeldPhase::delayed) part.delayed(receives).insert(place);
        if (phase != HeldPhase::returned) return;
        (requeued ? part.requeued : part.returned).insert(place);
        if (requeued) part.line.insert(*requeued);
    });
}

void HeldByTime::remove(HeldPhase phase, std::uint32_t receives, Place place,
                        const LinePosition* requeued) {
    change(phase, place.second, [&](Part& part) {
        if (phase == HeldPhase::leased) part.leased.erase(place);
        if (phase == HeldPhase::delayed) part.delayed(receives).erase(place);
        if (phase != HeldPhase::returned) return;
        (requeued ? part.requeued : part.returned).erase(place);
        if (requeued) part.line.erase(*requeued);
    });
}

Tally HeldByTime::in_part(std::uint64_t begin) const {
    const auto at = parts_.find(begin);
    if (at == parts_.end()) return {};
    const auto& part = *at->second;
    return {.leased = part.leased.size(),
            .delayed = part.postponed.size() + part.retrying.size(),
            .returned = part.returned.size() + part.requeued.size(),
            .retrying = part.retrying.size()};
}

Tally HeldByTime::ended(Stamp now, std::uint64_t from) const {
    const Place after{now + std::chrono::milliseconds(1), 0};
    Tally ended;
    for (const auto& [time, sequence] : waking_) {
        if (time > now) break;
        if (sequence < part_begin(from)) continue;
        const auto& part = *parts_.at(part_begin(sequence));
        ended.leased += part.leased.order_of_key(after);
        const auto retries = part.retrying.order_of_key(after);
        ended.delayed += part.postponed.order_of_key(after) + retries;
        ended.retrying += retries;
    }
    return ended;
}

void HeldByTime::pass(std::uint64_t floor) {
    const auto end = part_begin(floor);
    for (auto at = parts_.lower_bound(passed_); at != parts_.end() && at->first < end; ++at) {
        replace(waking_, at->second->first_waking(), {});
        replace(ready_, at->second->first_ready(), {});
        replace(line_, at->second->first_in_line(), {});
    }
    passed_ = std::max(passed_, end);
}

}  // namespace cmq::broker
