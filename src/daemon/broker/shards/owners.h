// broker/shards/owners.h: finds the shard that owns a queue or topic, and what a split moves. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/command.h"
#include "broker/shards.h"

namespace cmq::broker {

/// Returns the name that decides which shard owns `name`. A subscription maps to its topic, and an
/// internal queue that forwards messages to another shard maps to the queue or topic that feeds it.
OwnedName owned_name(Namespace space, std::string_view name);

/// Returns the key that assigns `space` to its default shard, which owns its unlisted queues.
inline OwnedName rest_of(Namespace space) { return {space_of(space, Kind::queue), {}}; }

/// Returns whether the sorted `names` include `name`, or a wildcard for its whole namespace.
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
/// Returns whether `shard` has ever been in service. If so, its creation cannot be cancelled.
bool was_live(const ShardLayout& layout, ShardId shard);
/// Returns whether `shard` is `removed` itself, or is still waiting to be split off from `removed`.
bool ends_with_shard(const ShardLayout& layout, ShardId shard, ShardId removed);

/// Returns `shard`, unless it was removed. Then returns the first shard, which took its queues.
inline ShardId heir_of(const ShardLayout& layout, ShardId shard) {
    return is_removed(layout, shard) ? first_shard : shard;
}
/// Returns the shard that owns a queue or topic, or the first shard if the owner was removed.
ShardId owner_of(const Owners& owners, const ShardLayout& layout, const OwnedName& name);
std::vector<ShardId> owners_of(const Owners& owners, const ShardLayout& layout, Namespace space);
/// Returns `owners` with each removed shard replaced by the first shard. Never pass the result to
/// merge_owners: that keeps the higher shard id, so it would bring the removed shards back.
Owners with_heirs(Owners owners, const ShardLayout& layout);

/// The most queues and topics that an automatic split moves: their list must fit one Raft message.
inline constexpr std::size_t departing_max = 10'000;

/// Chooses queues and topics with about half of a shard's load, to move to a new shard. Prefers to
/// move whole namespaces. If that balances badly, keeps together only queues that feed each other.
/// Returns none if no split is possible. An unnamed element of `loads` is a namespace's total.
std::vector<NameLoad> choose_departure(const std::vector<NameLoad>& loads);

enum class SplitCause : std::uint8_t { disk, load };

/// Chooses up to `most` queues and topics for a split to move. `cause` selects the measure: stored
/// bytes or recent messages. Returns none if the part that moves, or the part that stays, would be
/// below `least` or below a tenth of the total.
std::vector<NameLoad> choose_departure(std::vector<NameLoad> loads, SplitCause cause,
                                       std::uint64_t least, std::size_t most);

}  // namespace cmq::broker
