// broker/apply/apply_shards.h: the commands about shards (broker/shards.h), and the check that
// keeps a shard from serving a name that it does not own.
//
// A queue or schedule that this shard stores but does not serve is foreign: frozen for a split,
// given away and not trimmed yet, or waiting for the end of a recovery. No name finds it, no list
// shows it, and no timer runs in it.
#pragma once

#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

// apply_shards.cpp: what each shard decides for itself.
Outcome on(Core& core, const Context& context, const BeginSplit& command);
Outcome on(Core& core, const Context& context, const DecideSplit& command);
Outcome on(Core& core, const Context& context, const BecomeShard& command);
Outcome on(Core& core, const Context& context, const TrimShard& command);
Outcome on(Core& core, const Context& context, const BeginEpoch& command);
Outcome on(Core& core, const Context& context, const EndRecovery& command);
Outcome on(Core& core, const Context& context, const PauseShard& command);
Outcome on(Core& core, const Context& context, const RetireShard& command);

/// Returns `moved` or `moving` unless this shard may carry out the request now.
std::optional<Refusal> objection_to(const Core& core, const Command& command);
std::optional<Refusal> objection_to(const Core& core, const Query& query);

/// Call after a change of what this shard serves.
void mark_foreign(Core& core);
/// The same when the state is loaded, after its queues are linked. It changes no row.
void mark_foreign_at_start(Core& core);
/// Call when the layout has just removed `shard`, and before mark_foreign: the heir must not serve
/// the outdated copies that it may have of that shard's queues.
void forget_shard(Core& core, ShardId shard, Stamp now);
/// Deletes what a restored or repaired shard still has in namespaces that were deleted since.
void trim_deleted_namespaces(Core& core, Stamp now);

// apply_layout.cpp: the directory.
Outcome on(Core& core, const Context& context, const SetScale& command);
Outcome on(Core& core, const Context& context, const ChangeLayout& command);
Outcome on(Core& core, const Context& context, const AdoptDirectory& command);
Outcome on(Core& core, const Context& context, const DropShard& command);
Outcome on(Core& core, const Context& context, const NoteUsage& command);

/// Returns the shard for a new namespace; `wanted` as in CreateNamespace.
tl::expected<ShardId, Refusal> choose_home(const Core& core, Namespace space, ShardId wanted);
/// Marks a namespace for deletion, unless this shard alone can tell that it is empty.
bool close_namespace(Core& core, Namespace space);
/// Whether this shard has, or may be about to pass on, anything of the namespace.
bool is_in_use(const Core& core, Namespace space);
/// Returns the post of a node that joins.
NodePost post_for(const Core& core, const AddNode& command);

/// Tells whether a command changed the directory. Make it before the command is applied.
class DirectoryEdit {
public:
    explicit DirectoryEdit(Core& core) : core_(core), before_(look()) {}
    void finish(LogIndex index) const;  // gives a changed directory its new version

private:
    struct Marks {
        std::uint64_t layout = 0;  // and nodes
        std::uint64_t owners = 0, rotation = 0;
        LogIndex tenants{};
        FormatVersion format{};
        AuditLimits audit_limits{};
        friend bool operator==(const Marks&, const Marks&) = default;
    };
    Marks look() const;  // all 0 unless this state keeps a directory with a version

    Core& core_;
    const Marks before_;
};

}  // namespace cmq::broker
