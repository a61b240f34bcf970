// broker/shards.h: shards, the queues and topics they own, and their commands (format version 15).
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
inline constexpr ShardEpoch shard_epoch_max{32'767};  // keeps directory_version() within 63 bits

/// Returns a message id or queue id without the shard number in its high bits.
constexpr std::uint64_t counter_in(std::uint64_t id) {
    return id & ((std::uint64_t{1} << shard_shift) - 1);
}

/// Returns the version of the cluster metadata after a change at log index `index`. Repairing a
/// damaged log may shorten it, so the count of repairs (`epoch`) fills the high bits.
constexpr LogIndex directory_version(ShardEpoch epoch, LogIndex index) {
    return LogIndex{epoch.value << 48 | index.value};
}

/// The unit that is assigned to a shard: a queue with its transactions, a topic with its
/// subscriptions, or the rest of a namespace (schedules, and queues and topics not assigned alone).
struct OwnedName {
    Namespace space{};   // the namespace, tagged as Kind::queue or Kind::topic; queue if no `name`
    std::string name{};  // a lower-case queue or topic name; empty: the rest of the namespace
    friend auto operator<=>(const OwnedName&, const OwnedName&) = default;
};

/// Maps queues and topics to the shards that own them. An unlisted name belongs to its namespace's
/// shard, else to the first shard. A shard's map is exact for its own names; for others it may list
/// a former owner, which redirects. Names move only to higher shard ids, so when two maps disagree,
/// the higher id is newer. The first shard serves the names of a removed shard.
using Owners = std::map<OwnedName, ShardId>;

/// A node's assignment to a shard and a role. A node without one is a replica of the first shard.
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
    /// The shards by id. Shard 1 always exists, but is listed only after a repair of its data.
    std::map<ShardId, ShardEntry> shards{};
    std::vector<Namespace> closing{};  // namespaces being deleted; nothing can be created in them
    ShardId reserved{};  // new shard ids start above this; lower ones may be in lost log entries
    friend bool operator==(const ShardLayout&, const ShardLayout&) = default;
};

/// The cluster metadata that every update carries in full: nodes, shards and cluster-wide settings.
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
    LogIndex from{};  // the version that this delta applies to; 0: a full copy that replaces any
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
    /// The Raft term and the log's running hash at the split's first entry; 0 unless it finished.
    std::uint64_t term = 0, chain = 0;
    Stamp stamp{};  // the timestamp of the log entry that began the split
};

// Status reports of nodes and shard leaders.

/// The status of one replica, as its shard's leader reports it.
struct ReplicaReport {
    NodeView view{};
    std::int64_t silent_ms = 0;  // time since the leader heard this replica, or was elected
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
    LogIndex version{};     // the version of the node's copy of the cluster's registry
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

/// Changes the cluster's list of shards and the assignment of nodes to them. Refused (with
/// change_under_way) if shards or nodes have changed since version `seen` of the cluster metadata.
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

/// Copies a change of the cluster's registry (nodes, shards, keys) into a shard's own state. A long
/// change takes several commands, which are stored until the last one applies them all.
struct AdoptDirectory {
    DirectoryChange change{};
    bool is_last = true;
    std::uint64_t part = 0;  // counts from 0; part 0 discards the parts of an interrupted change
    Traits traits() const { return leader_traits(); }
};

/// Starts a shard split, and suspends requests for the queues and topics in `names`. An element
/// with an empty name selects this shard's part of a namespace. The command is alone in its entry.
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
    std::uint64_t term = 0, chain = 0;  // the Raft term and log hash at the BeginSplit entry
    Traits traits() const { return leader_traits(); }
};

/// Turns a copy of a splitting shard's state into the state of the new `shard`. No leader proposes
/// this command: each initial voter appends it to its own log (engine/core/fork.h). Since format
/// version 17, it also serves to restore `shard` from the backup of a shard that it split from.
struct BecomeShard {
    ShardId shard{};
    std::uint64_t term = 0, chain = 0;  // the Raft term and log hash at the BeginSplit entry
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

/// Sets a shard's count of data repairs to `epoch`, and suspends service until its recovery ends.
struct BeginEpoch {
    ShardEpoch epoch{};
    Traits traits() const { return leader_traits(); }
};

/// Resumes service after a repair of a shard's damaged data. `owners` tells the shard which queues
/// and topics other shards own; an interrupted split counts as finished if its new shard is listed.
/// The first shard also skips the node and shard numbers that lost log entries may have allocated.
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

/// Removes `shard` from the cluster's registry. The first shard, which applies this command, takes
/// over the queue and topic names of `shard`, and cancels any planned split of it.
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

/// Pauses message transfers between shards, and new splits, for backup_pause_seconds during a
/// backup. Refused during a split, which before format version 17 includes deleting the moved data.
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
    Stamp origin_born{};         // when the dead letter was enqueued in its source, in wall time
    std::uint32_t origin_receives = 0;
    std::string origin_reason{};
    std::string origin_errors{};  // a dead letter's past errors; since format version 16
};

