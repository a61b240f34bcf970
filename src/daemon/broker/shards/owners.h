// broker/shards/owners.h: which shard a name belongs to, and which names should depart. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/command.h"
#include "broker/shards.h"

namespace cmq::broker {

/// `space` may be of any Kind: a subscription counts as its topic, an outbox as its source.
OwnedName owned_name(Namespace space, std::string_view name);

inline OwnedName rest_of(Namespace space) { return {space_of(space, Kind::queue), {}}; }

/// Whether the sorted `names` have `name`, or the rest of its namespace.
bool is_among(const std::vector<OwnedName>& names, const OwnedName& name);

/// The name whose owner must serve the request; nothing: it is not about a name.
std::optional<OwnedName> owned_name_of(const Command& command);
std::optional<OwnedName> owned_name_of(const Query& query);

ShardId owner_of(const Owners& owners, const OwnedName& name);

/// The shards that own any part of a customer's namespace, rising.
std::vector<ShardId> owners_of(const Owners& owners, Namespace space);

/// Keeps the higher shard for each name. Returns whether `owners` changed.
bool merge_owners(Owners& owners, const Owners& others);

/// A shard that the layout does not list counts as planned, except for the first.
ShardStage stage_of_shard(const ShardLayout& layout, ShardId shard);
inline bool is_removed(const ShardLayout& layout, ShardId shard) {
    return stage_of_shard(layout, shard) == ShardStage::removed;
}
/// Whether the shard is live or was so: the names that it took stay taken.
bool was_live(const ShardLayout& layout, ShardId shard);
/// Whether `shard` is `removed`, or a child of it that has never been live.
bool ends_with_shard(const ShardLayout& layout, ShardId shard, ShardId removed);

/// Returns the shard that serves the names of `shard`: the first one if that was removed.
inline ShardId heir_of(const ShardLayout& layout, ShardId shard) {
    return is_removed(layout, shard) ? first_shard : shard;
}
/// Like their namesakes, but with heirs in place of removed shards.
ShardId owner_of(const Owners& owners, const ShardLayout& layout, const OwnedName& name);
std::vector<ShardId> owners_of(const Owners& owners, const ShardLayout& layout, Namespace space);
/// The result is for reading only, as it cannot be merged.
Owners with_heirs(Owners owners, const ShardLayout& layout);

/// Of splits that choose by themselves: a command with their names has to fit into one message.
inline constexpr std::size_t departing_max = 10'000;

/// Chooses about half of the load: whole namespaces first, then sets of linked names. It cuts a
/// link only if one such set dominates. Returns none if the shard cannot be divided.
/// The rest of a namespace stands for all of it, and has its sums.
std::vector<NameLoad> choose_departure(const std::vector<NameLoad>& loads);

enum class SplitCause : std::uint8_t { disk, load };

/// Chooses up to `most` names by stored bytes alone, or by recent messages alone. Returns none if
/// either side would get less than a tenth of those, or less than `least`.
std::vector<NameLoad> choose_departure(std::vector<NameLoad> loads, SplitCause cause,
                                       std::uint64_t least, std::size_t most);

}  // namespace cmq::broker
