#include "broker/queue/ranking.h"

#include <algorithm>

#include "api/limits.h"
#include "base/result.h"
#include "broker/queue/groups.h"

namespace cmq::broker {

static_assert(priority_max <= priority_bits);

std::uint64_t Ranking::Offer::oldest() const {
    return std::min(fresh.value_or(Group::none), returned.value_or(Group::none));
}

std::optional<Ranking::Offer> Ranking::offer_of(const Chain& chain) const {
    const auto key = chain.group->key.minor;
    Offer offer;
    if (chain.group->first != Group::none) offer.fresh = chain.group->first;
    const auto first = returned_.lower_bound({key, LinePosition{Stamp::min()}});
    if (first != returned_.end() && first->first == key) offer.returned = first->second.sequence;
    if (!offer.fresh && !offer.returned) return std::nullopt;
    return offer;
}

std::optional<Ranking::Offer> Ranking::best(std::uint64_t floor) {
    while (!ranks_.empty()) {
        auto& chain = chains_.at(std::get<4>(*ranks_.begin()));
        if (chain.group->last >= floor) return offer_of(chain);
        unrank(chain);  // All of it has expired, so the next message will start it anew.
    }
    return std::nullopt;
}

void Ranking::unrank(Chain& chain) {
    if (chain.rank) ranks_.erase(*chain.rank);
    chain.rank.reset();
}

void Ranking::rank_group(std::uint64_t key) {
    const auto begin = chains_.lower_bound(is_fair_ ? key & ~priority_bits : key);
    const auto end = chains_.upper_bound(is_fair_ ? key | priority_bits : key);
    std::uint64_t in_flight = 0;
    for (auto at = begin; at != end; ++at) in_flight += at->second.in_flight;
    for (auto at = begin; at != end; ++at) {
        auto& [its_key, chain] = *at;
        const auto offer = offer_of(chain);
        if (!offer) {
            unrank(chain);
            continue;
        }
        const Rank rank{static_cast<std::uint32_t>(~its_key & priority_bits),
                        static_cast<std::uint32_t>(in_flight), chain.group->turn, offer->oldest(),
                        its_key};
        if (chain.rank && **chain.rank == rank) continue;
        unrank(chain);
        chain.rank = ranks_.insert(rank).first;
    }
}

void Ranking::place(const Group& group) {
    chains_[group.key.minor].group = &group;
    rank_group(group.key.minor);
}

void Ranking::recount(const Group& group, const Held& held, const Tally& before,
                      const Tally& after) {
    const auto key = group.key.minor;
    auto& chain = chains_[key];
    CMQ_CHECK(chain.in_flight >= before.leased);
    chain.in_flight = chain.in_flight - before.leased + after.leased;
    if (before.returned > 0) returned_.erase({key, held.position()});
    if (after.returned > 0) returned_.emplace(key, held.position());
    place(group);
}

void Ranking::remove(const Group& group) {
    const auto key = group.key.minor;
    const auto found = chains_.find(key);
    if (found == chains_.end()) return;
    unrank(found->second);
    chains_.erase(found);
    returned_.erase(returned_.lower_bound({key, LinePosition{Stamp::min()}}),
                    returned_.upper_bound({key, LinePosition{Stamp::max()}}));
    rank_group(key);
}

}  // namespace cmq::broker
