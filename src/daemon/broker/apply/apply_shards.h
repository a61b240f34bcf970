// broker/apply/apply_shards.h: the commands about shards (broker/shards.h), and the check that
// keeps a shard from serving a name that it does not own.
//
// A queue or schedule is "foreign" if this shard stores it but does not serve it: it is blocked by
// a split, has moved to another shard and is not deleted yet, or waits for a recovery to end.
// Look-ups and lists skip a foreign queue or schedule, and its timers do not run.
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

/// Flags the queues and schedules that this shard stores but does not serve. Call it after a change
/// of the names that this shard serves.
void mark_foreign(Core& core);
/// At start-up, marks in memory the queues and schedules that this shard stores but must not serve.
void mark_foreign_at_start(Core& core);
/// Deletes the stale copies of `shard`'s queues that a split left in this shard, so that they never
/// come back into use. Call it right after `shard` is removed, before calling mark_foreign().
void forget_shard(Core& core, ShardId shard, Stamp now);
/// Deletes what a restored or repaired shard still has in namespaces that were deleted since.
void trim_deleted_namespaces(Core& core, Stamp now);

// Commands that change the cluster's registry of nodes, shards and owners (apply_layout.cpp).
Outcome on(Core& core, const Context& context, const SetScale& command);
Outcome on(Core& core, const Context& context, const ChangeLayout& command);
Outcome on(Core& core, const Context& context, const AdoptDirectory& command);
Outcome on(Core& core, const Context& context, const DropShard& command);
Outcome on(Core& core, const Context& context, const NoteUsage& command);

/// Chooses the shard for a new namespace. `wanted` is the shard that CreateNamespace asks for.
tl::expected<ShardId, Refusal> choose_home(const Core& core, Namespace space, ShardId wanted);
/// Marks a namespace for deletion on all its shards. If no other shard has it, just returns false.
bool close_namespace(Core& core, Namespace space);
/// Returns whether this shard stores data of the namespace, or a shard split now involves it.
bool is_in_use(const Core& core, Namespace space);
/// Returns the assignment (shard and role) of a joining node.
NodePost post_for(const Core& core, const AddNode& command);

/// Detects whether a command changes the cluster's registry of nodes, shards, namespaces and keys.
/// Construct it before applying the command.
class DirectoryEdit {
public:
    explicit DirectoryEdit(Core& core) : core_(core), before_(look()) {}
    void finish(LogIndex index) const;  // if the cluster registry changed, raises its version

private:
    struct Marks {
        std::uint64_t layout = 0;  // counts the changes of the shard layout and the node list
        std::uint64_t owners = 0, rotation = 0;
        LogIndex tenants{};
        FormatVersion format{};
        AuditLimits audit_limits{};
        friend bool operator==(const Marks&, const Marks&) = default;
    };
    /// Returns the cluster registry's change counters; all 0 unless sharding is on and this shard
    /// owns the registry.
    Marks look() const;

    Core& core_;
    const Marks before_;
};

}  // namespace cmq::broker
