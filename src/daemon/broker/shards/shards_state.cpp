#include "broker/shards/shards_state.h"

#include <algorithm>

namespace cmq::broker {
namespace {

// The sections of Table::shard.
constexpr std::uint64_t own_section = 0, layout_section = 1, adopting_section = 2,
                        closer_section = 3, usage_section = 4;

}  // namespace

Shards::Shards(std::uint64_t its_group, Flush& flush)
    : group(its_group),
      adopting(flush, Table::shard, adopting_section),
      closers(flush, Table::shard, closer_section),
      usage_elsewhere(flush, Table::shard, usage_section),
      outboxes(flush),
      own_(flush, Table::shard, own_section),
      layout_(flush, Table::shard, layout_section),
      owner_rows_(flush, Table::owner, 0) {}

bool Shards::is_frozen() const {
    const auto& split = own().split;
    return split && split->stage == SplitStage::frozen;
}

bool Shards::is_retired() const {
    const auto& split = own().split;
    return split && split->stage == SplitStage::retired;
}

/// It cannot know what it owns: after a repair, or before an empty shard has adopted a directory.
/// Or it has retired, and requests wait until their nodes know the heir.
bool Shards::is_waiting() const {
    return own().is_recovering || is_retired() || (!is_first() && own().version == LogIndex{});
}

std::uint64_t Shards::in_own_range(std::uint64_t counter) const {
    return (is_first() ? 0 : id().value << shard_shift) | counter_in(counter);
}

ShardLayout& Shards::edit_layout() {
    ++layout_changes;
    return layout_.edit(0);
}

bool Shards::is_live(ShardId shard) const {
    return stage_of_shard(layout(), shard) == ShardStage::live;
}

bool Shards::is_released(NodeId node) const {
    const auto found = layout().posts.find(node);
    return found != layout().posts.end() && found->second.duty == Duty::released;
}

bool Shards::has_several() const {
    return !is_first() || std::ranges::any_of(layout().shards, [](const auto& entry) {
        return entry.first != first_shard && entry.second.stage != ShardStage::abandoned;
    });
}

bool Shards::merge(const Owners& others) {
    const auto before = owner_changes;
    for (const auto& [name, shard] : others) {
        const auto [known, is_new] = owners_.try_emplace(name, shard);
        if (!is_new && known->second >= shard) continue;
        known->second = shard;
        if (is_new) owner_numbers_[name] = ++edit_own().owner_rows;
        owner_rows_.edit(owner_numbers_.at(name)) = OwnerRow{name, shard};
        ++owner_changes;
    }
    return owner_changes != before;
}

std::optional<Refusal> Shards::objection_to(const OwnedName& name) const {
    if (is_waiting()) return Refusal{Reason::moving, {}};
    if (const auto owner = owner_of(owners_, layout(), name); owner != id())
        return Refusal{Reason::moved, {}, {}, owner};
    const auto& split = own().split;
    if (split && split->stage == SplitStage::frozen && is_among(split->names, name))
        return Refusal{Reason::moving, {}};
    return std::nullopt;
}

std::optional<Refusal> Shards::objection_to(Namespace space, std::string_view name) const {
    if (serves_all()) return std::nullopt;
    return objection_to(owned_name(space, name));
}

std::optional<Refusal> Shards::objection_to_list(Namespace space,
                                                 const std::vector<ShardId>& asked) const {
    if (is_waiting() || (is_frozen() && is_splitting(space))) return Refusal{Reason::moving, {}};
    if (asked.empty()) return std::nullopt;
    for (const auto owner : owners_of(owners_, layout(), space))
        if (std::ranges::find(asked, owner) == asked.end())
            return Refusal{Reason::moved, {}, {}, owner};
    return std::nullopt;
}

bool Shards::is_splitting(Namespace space) const {
    const auto& split = own().split;
    if (!split || (split->stage != SplitStage::frozen && split->stage != SplitStage::finished))
        return false;
    return std::ranges::any_of(split->names, [space](const OwnedName& name) {
        return rest_of(name.space) == rest_of(space);
    });
}

Status Shards::load(Rows& rows) {
    const auto damaged = [] {
        return fail(Code::corrupt,
                    "the rows that say which shard owns what are not what was written");
    };
    for (const auto& row : rows.scan(Table::shard))
        if (!own_.load(row) && !layout_.load(row) && !adopting.load(row) && !closers.load(row) &&
            !usage_elsewhere.load(row))
            return damaged();
    for (const auto& row : rows.scan(Table::owner))
        if (!owner_rows_.load(row)) return damaged();
    for (const auto& [number, item] : owner_rows_.all()) {
        owners_[item.value.name] = item.value.shard;
        owner_numbers_[item.value.name] = number;
    }
    const bool has_directory = own().version != LogIndex{};
    if (owners_.size() != own().owner_rows || has_directory != is_scaled()) return damaged();
    return {};
}

std::uint64_t Shards::hash(std::uint64_t seed) const {
    seed = usage_elsewhere.hash(seed);
    return closers.hash(
        adopting.hash(owner_rows_.hash(layout_.hash(own_.hash(outboxes.hash(seed))))));
}

}  // namespace cmq::broker
