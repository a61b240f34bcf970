// broker/apply/apply_shards.h: the commands about shards (broker/shards.h), and the check that
// keeps a shard from serving a queue or topic that it does not own.
//
// A queue or schedule is "foreign" if this shard stores it but does not serve it: a shard split is
// moving it, it has moved and is not deleted here yet, or this shard is not back in service after a
// recovery. Look-ups and lists skip a foreign queue or schedule, and its timers do not run.
#pragma once

#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

// Commands that change one shard's own state. Defined in apply_shards.cpp.
Outcome on(Core& core, const Context& context, const BeginSplit& command);
Outcome on(Core& core, const Context& context, const DecideSplit& command);
Outcome on(Core& core, const Context& context, const BecomeShard& command);
Outcome on(Core& core, const Context& context, const TrimShard& command);
Outcome on(Core& core, const Context& context, const BeginEpoch& command);
Outcome on(Core& core, const Context& context, const EndRecovery& command);
Outcome on(Core& core, const Context& context, const PauseShard& command);
Outcome on(Core& core, const Context& context, const RetireShard& command);

/// Refuses the request if its queue or topic is in another shard, or is being moved between shards.
std::optional<Refusal> objection_to(const Core& core, const Command& command);
std::optional<Refusal> objection_to(const Core& core, const Query& query);

/// Hides the locally stored queues and schedules for which this shard must not take requests, and
/// unhides the others. Call it whenever their ownership changes, as in a shard split.
void mark_foreign(Core& core);
/// At start-up, hides (in memory) stored queues and schedules that, say, moved to another shard.
void mark_foreign_at_start(Core& core);
/// Deletes the stale local copies of queues that moved to `shard`, so that they never come back
/// into use: their outboxes would continue below the positions that the targets remember.
/// Call it right after `shard` leaves the cluster, before mark_foreign() can unhide them.
void forget_shard(Core& core, ShardId shard, Stamp now);
/// Removes any data of deleted namespaces that a restore or repair has brought back to this shard.
void trim_deleted_namespaces(Core& core, Stamp now);

// Changes to the cluster's registry of nodes, shards and queue placement (apply_layout.cpp).
Outcome on(Core& core, const Context& context, const SetScale& command);
Outcome on(Core& core, const Context& context, const ChangeLayout& command);
Outcome on(Core& core, const Context& context, const AdoptDirectory& command);
Outcome on(Core& core, const Context& context, const DropShard& command);
Outcome on(Core& core, const Context& context, const NoteUsage& command);

/// Chooses the shard for a new namespace. `wanted` is the shard that CreateNamespace asks for.
tl::expected<ShardId, Refusal> choose_home(const Core& core, Namespace space, ShardId wanted);
/// Marks a namespace for deletion on all its shards, and returns true. If only the first shard has
/// the namespace, marks nothing and returns false.
bool close_namespace(Core& core, Namespace space);
/// Returns whether the namespace has data in this shard, or is being moved by a shard split.
bool is_in_use(const Core& core, Namespace space);
/// Returns the assignment (shard and role) of a joining node.
NodePost post_for(const Core& core, const AddNode& command);

/// Detects whether a command changes the cluster's registry of nodes, shards, namespaces and keys.
/// Construct it before applying the command.
class DirectoryEdit {
public:
    explicit DirectoryEdit(Core& core) : core_(core), before_(look()) {}
    /// Raises the version of the cluster's registry of nodes and shards, if the registry changed.
    void finish(LogIndex index) const;

private:
    struct Marks {
        std::uint64_t layout = 0;  // counts the changes of the shard layout and the node list
        std::uint64_t owners = 0, rotation = 0;
        LogIndex tenants{};
        FormatVersion format{};
        AuditLimits audit_limits{};
        friend bool operator==(const Marks&, const Marks&) = default;
    };
    /// Returns counters that reveal any change to the cluster's registry of nodes, shards and keys.
    /// All are 0 unless sharding is on and this shard owns the registry.
    Marks look() const;

    Core& core_;
    const Marks before_;
};

}  // namespace cmq::broker
