// broker/shards/owners.h: finds the shard that owns a name, and the names that a split moves. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/command.h"
#include "broker/shards.h"

namespace cmq::broker {

/// Returns the name by which a shard owns `name`: a subscription maps to its topic, and an outbox
/// to its source. `space` may be of any Kind.
OwnedName owned_name(Namespace space, std::string_view name);

/// Returns the catch-all name that stands for all of a namespace's names without their own entry.
inline OwnedName rest_of(Namespace space) { return {space_of(space, Kind::queue), {}}; }

/// Returns whether the sorted `names` include `name`, or the catch-all entry of its namespace.
bool is_among(const std::vector<OwnedName>& names, const OwnedName& name);

/// Returns the name whose owning shard must serve the request; nothing if the request has none.
std::optional<OwnedName> owned_name_of(const Command& command);
std::optional<OwnedName> owned_name_of(const Query& query);

ShardId owner_of(const Owners& owners, const OwnedName& name);

/// Returns the shards that own any part of a customer's namespace, in ascending order.
std::vector<ShardId> owners_of(const Owners& owners, Namespace space);

/// Merges `others` into `owners`; the higher shard wins. Returns whether `owners` changed.
bool merge_owners(Owners& owners, const Owners& others);

/// Returns the stage of `shard`. An unlisted shard counts as planned, except for the first shard.
ShardStage stage_of_shard(const ShardLayout& layout, ShardId shard);
inline bool is_removed(const ShardLayout& layout, ShardId shard) {
    return stage_of_shard(layout, shard) == ShardStage::removed;
}
/// Returns whether `shard` is live or has ever been; such a shard never returns the names it took.
bool was_live(const ShardLayout& layout, ShardId shard);
/// Returns whether `shard` is the shard `removed`, or a child of it that has never been live.
bool ends_with_shard(const ShardLayout& layout, ShardId shard, ShardId removed);

/// Returns the shard that serves the names of `shard`: itself, or the first shard once removed.
inline ShardId heir_of(const ShardLayout& layout, ShardId shard) {
    return is_removed(layout, shard) ? first_shard : shard;
}
/// Return the owners of a name or namespace, with the first shard in place of any removed shard.
ShardId owner_of(const Owners& owners, const ShardLayout& layout, const OwnedName& name);
std::vector<ShardId> owners_of(const Owners& owners, const ShardLayout& layout, Namespace space);
/// Replaces removed shards in `owners` by the first shard. The result must not be merged.
Owners with_heirs(Owners owners, const ShardLayout& layout);

/// The most names that an automatic split moves: the command that lists them must fit one message.
inline constexpr std::size_t departing_max = 10'000;

/// Chooses the names that a split moves, about half of the load: whole namespaces first, then sets
/// of linked names. It cuts a link only if one such set dominates. Returns none if the shard cannot
/// be divided. In `loads`, a namespace's catch-all name has the totals of the namespace.
std::vector<NameLoad> choose_departure(const std::vector<NameLoad>& loads);

enum class SplitCause : std::uint8_t { disk, load };

/// Chooses up to `most` names for a split to move, by stored bytes or by recent messages alone.
/// Returns none if either shard would get less than a tenth of that load, or less than `least`.
std::vector<NameLoad> choose_departure(std::vector<NameLoad> loads, SplitCause cause,
                                       std::uint64_t least, std::size_t most);

}  // namespace cmq::broker
