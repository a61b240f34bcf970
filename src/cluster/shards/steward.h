// cluster/shards/steward.h: decides which node serves which shard. Pure: the directory and the
// reports go in, one change of the layout comes out. Each shard's leader then brings its members in
// line with the layout, as far as that is safe (engine/members/membership.h).
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "broker/reply.h"
#include "broker/shards.h"

namespace cmq::cluster {

struct HeardReport {
    broker::NodeReport report{};
    Steady at{};
    Steady well_since{};                 // it has reported without a gap since then
    std::optional<Steady> busy_since{};  // its shard has been above ScaleSettings::split_at_load
    std::optional<Steady>
        trimmed_since{};  // it has reported its latest split as trimmed since then
};

/// The latest of each node, since this node began to lead the first shard.
using Reports = std::map<NodeId, HeardReport>;

/// An older report is not acted on.
inline constexpr std::chrono::seconds report_lifetime{5};

/// Returns the recent report of each shard that has a leader. They point into `reports`.
std::map<ShardId, const broker::ShardReport*> leader_reports(const broker::DirectoryCopy& directory,
                                                             const Reports& reports, Steady now);

/// Returns the spares that have reported recently, by id. They point into `directory`.
std::vector<const broker::NodeEntry*> ready_spares(const broker::DirectoryCopy& directory,
                                                   const Reports& reports, Steady now);

/// Whether a node is taking the place of another in `shard` or is leaving it, or the shard has too
/// few or too many replicas.
bool is_healing(const broker::DirectoryCopy& directory, ShardId shard);

/// Records what shards report (splits, epochs, removals, closed namespaces), then heals, then
/// spreads over zones, then sheds surplus replicas. Nothing: all is as it should be, or must wait.
std::optional<broker::ChangeLayout> next_layout(const broker::DirectoryCopy& directory,
                                                const Reports& reports, Steady now);

/// Chooses the spares and the number of a new shard. The refusal says what is lacking.
tl::expected<broker::ChangeLayout, broker::Refusal> plan_shard(
    const broker::DirectoryCopy& directory, const Reports& reports, const broker::PlanShard& wish,
    Steady now);

/// Returns how full the disk of the shard's fullest replica is; 0 if none has reported recently.
unsigned disk_percent_of(const broker::DirectoryCopy& directory, const Reports& reports,
                         ShardId shard, Steady now);

/// Returns the shard that should split by itself now, if that leaves a spare; of several, the one
/// with the fullest disk.
std::optional<ShardId> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                    Steady now);

}  // namespace cmq::cluster
