// cluster/shards/steward.h: the placement controller, which assigns nodes to shards. Pure: it turns
// the cluster directory and the status reports into one layout change. Each shard's leader then
// adjusts its Raft membership to the layout, as far as is safe (engine/members/membership.h).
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

/// The progress of a node that is catching up with its shard, or copying the parent of a split.
struct CopyProgress {
    std::uint64_t term = 0;  // the Raft term of the leader that reported the progress
    Steady at{};
    /// The peak of each measure of progress, so that a restarted copy does not count as progress.
    std::array<std::uint64_t, 4> peaks{};
    Steady::duration stalled_for{};  // time without progress, while the node was running
};

/// A node's latest status report, with the history that the first shard's leader derives.
struct HeardReport {
    broker::NodeReport report{};
    Steady at{};
    Steady well_since{};                 // since when the node has reported without a gap
    std::optional<Steady> busy_since{};  // since when its shard's load has exceeded split_at_load
    std::optional<Steady> trimmed_since{};  // since when its split is reported as trimmed
    CopyProgress progress{};
    // The fields below carry over to the node's next incarnation.
    /// A copy to this node stalled, so other spares are preferred until then.
    Steady avoided_until{};
    bool has_returned = false;  // the node was lost, and has been back for less than `rezone_after`
};

/// The latest status report of each node, since this node began to lead the first shard.
using Reports = std::map<NodeId, HeardReport>;

/// A status report that is older than this is not acted on.
inline constexpr std::chrono::seconds report_lifetime{5};

/// Updates the progress of the members that a shard's leader has just reported.
void note_progress(Reports& reports, const broker::ShardReport& report, Steady now);

/// Returns the recent report of each shard that has a leader. They point into `reports`.
std::map<ShardId, const broker::ShardReport*> leader_reports(const broker::DirectoryCopy& directory,
                                                             const Reports& reports, Steady now);

/// Returns the spares that have reported recently, by id. They point into `directory`.
std::vector<const broker::NodeEntry*> ready_spares(const broker::DirectoryCopy& directory,
                                                   const Reports& reports, Steady now);

/// Returns whether the membership of `shard` is in flux: a node is replacing another or leaving, or
/// the shard has too few or too many replicas.
bool is_healing(const broker::DirectoryCopy& directory, ShardId shard);

/// Returns the next layout change, or nothing if none is due yet. In order of priority, it records
/// what shards report (splits, epochs, removals, closed namespaces), replaces lost replicas,
/// spreads replicas over zones, and removes surplus replicas.
std::optional<broker::ChangeLayout> next_layout(const broker::DirectoryCopy& directory,
                                                const Reports& reports, Steady now);

/// Chooses the spares and the number of a new shard. The refusal says what is lacking.
tl::expected<broker::ChangeLayout, broker::Refusal> plan_shard(
    const broker::DirectoryCopy& directory, const Reports& reports, const broker::PlanShard& wish,
    Steady now);

/// Cancels a planned shard. Its parent may still finish the split before it hears of that.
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

/// Returns the shards that are due for an automatic split, the fullest first, provided that a spare
/// node would remain after one split.
std::vector<DueSplit> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                   Steady now);

}  // namespace cmq::cluster
