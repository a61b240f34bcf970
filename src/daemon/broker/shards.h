// broker/shards.h: shards, the names that they own, and their commands. Since format 15.
//
// A shard is a Raft group on its own nodes. The first shard also holds the cluster directory:
// nodes, their assignments, namespaces and keys. Every other shard copies ("adopts") the directory
// through its own log, so that applying a command reads only the shard's own state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/cluster.h"
#include "api/node_id.h"
#include "api/scale_rows.h"
#include "api/traits.h"
#include "base/ids.h"
#include "broker/rotation.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

inline constexpr int shard_shift = 53;  // bit position of the shard number in message and queue ids
inline constexpr ShardEpoch shard_epoch_max{32'767};  // keeps directory versions within 63 bits

/// Returns a message id or queue id without the shard number in its high bits.
constexpr std::uint64_t counter_in(std::uint64_t id) {
    return id & ((std::uint64_t{1} << shard_shift) - 1);
}

/// Returns the version of a cluster directory that changed at `index` of the first shard's log.
/// Versions rise even across a repair. DirectoryView and TenantsView have them as `as_of`.
constexpr LogIndex directory_version(ShardEpoch epoch, LogIndex index) {
    return LogIndex{epoch.value << 48 | index.value};
}

// Ownership of names.

/// The unit that a shard owns: a queue with its transactions, a topic with its subscriptions, or
/// the rest of a namespace, meaning its schedules and all names without an entry of their own.
struct OwnedName {
    Namespace space{};   // of Kind::queue or Kind::topic; Kind::queue if `name` is empty
    std::string name{};  // in lower case; empty: the rest of the namespace
    friend auto operator<=>(const OwnedName&, const OwnedName&) = default;
};

/// Maps names to their owning shards. A name without an entry belongs to its namespace's shard,
/// else to the first shard. A shard's table is exact about that shard; other entries may name an
/// earlier owner, which knows a later one. Names move only to higher shard numbers, so the higher
/// of two entries wins. An entry may name a removed shard; see heir_of in shards/owners.h.
using Owners = std::map<OwnedName, ShardId>;

// The cluster directory.

/// A node's assignment to a shard and a role. A node without one is a replica of the first shard.
struct NodePost {
    ShardId shard = first_shard;  // 0: the node is a spare
    Duty duty = Duty::replica;
    NodeId relieves{};  // the replica that this node is to replace; 0: none
    friend bool operator==(const NodePost&, const NodePost&) = default;
};

/// The cluster directory's record of one shard.
struct ShardEntry {
    ShardStage stage = ShardStage::live;
    ShardEpoch epoch{};
    ShardId parent{};                // the shard that it splits from; 0: it starts empty
    std::vector<NodeId> founders{};  // the shard's initial voters, sorted
    std::vector<OwnedName> names{};  // the names to take over; empty: the parent shard chooses
    friend bool operator==(const ShardEntry&, const ShardEntry&) = default;
};

/// The shards of the cluster, and the assignment of nodes to them.
struct ShardLayout {
    ScaleSettings settings{};
    std::map<NodeId, NodePost> posts{};
    std::map<ShardId, ShardEntry> shards{};  // lacks the first shard until that is repaired
    std::vector<Namespace> closing{};  // namespaces being deleted; nothing can be created in them
    ShardId reserved{};  // new shard ids start above this, as a repair may have lost some entries
    friend bool operator==(const ShardLayout&, const ShardLayout&) = default;
};

/// The small parts of the cluster directory, which are always sent in full and not as a delta.
struct DirectoryHead {
    LogIndex version{};  // see directory_version; 0: there is no directory yet
    FormatVersion format{};
    std::string secret{};  // the cluster's secret, as in FoundCluster
    std::vector<NodeEntry> nodes{};
    std::uint64_t next_node_number = 0;
    ShardLayout layout{};
    RotationState rotation{};
    AuditLimits audit_limits{};
};

/// The whole cluster directory (nodes, shards, name owners, keys), as each node stores it on disk.
struct DirectoryCopy {
    DirectoryHead head{};
    Owners owners{};
    TenantsView tenants{};
    /// Deleted namespace numbers are never reused. A DirectoryChange has `dropped_namespaces`.
    std::set<Namespace> deleted_namespaces{};
};

/// A delta that takes the cluster directory from version `from` to `head.version`; sent and logged.
struct DirectoryChange {
    LogIndex from{};  // 0: a full copy, which replaces any older one
    DirectoryHead head{};
    Owners owners{};        // only the entries that are new, or name a higher shard
    TenantsView tenants{};  // with only the namespaces and keys that are new or changed
    std::vector<Namespace> dropped_namespaces{};
    std::vector<std::string> dropped_keys{};
};

// The record of a shard split, which the states of both the parent and the child keep.

struct SplitRecord {
    SplitStage stage = SplitStage::frozen;
    ShardId child{};
    std::vector<NodeId> nodes{};
    std::vector<OwnedName> names{};
    LogIndex index{};                   // the log index of the BeginSplit command
    std::uint64_t term = 0, chain = 0;  // term and chain hash at `index`; set once finished
    Stamp stamp{};                      // the timestamp of the log entry at `index`
};

// Status reports of nodes and shard leaders.

/// The status of one replica, as its shard's leader reports it.
struct ReplicaReport {
    NodeView view{};
    std::int64_t silent_ms = 0;  // time without contact, counted only since the election
    bool is_incoming = false;
    unsigned copied_percent = 0;  // for a node that copies this shard for a split
};

/// A leader's status report on its shard, made after a majority has confirmed the leadership.
struct ShardReport {
    ShardId shard{};
    ShardEpoch epoch{};
    NodeId leader{};
    std::uint64_t term = 0, commit = 0;
    LogIndex adopted{};  // the cluster directory version that the shard has applied
    std::vector<ReplicaReport> members{};   // the members in a committed Raft configuration
    std::optional<SplitRecord> split{};     // the shard's latest split
    std::vector<Namespace> still_in_use{};  // namespaces being deleted that still have data here
    std::uint64_t queues = 0, messages = 0, stored_bytes = 0, outbox_messages = 0;
    unsigned busy_percent = 0;       // how busy the leader was in the last ten seconds
    bool can_split = false;          // the shard has names both to give away and to keep
    bool has_stale_secrets = false;  // some secrets are still encrypted under the old root key
    bool is_recovering = false;
    std::vector<ShardId> known_owners{};  // all shards named in this shard's Owners, ascending
};

/// The status report that each node sends to the first shard's leader once a second.
struct NodeReport {
    NodeEntry self{};
    FormatVersion knows{};  // the newest format that the node supports
    LogIndex version{};     // the version of the node's copy of the cluster directory
    std::uint64_t disk_bytes = 0, used_bytes = 0;
    std::optional<ShardReport> shard{};  // set if the node leads a shard
};

// Commands.

/// Returns the traits of a shard command that only the shard's own leader proposes.
inline Traits leader_traits() {
    return Traits(shard_format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// Returns the traits of a shard command that any node may submit, but that no client API offers.
inline Traits node_traits() {
    return Traits(shard_format, Repetition::no_effect, Issuer::client, Cost::free, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// Changes node assignments and shards; only this command of the first shard does so. Refused with
/// change_under_way if the layout or the nodes have changed since directory version `seen`.
struct ChangeLayout {
    LogIndex seen{};
    std::map<NodeId, NodePost> posts{};
    std::map<ShardId, ShardEntry> shards{};
    Owners owners{};                   // entries to merge into the directory's table of owners
    std::vector<NodeId> dropped{};     // nodes to remove from the directory for good
    std::vector<Namespace> deleted{};  // namespaces to delete; each is closed, and empty everywhere
    std::vector<Namespace> reopened{};
    Traits traits() const { return leader_traits(); }
};

/// Copies a change of the cluster directory into a shard's own state. A long change takes several
/// commands, which are stored until the last one applies them all.
struct AdoptDirectory {
    DirectoryChange change{};
    bool is_last = true;
    std::uint64_t part = 0;  // counts from 0; part 0 discards the parts of an interrupted change
    Traits traits() const { return leader_traits(); }
};

/// Starts a shard split by freezing `names`. The command is alone in its log entry. A name that
/// stands for the rest of a namespace includes all that this shard owns of the namespace.
struct BeginSplit {
    ShardId child{};
    std::vector<NodeId> nodes{};
    std::vector<OwnedName> names{};
    Traits traits() const { return leader_traits(); }
};

/// Finishes or cancels the split that began at log index `index`. Only the first decision counts.
struct DecideSplit {
    LogIndex index{};
    bool finishes = false;
    std::uint64_t term = 0, chain = 0;  // the Raft term and chain hash of the entry at `index`
    Traits traits() const { return leader_traits(); }
};

/// Turns this state into the state of the new `shard`, as the first command of that shard's own
/// log. No leader proposes it: each initial voter appends it (engine/core/fork.h). Since version
/// 17, a restore from an ancestor shard's backup appends it too, after BeginEpoch.
struct BecomeShard {
    ShardId shard{};
    std::uint64_t term = 0, chain = 0;  // the Raft term and chain hash of the BeginSplit entry
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;  // The new shard allocates ids from another range.
        return its;
    }
};

/// Deletes the data that this shard still stores after a split, but no longer owns.
struct TrimShard {
    ShardId child{};  // the shard that the split created
    Traits traits() const { return leader_traits(); }
};

/// Starts a new epoch of a repaired shard, which then serves nothing until EndRecovery.
struct BeginEpoch {
    ShardEpoch epoch{};
    Traits traits() const { return leader_traits(); }
};

/// Lets a repaired shard serve again, after merging in `owners`, the names that other shards own.
/// An undecided split counts as finished if `owners` includes its child. The first shard also skips
/// the node and shard numbers that lost log entries may have allocated.
struct EndRecovery {
    Owners owners{};
    Traits traits() const { return leader_traits(); }
};

/// Makes an empty shard serve nothing, for good. Refused while it has a queue, a topic, a schedule,
/// or a message in an outbox.
struct RetireShard {
    ShardId shard{};
    Traits traits() const {
        return Traits(ledger_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Removes `shard` from the directory. The first shard, which applies this command, takes over the
/// names of `shard` and abandons any child that was planned for it.
struct DropShard {
    ShardId shard{};
    bool is_lost = false;  // true: the shard's nodes are removed; false: they become spares
    Traits traits() const {
        return Traits(ledger_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// One shard's usage of each namespace that has QuotaScope::cluster and spans several shards.
using SharedUsage = std::map<Namespace, Usage>;

/// Replaces this shard's record of how much of the cluster-wide quotas another `shard` uses.
struct NoteUsage {
    ShardId shard{};
    SharedUsage usage{};
    Traits traits() const {
        return Traits(ledger_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

inline constexpr std::int64_t backup_pause_seconds = 20;

/// Pauses outbox deliveries, outbox removals and new splits for backup_pause_seconds, for a backup.
/// Refused while a split is frozen; before version 17, until the split is trimmed.
struct PauseShard {
    std::uint64_t token = 0;  // identifies the pause; random, and equal in all shards
    bool ends = false;
    Traits traits() const { return node_traits(); }
};

// Outboxes.

/// The metadata that accompanies a message's body from an outbox to another shard.
struct OutboxMessage {
    std::uint64_t position = 0;  // the message's id within the outbox
    std::uint64_t id = 0;        // the message id that clients see
    std::uint16_t copy = 0;      // tells apart the copies of a published message
    std::string origin_queue{};  // a dead letter's source queue (see Origin); otherwise empty
    Stamp origin_born{};         // when the dead letter was enqueued in its source, in wall time
    std::uint32_t origin_receives = 0;
    std::string origin_reason{};
    std::string origin_errors{};  // since version 16
};

/// The free capacity of a queue in another shard, as the router saw it before a drain or redrive.
struct TargetCapacity {
    bool exists = false;
    std::int64_t messages = 0, message_bytes = 0;
};
/// The capacity of each target queue, by name. A move that lacks a needed entry moves nothing, and
/// answers with a QueueList of the missing names (cluster/route/moves.h). Since version 16.
using TargetCapacities = std::optional<std::map<std::string, TargetCapacity>>;

/// The admission rules that a target queue applies to outbox messages. Dead letters are `moved`.
enum class Intake : std::uint8_t {
    moved = 0,        // the target only needs room for the message
    new_message = 1,  // published or scheduled: the target's delay and size limit apply
    envelope = 2,     // like new_message, but the size of the wrapped message is unknown
};

/// Appends outbox messages, all with equal properties, to their target queue, and skips those
/// delivered before. The answer is Moved, whose `next` is the first position not accepted. A
/// refusal by the state means that the target has all earlier messages and rejects `messages[0]`.
struct DeliverOutbox {
    std::string_view queue{};
    std::uint64_t outbox = 0;  // the queue id of the outbox
    std::vector<OutboxMessage> messages{};
    std::vector<std::string_view> bodies{};
    std::string_view block{};  // the messages' properties, encoded as in the log
    bool ends = false;         // the outbox is deleted, so the target may later forget its position
    /// Accept nothing unless this position was accepted before; 0: no check.
    std::uint64_t after = 0;
    std::string_view source{};  // the name of the messages' source, for the message trace
    Intake intake = Intake::moved;
    bool is_probe = false;  // only compute the answer, and append nothing; since version 16
    Traits traits() const {
        const bool has_errors = std::ranges::any_of(
            messages, [](const OutboxMessage& one) { return !one.origin_errors.empty(); });
        return Traits(is_probe || has_errors ? ledger_format : shard_format, Repetition::harmless,
                      Issuer::client, Cost::free, Effect::uses_ids, queue, {&bodies, block},
                      Role::cluster_operator);
    }
};

/// Removes from an outbox the messages below position `next`, which the target has accepted.
struct ConfirmOutbox {
    std::uint64_t outbox = 0;
    std::uint64_t next = 0;          // 0: the target's shard did not answer
    bool is_target_missing = false;  // if true, messages are dropped as they would be in one shard
    bool is_target_full = false;
    std::uint64_t last_read = 0;  // the last position read for this attempt; no later is dropped
    std::string refusal{};        // why the target rejects the message at `next` for good; or empty
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;
        return its;
    }
};

// Queries and requests, with their answers.

/// Reads the first messages of an outbox. The answer is Peeked, with positions as `sequence`. A
/// message in phase `delayed` must not be delivered, but only used to probe the target.
struct ReadOutbox {
    std::uint64_t outbox = 0;
};

struct OutboxView {
    std::uint64_t id = 0;
    Namespace space{};  // the namespace of the target
    std::string source{}, target{};
    std::uint64_t waiting = 0;
    bool is_orphan = false;  // the outbox's source has been deleted
    Intake intake = Intake::moved;
};

// Nodes forward the next three queries to other shards only since format 16 (`ledger_format`).

/// Lists the non-empty outboxes of all namespaces. The answer is OutboxList.
struct ListOutboxes {};

/// Lists the links in one shard that `key` created. The answer is KeyChanged, with only `links`.
struct ListKeyLinks {
    std::string key{};
    bool is_operator = false;  // if true, links in other namespaces are listed, too
};

/// Asks a shard which of `queues` are missing or receive dead letters. See TargetsProbed.
struct ProbeTargets {
    std::vector<std::string> queues{};
};
struct TargetsProbed {
    std::vector<std::string> missing{};  // The shard owns these names, and has no such queues.
    std::vector<std::string> taking_dead_letters{};  // dead-letter queues of this shard's sources
};

/// The size and traffic of a name, by which choose_departure picks the names that a split moves.
struct NameLoad {
    OwnedName name{};
    std::uint64_t stored_bytes = 0;
    std::uint64_t recent_messages = 0;
    std::vector<OwnedName> links{};  // the names that this queue or topic sends messages to
};

/// Asks for a new shard, as `cmq cluster add-shard` and `cmq cluster split` do. The first shard's
/// leader answers with ShardPlan.
struct PlanShard {
    ShardId parent{};  // the shard to split; 0: the owner of `names`, or none if that is empty
    std::vector<OwnedName> names{};
    bool is_dry_run = false;
    ShardId cancels{};  // if set, cancels this planned shard instead; since version 16
};

struct ShardPlan {
    ShardId shard{};
    std::vector<NodeId> nodes{};
    std::vector<NameLoad> departing{};  // the names that the split would move if it ran now
    std::uint64_t bytes_to_copy = 0;
};

/// Asks a shard's leader for ShardState.
struct DescribeShard {
    bool with_names = false;
};

struct ShardState {
    ShardReport report{};
    Owners owners{};                // filled only if DescribeShard::with_names is set
    std::vector<NameLoad> loads{};  // filled only if DescribeShard::with_names is set
    SharedUsage usage{};
};

}  // namespace cmq::broker