/// The free capacity of a queue in another shard, as queried before messages are moved to it.
struct TargetCapacity {
    bool exists = false;
    std::int64_t messages = 0, message_bytes = 0;
};
/// The free capacity of other shards' queues, by name, for a command that moves messages to them.
/// If a target queue is not listed, that command moves nothing, and answers with the names to look
/// up (cluster/route/moves.h). Since format version 16.
using TargetCapacities = std::optional<std::map<std::string, TargetCapacity>>;

/// The rules by which a queue admits messages from another shard. Dead letters count as `moved`.
enum class Intake : std::uint8_t {
    moved = 0,        // an existing message changes queues: the target only needs room for it
    new_message = 1,  // published or scheduled: the target's delay and size limit apply
    envelope = 2,     // published inside a JSON envelope: the target's delay applies, no size limit
};

/// Appends messages from another shard to `queue`, and skips duplicates. The answer has the
/// sequence number of the first message not accepted. A refusal applies to `messages[0]`, and
/// confirms that all messages sent before that one have arrived.
struct DeliverOutbox {
    std::string_view queue{};
    std::uint64_t outbox = 0;  // the id of the sending shard's outgoing queue
    std::vector<OutboxMessage> messages{};
    std::vector<std::string_view> bodies{};
    std::string_view block{};  // the properties that all the messages share, encoded as in the log
    bool ends = false;         // the sender is deleted; the receiver may forget its duplicate check
    /// Nothing is appended unless the message with this sequence number has arrived; 0: no check.
    std::uint64_t after = 0;
    std::string_view source{};  // the sending queue, subscription or schedule, for `cmq trace`
    Intake intake = Intake::moved;
    bool is_probe = false;  // a dry run, which appends nothing; since format version 16
    Traits traits() const {
        const bool has_errors = std::ranges::any_of(
            messages, [](const OutboxMessage& one) { return !one.origin_errors.empty(); });
        return Traits(is_probe || has_errors ? ledger_format : shard_format, Repetition::harmless,
                      Issuer::client, Cost::free, Effect::uses_ids, queue, {&bodies, block},
                      Role::cluster_operator);
    }
};

/// Removes the delivered messages, those below `next`, from an outbox (a queue for another shard).
struct ConfirmOutbox {
    std::uint64_t outbox = 0;
    std::uint64_t next = 0;  // the first undelivered sequence number; 0: the receiver was silent
    bool is_target_missing = false;  // the destination queue does not exist
    bool is_target_full = false;
    std::uint64_t last_read = 0;  // the last sequence number sent; a failure affects no later one
    std::string refusal{};        // why the destination queue rejects message `next` for good
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;
        return its;
    }
};

// Queries and requests, with their answers.

/// Reads the oldest messages of an outbox (a queue of messages bound for another shard). A message
/// that the answer marks as delayed may only be sent as a dry run, to test whether delivery works.
struct ReadOutbox {
    std::uint64_t outbox = 0;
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

/// Lists all namespaces' non-empty outboxes (queues for other shards). The answer is OutboxList.
struct ListOutboxes {};

/// Lists one shard's subscriptions, schedules and dead-letter settings that were set up with the
/// access key `key`.
struct ListKeyLinks {
    std::string key{};
    bool is_operator = false;  // `key` is an operator key, so the list covers all namespaces
};

/// Asks a shard which of `queues` do not exist, and which of them it uses as dead-letter queues.
struct ProbeTargets {
    std::vector<std::string> queues{};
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
    /// The shard to split. If 0, the owner of `names[0]` splits; with no names, nothing is split.
    ShardId parent{};
    std::vector<OwnedName> names{};
    bool is_dry_run = false;
    ShardId cancels{};  // if set, a planned shard to cancel instead; since format version 16
};

struct ShardPlan {
    ShardId shard{};
    std::vector<NodeId> nodes{};
    std::vector<NameLoad> departing{};  // the queues and topics that the split would move now
    std::uint64_t bytes_to_copy = 0;
};

/// Asks a shard's leader for ShardState.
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
