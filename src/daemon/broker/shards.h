// broker/shards.h: the data types and Raft log commands for sharding, added in format version 15.
//
// A shard is a Raft group on its own nodes. The first shard also holds the cluster's registry (the
// "directory"): nodes, each node's shard, namespaces and keys. Every other shard copies ("adopts")
// the registry through its own log, so that applying a log entry reads only the shard's own state.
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
inline constexpr ShardEpoch shard_epoch_max{32'767};  // keeps directory_version() within 63 bits

/// Returns a message id or queue id without the shard number in its high bits.
constexpr std::uint64_t counter_in(std::uint64_t id) {
    return id & ((std::uint64_t{1} << shard_shift) - 1);
}

/// Returns the version of the cluster metadata after a change at log index `index`. The high bits
/// count the log's repairs (`epoch`), so versions keep rising even if a repair truncates the log.
constexpr LogIndex directory_version(ShardEpoch epoch, LogIndex index) {
    return LogIndex{epoch.value << 48 | index.value};
}

/// The unit that is assigned to a shard: a queue with its transactions, a topic with its
/// subscriptions, or the rest of a namespace (schedules, and all unassigned queues and topics).
struct OwnedName {
    Namespace space{};   // the namespace, tagged as Kind::queue or Kind::topic; queue if no `name`
    std::string name{};  // a lower-case queue or topic name; empty: the rest of the namespace
    friend auto operator<=>(const OwnedName&, const OwnedName&) = default;
};

/// Maps queues and topics to the shards that own them. An unlisted one belongs to its namespace's
/// shard, else to the first shard. Each shard has a copy, which is exact for what that shard owns.
/// Other entries may name a former owner, which redirects. Ownership moves only to higher shard
/// ids, so the higher id is newer. The first shard takes over from a removed shard.
using Owners = std::map<OwnedName, ShardId>;

/// A node's assignment to a shard and a role. By default, a node is a replica of the first shard.
struct NodePost {
    ShardId shard = first_shard;  // the node's shard; 0: the node is idle, and in no shard
    Duty duty = Duty::replica;
    NodeId relieves{};  // the replica that this node is to replace; 0: none
    friend bool operator==(const NodePost&, const NodePost&) = default;
};

/// The record of one shard in the cluster's registry of nodes and shards.
struct ShardEntry {
    ShardStage stage = ShardStage::live;
    ShardEpoch epoch{};
    ShardId parent{};                // the shard that this one splits from; 0: it starts empty
    std::vector<NodeId> founders{};  // the shard's initial voters, sorted
    /// The queues and topics to take from the shard being split; if empty, that shard chooses.
    std::vector<OwnedName> names{};
    friend bool operator==(const ShardEntry&, const ShardEntry&) = default;
};

/// The shards of the cluster, and the assignment of nodes to them.
struct ShardLayout {
    ScaleSettings settings{};
    std::map<NodeId, NodePost> posts{};
    /// The shards by id. Shard 1 always exists, but has no entry until disk damage forces a repair.
    std::map<ShardId, ShardEntry> shards{};
    std::vector<Namespace> closing{};  // namespaces being deleted; nothing can be created in them
    ShardId reserved{};  // new shard ids start above this, so that a log repair causes no reuse
    friend bool operator==(const ShardLayout&, const ShardLayout&) = default;
};

/// The small part of the cluster metadata, which is always copied whole: nodes, shards, settings.
struct DirectoryHead {
    LogIndex version{};  // rises with each change of the cluster metadata; 0: there is none yet
    FormatVersion format{};
    std::string secret{};  // the random secret that was generated when the cluster was created
    std::vector<NodeEntry> nodes{};
    std::uint64_t next_node_number = 0;
    ShardLayout layout{};
    RotationState rotation{};
    AuditLimits audit_limits{};
};

/// The cluster's whole registry (nodes, shards, queue owners, keys), as each node stores it.
struct DirectoryCopy {
    DirectoryHead head{};
    Owners owners{};
    TenantsView tenants{};
    /// The numbers of deleted namespaces, which are never reused.
    std::set<Namespace> deleted_namespaces{};
};

/// The changes to the cluster metadata (nodes, shards, keys) from version `from` to `head.version`.
struct DirectoryChange {
    LogIndex from{};  // the metadata version that this delta applies to; 0: a full snapshot
    DirectoryHead head{};
    Owners owners{};        // only the queues and topics whose owning shard is new or changed
    TenantsView tenants{};  // only the namespaces and access keys that are new or changed
    std::vector<Namespace> dropped_namespaces{};
    std::vector<std::string> dropped_keys{};
};

/// The record of a shard split, which both the shard that splits and the new shard store.
struct SplitRecord {
    SplitStage stage = SplitStage::frozen;
    ShardId child{};
    std::vector<NodeId> nodes{};
    std::vector<OwnedName> names{};
    LogIndex index{};  // the log index of the BeginSplit command
    /// The Raft term and log checksum where the split began; both 0 until the split finishes.
    std::uint64_t term = 0, chain = 0;
    Stamp stamp{};  // the timestamp of the log entry that began the split
};

// Status reports of nodes and shard leaders.

/// The status of one replica, as its shard's leader reports it.
struct ReplicaReport {
    NodeView view{};
    std::int64_t silent_ms = 0;  // time since the replica last answered, or since the election
    bool is_incoming = false;
    unsigned copied_percent = 0;  // the progress of a node that copies this shard for a split
};

/// A leader's status report on its shard, made after a majority has confirmed the leadership.
struct ShardReport {
    ShardId shard{};
    ShardEpoch epoch{};
    NodeId leader{};
    std::uint64_t term = 0, commit = 0;
    LogIndex adopted{};  // the version of the cluster metadata that the shard has applied
    std::vector<ReplicaReport> members{};   // the members in a committed Raft configuration
    std::optional<SplitRecord> split{};     // the shard's latest split
    std::vector<Namespace> still_in_use{};  // namespaces being deleted that still have data here
    std::uint64_t queues = 0, messages = 0, stored_bytes = 0, outbox_messages = 0;
    unsigned busy_percent = 0;       // the leader's utilisation over the last ten seconds
    bool can_split = false;          // a split could move some queues or topics, and leave others
    bool has_stale_secrets = false;  // some secrets are still encrypted under the old root key
    bool is_recovering = false;
    std::vector<ShardId> known_owners{};  // shards known to own queues or topics, ascending
};

/// The status report that each node sends to the first shard's leader once a second.
struct NodeReport {
    NodeEntry self{};
    FormatVersion knows{};  // the newest format version that the node supports
    LogIndex version{};     // the version of the node's copy of the registry of nodes and shards
    std::uint64_t disk_bytes = 0, used_bytes = 0;
    std::optional<ShardReport> shard{};  // set if the node leads a shard
};

// Commands.

/// Returns the properties (format, rights, cost) of a command that only a shard's leader proposes.
inline Traits leader_traits() {
    return Traits(shard_format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// Returns the properties (format, rights, cost) of an internal command that any node may submit.
inline Traits node_traits() {
    return Traits(shard_format, Repetition::no_effect, Issuer::client, Cost::free, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// Changes the cluster's list of shards and the assignment of nodes to them. `seen` is the metadata
/// version that the sender read. Refused (change_under_way) if shards or nodes have changed since.
struct ChangeLayout {
    LogIndex seen{};
    std::map<NodeId, NodePost> posts{};
    std::map<ShardId, ShardEntry> shards{};
    Owners owners{};                   // new owning shards of queues and topics, to merge in
    std::vector<NodeId> dropped{};     // nodes to remove from the cluster for good
    std::vector<Namespace> deleted{};  // namespaces to delete; each is closed, and empty everywhere
    std::vector<Namespace> reopened{};
    Traits traits() const { return leader_traits(); }
};

/// Copies a change of the cluster's registry (nodes, shards, keys) into a shard's own state. A
/// large change is sent in parts, one per command. The shard applies it when the last part arrives.
struct AdoptDirectory {
    DirectoryChange change{};
    bool is_last = true;
    std::uint64_t part = 0;  // this piece's index in a large change; 0 discards earlier pieces
    Traits traits() const { return leader_traits(); }
};

/// Starts a shard split, and suspends requests for the queues and topics in `names`. An empty name
/// stands for all that this shard owns in a namespace. This command gets its own Raft log entry.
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
    std::uint64_t term = 0, chain = 0;  // the Raft term and log checksum where the split began
    Traits traits() const { return leader_traits(); }
};

/// Turns a copy of a splitting shard's state into the state of the new `shard`. No leader proposes
/// this command: each initial voter appends it to its own log (engine/core/fork.h). Since format
/// version 17, the command also serves to restore `shard` from a backup of an ancestor shard.
struct BecomeShard {
    ShardId shard{};
    std::uint64_t term = 0, chain = 0;  // the Raft term and log checksum where the split began
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;  // The command changes which message ids come next.
        return its;
    }
};

/// Deletes the data that this shard still stores after a split, but no longer owns.
struct TrimShard {
    ShardId child{};  // the shard that the split created
    Traits traits() const { return leader_traits(); }
};

/// Suspends a shard after its damaged data was repaired, until EndRecovery. `epoch` counts repairs.
struct BeginEpoch {
    ShardEpoch epoch{};
    Traits traits() const { return leader_traits(); }
};

/// Resumes service after a repair of a shard's damaged data. `owners` tells the shard which queues
/// and topics other shards own. An interrupted split counts as finished if its new shard owns any.
/// The first shard, which allocates node and shard ids, skips ids that the lost data may contain.
struct EndRecovery {
    Owners owners{};
    Traits traits() const { return leader_traits(); }
};

/// Takes an empty shard out of service for good. Refused while it has a queue, a topic, a schedule,
/// or a message waiting for delivery to another shard.
struct RetireShard {
    ShardId shard{};
    Traits traits() const {
        return Traits(ledger_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Removes `shard` from the cluster, and cancels any plan to split `shard`. The cluster's first
/// shard applies this command, and inherits the removed shard's queue and topic names.
struct DropShard {
    ShardId shard{};
    bool is_lost = false;  // true: its nodes leave the cluster; false: they become unassigned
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

/// Blocks new splits and transfers between shards for backup_pause_seconds during a backup. Refused
/// during a split; before format version 17, also until the split has deleted the moved data.
struct PauseShard {
    std::uint64_t token = 0;  // a random id that one backup sends to all the shards that it pauses
    bool ends = false;
    Traits traits() const { return node_traits(); }
};

/// The metadata sent with a message's body when one shard delivers the message to another.
struct OutboxMessage {
    std::uint64_t position = 0;  // the message's sequence in the sending shard's outgoing queue
    std::uint64_t id = 0;        // the message id that clients see
    std::uint16_t copy = 0;      // tells apart the copies of a message that a topic fans out
    std::string origin_queue{};  // a dead letter's source queue (see Origin); otherwise empty
    Stamp origin_born{};         // for a dead letter: its wall-clock enqueue time in its source
    std::uint32_t origin_receives = 0;
    std::string origin_reason{};
    std::string origin_errors{};    // a dead letter's past errors; since format version 16
    Stamp origin_first_received{};  // by the wall clock; this and the next since format version 20
    std::uint32_t origin_earlier_receives = 0;
};

/// The free capacity of a queue in another shard, as queried before messages are moved to it.
struct TargetCapacity {
    bool exists = false;
    std::int64_t messages = 0, message_bytes = 0;
};
/// The free capacity of queues in other shards, by queue name; part of a request to move messages.
/// If a destination is missing here, nothing moves, and the reply names the queues whose capacity
/// the requesting node must fetch first (cluster/route/moves.h). Since format version 16.
using TargetCapacities = std::optional<std::map<std::string, TargetCapacity>>;

/// Selects which of its rules a queue applies to a message that arrives from another shard.
enum class Intake : std::uint8_t {
    moved = 0,        // dead-lettered or moved: the queue checks only that it has room
    new_message = 1,  // published or scheduled: the queue applies its size limit and its delay
    any_size = 2,     // the same, but the queue applies only its delay
};

/// Appends messages from another shard to `queue`, and skips duplicates. The reply has the sequence
/// number of the first message not accepted. An error reply means that `messages[0]` was rejected,
/// and that all earlier messages from the same sender have arrived.
struct DeliverOutbox {
    std::string_view queue{};
    std::uint64_t outbox = 0;  // the id of the sending shard's outgoing queue
    std::vector<OutboxMessage> messages{};
    std::vector<std::string_view> bodies{};
    std::string_view block{};  // the properties that all the messages share, encoded as in the log
    bool ends = false;         // the sending queue is deleted, so its deduplication state may go
    /// The sender's sequence number that must already have been delivered; 0: no such condition.
    std::uint64_t after = 0;
    std::string_view source{};  // the sending queue, subscription or schedule, for `cmq trace`
    Intake intake = Intake::moved;
    bool is_probe = false;  // a dry run, which appends nothing; since format version 16
    Traits traits() const {
        const bool has_errors = std::ranges::any_of(
            messages, [](const OutboxMessage& one) { return !one.origin_errors.empty(); });
        const bool has_history = std::ranges::any_of(messages, [](const OutboxMessage& one) {
            return one.origin_first_received != Stamp{} || one.origin_earlier_receives > 0;
        });
        const auto older = is_probe || has_errors ? ledger_format : shard_format;
        return Traits(has_history ? format_20 : older, Repetition::harmless, Issuer::client,
                      Cost::free, Effect::uses_ids, queue, {&bodies, block},
                      Role::cluster_operator);
    }
};

/// Removes the delivered messages, those below `next`, from an outbox (a queue for another shard).
struct ConfirmOutbox {
    std::uint64_t outbox = 0;
    std::uint64_t next = 0;  // the first undelivered sequence number; 0: the target did not answer
    bool is_target_missing = false;  // the destination queue does not exist
    bool is_target_full = false;
    /// The last sequence number sent. If the send failed, only messages up to it may be dropped.
    std::uint64_t last_read = 0;
    std::string refusal{};  // why the first undelivered message is permanently rejected
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;
        return its;
    }
};

// Queries and requests, with their answers.

/// Reads the oldest messages of an outbox (a queue of messages bound for another shard). The answer
/// marks a message as delayed if its delivery is blocked. The relay then only probes the target.
struct ReadOutbox {
    std::uint64_t outbox = 0;

    QueryTraits traits() const { return operator_query(format_19, Scope::first); }
};

struct OutboxView {
    std::uint64_t id = 0;
    Namespace space{};  // the namespace of the queue that receives the messages
    std::string source{}, target{};
    std::uint64_t waiting = 0;
    bool is_orphan = false;  // the sending queue, subscription or schedule has been deleted
    Intake intake = Intake::moved;
};

// Nodes forward the next three queries to other shards only since format version 16.

/// Lists, for all namespaces, the non-empty outboxes, which buffer messages bound for other shards.
struct ListOutboxes {
    QueryTraits traits() const { return operator_query(format_19, Scope::all_shards); }
};

/// Lists one shard's subscriptions, schedules and dead-letter settings that were set up with the
/// access key `key`.
struct ListKeyLinks {
    std::string key{};
    bool is_operator = false;  // `key` is an operator key, so the list covers all namespaces

    QueryTraits traits() const { return operator_query(format_19, Scope::first); }
};

/// Asks a shard two things about each of `queues`: is it missing, and is it a dead-letter target?
struct ProbeTargets {
    std::vector<std::string> queues{};

    QueryTraits traits() const { return operator_query(format_19, Scope::first); }
};
struct TargetsProbed {
    std::vector<std::string> missing{};  // queues that would be in this shard, but do not exist
    std::vector<std::string> taking_dead_letters{};  // queues that this shard dead-letters to
};

/// The size and traffic of a queue, topic or namespace, used to choose what a shard split moves.
struct NameLoad {
    OwnedName name{};
    std::uint64_t stored_bytes = 0;
    std::uint64_t recent_messages = 0;
    std::vector<OwnedName> links{};  // the queues that this queue or topic sends messages to
};

/// Asks for a new shard, as `cmq cluster add-shard` and `cmq cluster split` do. The answer gives
/// the new shard's id and nodes.
struct PlanShard {
    /// The shard to split. If 0: the one that holds the first queue or topic in `names`, or none.
    ShardId parent{};
    std::vector<OwnedName> names{};
    bool is_dry_run = false;
    ShardId cancels{};  // if set, only cancels this shard's creation; since format version 16
};

struct ShardPlan {
    ShardId shard{};
    std::vector<NodeId> nodes{};
    std::vector<NameLoad> departing{};  // the queues and topics that the split would move now
    std::uint64_t bytes_to_copy = 0;
};

/// Asks a shard's leader for its status and quota usage, and optionally for its queues and topics.
struct DescribeShard {
    bool with_names = false;
};

struct ShardState {
    ShardReport report{};
    Owners owners{};                // each queue's or topic's shard; empty unless requested
    std::vector<NameLoad> loads{};  // each queue's or topic's size and traffic; only if requested
    SharedUsage usage{};
};

}  // namespace cmq::broker
