#include "broker/shards/owners.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <type_traits>
#include <utility>

#include "broker/shards/outboxes.h"

namespace cmq::broker {
namespace {

/// Names that depart or stay together.
struct Bundle {
    std::vector<std::size_t> places{};  // among the loads
    std::uint64_t weight = 0;
    bool must_stay = false;
};

/// Divides loads into bundles: by namespace, and then the heaviest one ever more finely.
class Departure {
public:
    explicit Departure(const std::vector<NameLoad>& loads) : loads_(loads) {
        weigh();
        std::map<OwnedName, std::vector<std::size_t>> by_namespace;
        for (std::size_t place = 0; place < loads_.size(); ++place)
            by_namespace[rest_of(loads_[place].name.space)].push_back(place);
        for (auto& entry : by_namespace) add(std::move(entry.second), false);
    }

    std::vector<NameLoad> choose() {
        auto best = pick();
        while (smaller_side(best) * 4 < total_ && divide_heaviest()) {
            auto finer = pick();
            // Dividing costs redirects or links between shards, so it must gain something.
            if (best.empty() || smaller_side(finer) > smaller_side(best) + total_ / 20)
                best = std::move(finer);
        }
        std::vector<NameLoad> departing;
        for (const auto& bundle : best) list(bundle, departing);
        std::ranges::sort(departing, {}, &NameLoad::name);
        return departing;
    }

private:
    bool is_rest(std::size_t place) const { return loads_[place].name.name.empty(); }

    /// Stored bytes and recent messages count alike; the number of names decides among idle ones.
    void weigh() {
        std::uint64_t bytes = 0, messages = 0;
        for (const auto& load : loads_) {
            bytes += load.stored_bytes;
            messages += load.recent_messages;
        }
        const auto share = [](std::uint64_t part, std::uint64_t whole) {
            const auto fraction = static_cast<double>(part) / static_cast<double>(whole + 1);
            return static_cast<std::uint64_t>(fraction * 1e12);
        };
        for (std::size_t place = 0; place < loads_.size(); ++place) {
            const auto& load = loads_[place];
            weights_.push_back(share(load.stored_bytes, bytes) +
                               share(load.recent_messages, messages) +
                               share(is_rest(place) ? 0 : 1, loads_.size() * 20));
            total_ += weights_.back();
        }
    }

    /// The rest of a namespace would take everything along, so it leaves only with the whole.
    void add(std::vector<std::size_t> places, bool is_part) {
        Bundle bundle{std::move(places)};
        for (const auto place : bundle.places) {
            bundle.weight += weights_[place];
            bundle.must_stay |= is_part && is_rest(place);
        }
        bundles_.push_back(std::move(bundle));
    }

    std::vector<std::vector<std::size_t>> linked_sets(const Bundle& bundle) const {
        std::map<OwnedName, std::size_t> place_of;
        for (const auto place : bundle.places) place_of[loads_[place].name] = place;
        std::vector<std::size_t> parents(loads_.size());
        std::iota(parents.begin(), parents.end(), std::size_t{0});
        const auto root_of = [&parents](std::size_t at) {
            for (; parents[at] != at; at = parents[at]) parents[at] = parents[parents[at]];
            return at;
        };
        for (const auto place : bundle.places)
            for (const auto& link : loads_[place].links)
                if (const auto target = place_of.find(link); target != place_of.end())
                    parents[root_of(place)] = root_of(target->second);
        std::map<std::size_t, std::vector<std::size_t>> by_root;
        for (const auto place : bundle.places) by_root[root_of(place)].push_back(place);
        std::vector<std::vector<std::size_t>> sets;
        sets.reserve(by_root.size());
        for (auto& entry : by_root) sets.push_back(std::move(entry.second));
        return sets;
    }

    /// Returns false if it is a single name.
    bool divide_heaviest() {
        const auto heaviest = std::ranges::max_element(bundles_, {}, &Bundle::weight);
        if (heaviest == bundles_.end() || heaviest->places.size() == 1) return false;
        const auto whole = std::move(*heaviest);
        bundles_.erase(heaviest);
        auto sets = linked_sets(whole);
        if (sets.size() == 1) {
            for (const auto place : whole.places) add({place}, true);
        } else {
            for (auto& set : sets) add(std::move(set), true);
        }
        return true;
    }

    /// Takes each bundle, the heaviest first, that brings the sum closer to a half.
    std::vector<Bundle> pick() {
        std::ranges::stable_sort(bundles_, std::ranges::greater{}, &Bundle::weight);
        std::vector<Bundle> taken;
        std::uint64_t sum = 0;
        for (const auto& bundle : bundles_) {
            if (bundle.must_stay || bundle.weight == 0 || 2 * sum + bundle.weight >= total_)
                continue;
            sum += bundle.weight;
            taken.push_back(bundle);
        }
        return taken;
    }

    std::uint64_t smaller_side(const std::vector<Bundle>& taken) const {
        std::uint64_t sum = 0;
        for (const auto& bundle : taken) sum += bundle.weight;
        return std::min(sum, total_ - sum);
    }

    /// The rest of a namespace stands for all of it.
    void list(const Bundle& bundle, std::vector<NameLoad>& departing) const {
        const auto rest =
            std::ranges::find_if(bundle.places, [this](std::size_t at) { return is_rest(at); });
        if (rest == bundle.places.end()) {
            for (const auto place : bundle.places) departing.push_back(loads_[place]);
            return;
        }
        NameLoad all{loads_[*rest].name};
        for (const auto place : bundle.places) {
            all.stored_bytes += loads_[place].stored_bytes;
            all.recent_messages += loads_[place].recent_messages;
        }
        departing.push_back(std::move(all));
    }

