// cluster/shards/steward.h: the placement controller, which assigns nodes to shards. It computes
// the next change from the cluster's registry and status reports, without I/O. Each shard's leader
// then adjusts its Raft membership, as far as is safe (engine/members/membership.h).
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

/// The progress of a node that is catching up with its shard, or copying a shard to be split.
struct CopyProgress {
    std::uint64_t term = 0;  // the Raft term of the leader that reported the progress
    Steady at{};
    /// The highest values so far of the node's log index, catch-up percentage, split percentage and
    /// disk usage. Only a new maximum is progress, so a transfer that keeps restarting is stalled.
    std::array<std::uint64_t, 4> peaks{};
    Steady::duration stalled_for{};  // time without progress, while the node was running
};

/// A node's latest status report, plus facts derived from that node's earlier reports.
struct HeardReport {
    broker::NodeReport report{};
    Steady at{};
    Steady well_since{};  // since when the node has sent status reports without a gap
    std::optional<Steady> busy_since{};  // since when its shard's load has exceeded split_at_load
    /// The time at which the node's shard finished deleting the data that a split moved away.
    std::optional<Steady> trimmed_since{};
    CopyProgress progress{};
    /// Until this time, the node is the last choice for a new replica, because replication to it
    /// stalled. The value is kept if the node erases its data and rejoins under a new id.
    Steady avoided_until{};
    /// True for the period `rezone_after` once the node is back from an outage, even under a new
    /// id. During that period, zone balancing does not move replicas to the node.
    bool has_returned = false;
};

/// The latest status report of each node, as collected by the first shard's current leader.
using Reports = std::map<NodeId, HeardReport>;

/// A status report that is older than this is not acted on.
inline constexpr std::chrono::seconds report_lifetime{5};

/// Updates in `reports` how far each replica has caught up, from its shard leader's `report`.
void note_progress(Reports& reports, const broker::ShardReport& report, Steady now);

/// Returns the recent status report of each shard that has a leader, as pointers into `reports`.
std::map<ShardId, const broker::ShardReport*> leader_reports(const broker::DirectoryCopy& directory,
                                                             const Reports& reports, Steady now);

/// Returns the unassigned nodes that have sent a recent report. The pointers refer to `directory`.
std::vector<const broker::NodeEntry*> ready_spares(const broker::DirectoryCopy& directory,
                                                   const Reports& reports, Steady now);

/// Returns whether the membership of `shard` is in flux: a node is replacing another or leaving, or
/// the shard has too few or too many replicas.
bool is_healing(const broker::DirectoryCopy& directory, ShardId shard);

/// Returns the next change of shards and node assignments, if one is due. The priorities are, in
/// order: recording what shards report (splits, repairs, removals, emptied namespaces), replacing
/// lost replicas, spreading replicas over zones, and removing surplus replicas.
std::optional<broker::ChangeLayout> next_layout(const broker::DirectoryCopy& directory,
                                                const Reports& reports, Steady now);

/// Chooses unassigned nodes and an id for a new shard. A refusal says what is lacking.
tl::expected<broker::ChangeLayout, broker::Refusal> plan_shard(
    const broker::DirectoryCopy& directory, const Reports& reports, const broker::PlanShard& wish,
    Steady now);

/// Cancels the split that would create `shard`. A split that is about to finish may still succeed.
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

/// Returns the shards that are due for an automatic split, the fullest first. Returns none unless
/// the cluster has enough unassigned nodes for a new shard, and one more to spare.
std::vector<DueSplit> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                   Steady now);

}  // namespace cmq::cluster
