// cluster/shards/steward.h: decides which node serves which shard. Pure: the directory and the
// reports go in, one change of the layout comes out. Each shard's leader then brings its members in
// line with the layout, as far as that is safe (engine/members/membership.h).
#pragma once

#include <array>
#include <map>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "broker/reply.h"
#include "broker/shards.h"
#include "broker/shards/owners.h"

namespace cmq::cluster {

/// How a node catches up with its shard, or with the parent that it copies.
struct CopyProgress {
    std::uint64_t term = 0;  // of the leader that reported it
    Steady at{};
    std::array<std::uint64_t, 4> peaks{};  // a copy that fails and starts again exceeds none
    Steady::duration stalled_for{};        // while the node was running
};

struct HeardReport {
    broker::NodeReport report{};
    Steady at{};
    Steady well_since{};                 // it has reported without a gap since then
    std::optional<Steady> busy_since{};  // its shard has been above ScaleSettings::split_at_load
    std::optional<Steady>
        trimmed_since{};  // it has reported its latest split as trimmed since then
    CopyProgress progress{};
    // The node's next incarnation inherits these.
    Steady avoided_until{};     // a copy has stalled on it, so other spares come first
    bool has_returned = false;  // it was lost, and has not been well for `rezone_after` since
};

/// The latest of each node, since this node began to lead the first shard.
using Reports = std::map<NodeId, HeardReport>;

/// An older report is not acted on.
inline constexpr std::chrono::seconds report_lifetime{5};

/// Updates the progress of the members that a shard's leader has just reported.
void note_progress(Reports& reports, const broker::ShardReport& report, Steady now);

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

/// Abandons a planned shard. A parent that has not heard of that yet may still finish the split.
tl::expected<broker::ChangeLayout, broker::Refusal> cancel_shard(
    const broker::DirectoryCopy& directory, const Reports& reports, ShardId shard, Steady now);

/// Returns how full the disk of the shard's fullest replica is; 0 if none has reported recently.
unsigned disk_percent_of(const broker::DirectoryCopy& directory, const Reports& reports,
                         ShardId shard, Steady now);

struct DueSplit {
    ShardId shard{};
    broker::SplitCause cause{};
    friend auto operator<=>(const DueSplit&, const DueSplit&) = default;
};

/// Returns the shards that should split by themselves now, if one split leaves a spare. The fullest
/// comes first.
std::vector<DueSplit> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                   Steady now);

}  // namespace cmq::cluster