    const std::vector<NameLoad>& loads_;
    std::vector<std::uint64_t> weights_;
    std::uint64_t total_ = 0;
    std::vector<Bundle> bundles_;
};

}  // namespace

OwnedName owned_name(Namespace space, std::string_view name) {
    if (const auto outbox = parse_outbox_name(space, name)) {
        if (outbox->kind == OutboxSource::schedule) return rest_of(space);
        space = space_of(space, outbox->source_kind());
        name = outbox->source;
    }
    const auto kind = kind_of(space);
    if (kind == Kind::subscription) name = name.substr(0, name.rfind('.'));
    if (kind == Kind::transaction) name = name.substr(0, name.find(ticket_separator));
    if (name.empty()) return rest_of(space);
    const bool is_topic = kind == Kind::topic || kind == Kind::subscription;
    OwnedName owned{space_of(space, is_topic ? Kind::topic : Kind::queue), std::string(name)};
    for (auto& letter : owned.name)
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    return owned;
}

std::optional<OwnedName> owned_name_of(const Command& command) {
    return std::visit(
        [&command]<class Wanted>(const Wanted& action) -> std::optional<OwnedName> {
            if constexpr (std::is_same_v<Wanted, AddSchedule> ||
                          std::is_same_v<Wanted, RemoveSchedule>) {
                return rest_of(command.space);
            } else if constexpr (requires { action.topic; }) {
                return owned_name(space_of(command.space, Kind::topic), action.topic);
            } else if constexpr (requires { action.queue; }) {
                return owned_name(command.space, action.queue);
            } else {
                return std::nullopt;
            }
        },
        command.action);
}

std::optional<OwnedName> owned_name_of(const Query& query) {
    const auto traits = traits_of(query.question);
    switch (traits.scope) {
        case Scope::queue:
        case Scope::queue_and_links:
            return owned_name(query.space, traits.target);
        case Scope::topic:
        case Scope::topic_and_links:
            if (traits.target.empty()) break;
            return owned_name(space_of(query.space, Kind::topic), traits.target);
        case Scope::schedules:
            if (query.space == Namespace{}) break;  // A leader asks for those of its shard.
            return rest_of(query.space);
        case Scope::first:
        case Scope::merged:
        case Scope::all_shards:
            break;
    }
    return std::nullopt;
}

ShardId owner_of(const Owners& owners, const OwnedName& name) {
    auto found = owners.find(name);
    if (found == owners.end()) found = owners.find(rest_of(name.space));
    return found == owners.end() ? first_shard : found->second;
}

std::vector<ShardId> owners_of(const Owners& owners, Namespace space) {
    std::set<ShardId> shards{owner_of(owners, rest_of(space))};
    for (const auto kind : {Kind::queue, Kind::topic}) {
        const OwnedName first{space_of(space, kind)};
        for (auto at = owners.lower_bound(first);
             at != owners.end() && at->first.space == first.space; ++at)
            shards.insert(at->second);
    }
    return {shards.begin(), shards.end()};
}

bool merge_owners(Owners& owners, const Owners& others) {
    bool has_changed = false;
    for (const auto& [name, shard] : others) {
        const auto [known, is_new] = owners.try_emplace(name, shard);
        has_changed |= is_new || known->second < shard;
        known->second = std::max(known->second, shard);
    }
    return has_changed;
}

ShardStage stage_of_shard(const ShardLayout& layout, ShardId shard) {
    if (shard == first_shard) return ShardStage::live;
    const auto entry = layout.shards.find(shard);
    return entry == layout.shards.end() ? ShardStage::planned : entry->second.stage;
}

bool was_live(const ShardLayout& layout, ShardId shard) {
    return stage_of_shard(layout, heir_of(layout, shard)) == ShardStage::live;
}

bool ends_with_shard(const ShardLayout& layout, ShardId shard, ShardId removed) {
    const auto entry = layout.shards.find(shard);
    return shard == removed || (entry != layout.shards.end() && entry->second.parent == removed &&
                                !was_live(layout, shard));
}

ShardId owner_of(const Owners& owners, const ShardLayout& layout, const OwnedName& name) {
    return heir_of(layout, owner_of(owners, name));
}

std::vector<ShardId> owners_of(const Owners& owners, const ShardLayout& layout, Namespace space) {
    std::set<ShardId> shards;
    for (const auto shard : owners_of(owners, space)) shards.insert(heir_of(layout, shard));
    return {shards.begin(), shards.end()};
}

Owners with_heirs(Owners owners, const ShardLayout& layout) {
    for (auto& owned : owners) owned.second = heir_of(layout, owned.second);
    return owners;
}

bool is_among(const std::vector<OwnedName>& names, const OwnedName& name) {
    return std::ranges::binary_search(names, name) ||
           std::ranges::binary_search(names, rest_of(name.space));
}

std::vector<NameLoad> choose_departure(const std::vector<NameLoad>& loads) {
    return Departure(loads).choose();
}

std::vector<NameLoad> choose_departure(std::vector<NameLoad> loads, SplitCause cause,
                                       std::uint64_t least, std::size_t most) {
    const auto size_of = [](const NameLoad& load) {
        return load.stored_bytes + load.recent_messages;
    };
    std::uint64_t total = 0, moved = 0;
    for (auto& load : loads) {
        (cause == SplitCause::disk ? load.recent_messages : load.stored_bytes) = 0;
        total += size_of(load);
    }
    auto departing = choose_departure(loads);
    std::ranges::stable_sort(departing, std::ranges::greater{}, size_of);
    departing.resize(std::min(departing.size(), most));
    for (const auto& load : departing) moved += size_of(load);
    const auto gain = std::min(moved, total - moved);
    if (gain == 0 || gain < least || gain * 10 < total) return {};
    return departing;
}

}  // namespace cmq::broker
