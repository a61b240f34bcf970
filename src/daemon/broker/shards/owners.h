// broker/shards/owners.h: finds the shard that owns a queue or topic, and what a split moves. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/command.h"
#include "broker/shards.h"

namespace cmq::broker {

/// Returns the name that decides which shard owns `name`: a subscription maps to its topic, and a
/// queue of messages for another shard to their source. `space` may be of any Kind.
OwnedName owned_name(Namespace space, std::string_view name);

/// Returns the catch-all name for the queues and topics of `space` that have no owner of their own.
inline OwnedName rest_of(Namespace space) { return {space_of(space, Kind::queue), {}}; }

/// Returns whether the sorted `names` include `name`, or the catch-all entry of its namespace.
bool is_among(const std::vector<OwnedName>& names, const OwnedName& name);

/// Returns the queue or topic whose shard must serve the request, if the request names one.
std::optional<OwnedName> owned_name_of(const Command& command);
std::optional<OwnedName> owned_name_of(const Query& query);

ShardId owner_of(const Owners& owners, const OwnedName& name);

/// Returns the shards that own any part of a customer's namespace, in ascending order.
std::vector<ShardId> owners_of(const Owners& owners, Namespace space);

/// Merges `others` into `owners`; the higher shard id wins. Returns whether `owners` changed.
bool merge_owners(Owners& owners, const Owners& others);

/// Returns the lifecycle stage of `shard`. An unlisted shard is `planned`, except the first shard.
ShardStage stage_of_shard(const ShardLayout& layout, ShardId shard);
inline bool is_removed(const ShardLayout& layout, ShardId shard) {
    return stage_of_shard(layout, shard) == ShardStage::removed;
}
/// Returns whether `shard` has ever been in service; if so, its parent never gets its queues back.
bool was_live(const ShardLayout& layout, ShardId shard);
/// Returns whether `shard` is the shard `removed`, or was to split from it and has never served.
bool ends_with_shard(const ShardLayout& layout, ShardId shard, ShardId removed);

/// Returns the shard that serves the queues of `shard`: itself or, once removed, the first shard.
inline ShardId heir_of(const ShardLayout& layout, ShardId shard) {
    return is_removed(layout, shard) ? first_shard : shard;
}
/// Returns the shard that owns a queue or topic, with the first shard in place of a removed shard.
ShardId owner_of(const Owners& owners, const ShardLayout& layout, const OwnedName& name);
std::vector<ShardId> owners_of(const Owners& owners, const ShardLayout& layout, Namespace space);
/// Replaces removed shards in `owners` by the first shard. Never pass the result to merge_owners.
Owners with_heirs(Owners owners, const ShardLayout& layout);

/// The most queues and topics that an automatic split moves: their list must fit one Raft message.
inline constexpr std::size_t departing_max = 10'000;

/// Chooses the queues and topics that a split moves, about half of the load: whole namespaces
/// first, then sets that exchange messages. It divides such a set only if the set dominates.
/// Returns none if no split is possible. In `loads`, an empty name has its namespace's totals.
std::vector<NameLoad> choose_departure(const std::vector<NameLoad>& loads);

enum class SplitCause : std::uint8_t { disk, load };

/// Chooses up to `most` queues and topics for a split to move, by stored bytes or by traffic alone.
/// Returns none if either shard would get less than a tenth of that load, or less than `least`.
std::vector<NameLoad> choose_departure(std::vector<NameLoad> loads, SplitCause cause,
                                       std::uint64_t least, std::size_t most);

}  // namespace cmq::broker
