// broker/shards.h: shards, the names that they own, and their commands. All is new in
// `shard_format`.
//
// A shard is a Raft group on nodes of its own. The first one also holds the directory: nodes, their
// posts, namespaces and keys. Every other shard adopts the directory through its own log, and apply
// reads nothing else.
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

inline constexpr int shard_shift = 53;                // in ids of messages and queues
inline constexpr ShardEpoch shard_epoch_max{32'767};  // so that a version has 63 bits

/// The bits of such an id below the shard's number.
constexpr std::uint64_t counter_in(std::uint64_t id) {
    return id & ((std::uint64_t{1} << shard_shift) - 1);
}

/// The version of a directory that changed at `index` of the first shard's log. It is what `as_of`
/// means in DirectoryView and TenantsView, and it rises across a repair.
constexpr LogIndex directory_version(ShardEpoch epoch, LogIndex index) {
    return LogIndex{epoch.value << 48 | index.value};
}

// Who owns what.

/// What has an owner: a queue with its transactions, a topic with its subscriptions, or the rest of
/// a namespace, which includes its schedules and all names that are not listed by themselves.
struct OwnedName {
    Namespace space{};   // of Kind::queue or Kind::topic; the rest is of Kind::queue
    std::string name{};  // in lower case; empty: the rest
    friend auto operator<=>(const OwnedName&, const OwnedName&) = default;
};

/// A name belongs to the shard of its entry, else to that of its namespace, else to the first. A
/// shard's table is exact about that shard; other entries may name an earlier owner, which knows a
/// later one. Names pass only to higher numbers, so of two entries the higher one counts. An entry
/// keeps the number of a shard that was removed; see heir_of in shards/owners.h.
using Owners = std::map<OwnedName, ShardId>;

// The directory.

/// A node without a post is a replica of the first shard.
struct NodePost {
    ShardId shard = first_shard;  // 0: a spare
    Duty duty = Duty::replica;
    NodeId relieves{};  // the replica whose place it is to take; 0: none
    friend bool operator==(const NodePost&, const NodePost&) = default;
};

struct ShardEntry {
    ShardStage stage = ShardStage::live;
    ShardEpoch epoch{};
    ShardId parent{};                // 0: it begins empty
    std::vector<NodeId> founders{};  // its first voters, sorted
    std::vector<OwnedName> names{};  // that are to depart; none: the parent chooses
    friend bool operator==(const ShardEntry&, const ShardEntry&) = default;
};

struct ShardLayout {
    ScaleSettings settings{};
    std::map<NodeId, NodePost> posts{};
    std::map<ShardId, ShardEntry> shards{};  // the first has no entry until it is repaired
    std::vector<Namespace> closing{};        // to be deleted: nothing can be created in them
    ShardId reserved{};  // no new shard gets a number up to this: a repair may have lost its entry
    friend bool operator==(const ShardLayout&, const ShardLayout&) = default;
};

/// The small parts of the directory, which always travel whole.
struct DirectoryHead {
    LogIndex version{};  // see directory_version; 0: there is no directory yet
    FormatVersion format{};
    std::string secret{};  // as in FoundCluster
    std::vector<NodeEntry> nodes{};
    std::uint64_t next_node_number = 0;
    ShardLayout layout{};
    RotationState rotation{};
    AuditLimits audit_limits{};
};

/// The whole directory, as every node keeps it on disk.
struct DirectoryCopy {
    DirectoryHead head{};
    Owners owners{};
    TenantsView tenants{};
    /// Their numbers are never used again. A change carries them as `dropped_namespaces`.
    std::set<Namespace> deleted_namespaces{};
};

/// Turns the copy of version `from` into that of `head.version`, between nodes and in a log.
struct DirectoryChange {
    LogIndex from{};  // 0: it is complete, and replaces any older copy
    DirectoryHead head{};
    Owners owners{};        // new or raised
    TenantsView tenants{};  // with only the namespaces and keys that are new or changed
    std::vector<Namespace> dropped_namespaces{};
    std::vector<std::string> dropped_keys{};
};

// A split, as the parent's and the child's states have it.

struct SplitRecord {
    SplitStage stage = SplitStage::frozen;
    ShardId child{};
    std::vector<NodeId> nodes{};
    std::vector<OwnedName> names{};
    LogIndex index{};                   // of the entry with BeginSplit
    std::uint64_t term = 0, chain = 0;  // of that entry; known once it is finished
    Stamp stamp{};                      // of that entry
};

// What nodes and leaders report.

struct ReplicaReport {
    NodeView view{};
    std::int64_t silent_ms = 0;  // counted from when the reporter began to lead
    bool is_incoming = false;
    unsigned copied_percent = 0;  // of an incoming node
};

/// What a shard's leader knows. It is made after a majority has confirmed the leader.
struct ShardReport {
    ShardId shard{};
    ShardEpoch epoch{};
    NodeId leader{};
    std::uint64_t term = 0, commit = 0;
    LogIndex adopted{};                     // the version of the directory in its state
    std::vector<ReplicaReport> members{};   // of a configuration that is committed
    std::optional<SplitRecord> split{};     // the latest
    std::vector<Namespace> still_in_use{};  // of ShardLayout::closing
    std::uint64_t queues = 0, messages = 0, stored_bytes = 0, outbox_messages = 0;
    unsigned busy_percent = 0;       // of the last ten seconds
    bool can_split = false;          // something could depart, and something stay
    bool has_stale_secrets = false;  // under the old root key of the adopted rotation
    bool is_recovering = false;
    std::vector<ShardId> known_owners{};  // all that its table names, rising
};

/// Each node sends it to the first shard's leader once a second.
struct NodeReport {
    NodeEntry self{};
    FormatVersion knows{};
    LogIndex version{};  // of its copy
    std::uint64_t disk_bytes = 0, used_bytes = 0;
    std::optional<ShardReport> shard{};  // if it leads one
};

// Commands.

/// For those that only the leader of the same shard proposes.
inline Traits leader_traits() {
    return Traits(shard_format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// For those that any node may ask for. No API has them.
inline Traits node_traits() {
    return Traits(shard_format, Repetition::no_effect, Issuer::client, Cost::free, Effect::other,
                  {}, no_payload, Role::cluster_operator);
}

/// The only command that changes posts and shards, in the first shard. Refused with
/// change_under_way unless the layout and the nodes are unchanged since version `seen`.
struct ChangeLayout {
    LogIndex seen{};
    std::map<NodeId, NodePost> posts{};
    std::map<ShardId, ShardEntry> shards{};
    Owners owners{};                   // to merge
    std::vector<NodeId> dropped{};     // leave the directory for good
    std::vector<Namespace> deleted{};  // closed, and empty in every shard
    std::vector<Namespace> reopened{};
    Traits traits() const { return leader_traits(); }
};

/// A long change takes several commands; they are stored, and the last one applies them all.
struct AdoptDirectory {
    DirectoryChange change{};
    bool is_last = true;
    std::uint64_t part = 0;  // 0 discards the commands of an adoption that was interrupted
    Traits traits() const { return leader_traits(); }
};

/// Freezes `names`. It is alone in its entry. A name that is the rest of a namespace takes all
/// along that this shard owns of the namespace.
struct BeginSplit {
    ShardId child{};
    std::vector<NodeId> nodes{};
    std::vector<OwnedName> names{};
    Traits traits() const { return leader_traits(); }
};

/// The first decision on the split that began at `index` holds.
struct DecideSplit {
    LogIndex index{};
    bool finishes = false;
    std::uint64_t term = 0, chain = 0;  // of that entry
    Traits traits() const { return leader_traits(); }
};

/// The first command of a shard's own log: this state is now that of `shard`. No leader proposes
/// it: each founder appends it (engine/core/fork.h). Since version 17, so does a restore from the
/// backup of an ancestor, after BeginEpoch.
struct BecomeShard {
    ShardId shard{};
    std::uint64_t term = 0, chain = 0;  // as in DecideSplit
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;  // They go on in another range.
        return its;
    }
};

/// Deletes what this shard stores and does not own.
struct TrimShard {
    ShardId child{};  // of the split
    Traits traits() const { return leader_traits(); }
};

/// Appended by a repair: the shard serves nothing until EndRecovery.
struct BeginEpoch {
    ShardEpoch epoch{};
    Traits traits() const { return leader_traits(); }
};

/// Merges what the others own. An undecided split counts as finished if `owners` has its child.
/// The first shard also skips the numbers of nodes and shards that lost entries may have given out.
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

/// In the first shard, which takes over the names of `shard` and abandons its planned child.
struct DropShard {
    ShardId shard{};
    bool is_lost = false;  // its nodes leave the directory; otherwise they are released
    Traits traits() const {
        return Traits(ledger_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// What one shard uses of the namespaces that have QuotaScope::cluster and several owners.
using SharedUsage = std::map<Namespace, Usage>;

/// Replaces what this shard knows of the usage in another one.
struct NoteUsage {
    ShardId shard{};
    SharedUsage usage{};
    Traits traits() const {
        return Traits(ledger_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

inline constexpr std::int64_t backup_pause_seconds = 20;

/// For a backup: outboxes neither deliver nor remove, and no split begins, for
/// backup_pause_seconds. Refused while a split is frozen; before version 17, until it is trimmed.
struct PauseShard {
    std::uint64_t token = 0;  // random, the same in all shards
    bool ends = false;
    Traits traits() const { return node_traits(); }
};

// Outboxes.

/// What a message keeps on its way to another shard, beside its body.
struct OutboxMessage {
    std::uint64_t position = 0;  // its id within the outbox
    std::uint64_t id = 0;        // that clients see
    std::uint16_t copy = 0;      // as in Delivery
    std::string origin_queue{};  // these five as in Origin; empty: it is no dead letter
    Stamp origin_born{};         // wall time
    std::uint32_t origin_receives = 0;
    std::string origin_reason{};
    std::string origin_errors{};  // since version 16
};

/// What a queue of another shard takes, as the router saw it just before a drain or redrive.
struct TargetCapacity {
    bool exists = false;
    std::int64_t messages = 0, message_bytes = 0;
};
/// By the name of the target. If a command lacks one that it needs, it moves nothing and answers
/// with a QueueList of the missing names (cluster/route/moves.h). Since version 16.
using TargetCapacities = std::optional<std::map<std::string, TargetCapacity>>;

/// Which of its rules a target applies. A dead letter always counts as moved.
enum class Intake : std::uint8_t {
    moved = 0,        // it only needs room
    new_message = 1,  // published or scheduled: the target's delay and size limit apply
    envelope = 2,     // the same, but the size of what it wraps is not known
};

/// Puts messages of an outbox into their target, and skips those that it has taken before. All have
/// the same properties. The answer is Moved: `next` is the first position not taken. A refusal by
/// the state means that the target has all earlier messages, and does not take the first of these.
struct DeliverOutbox {
    std::string_view queue{};
    std::uint64_t outbox = 0;  // its queue id
    std::vector<OutboxMessage> messages{};
    std::vector<std::string_view> bodies{};
    std::string_view block{};   // their properties, as they lie in the log
    bool ends = false;          // the outbox is gone: its position may be forgotten in time
    std::uint64_t after = 0;    // nothing is taken unless this position was; 0: none is needed
    std::string_view source{};  // its name, for the trace
    Intake intake = Intake::moved;
    bool is_probe = false;  // the answer is the same, but nothing is taken; since version 16
    Traits traits() const {
        const bool has_errors = std::ranges::any_of(
            messages, [](const OutboxMessage& one) { return !one.origin_errors.empty(); });
        return Traits(is_probe || has_errors ? ledger_format : shard_format, Repetition::harmless,
                      Issuer::client, Cost::free, Effect::uses_ids, queue, {&bodies, block},
                      Role::cluster_operator);
    }
};

/// Removes the messages below position `next`, which the target has.
struct ConfirmOutbox {
    std::uint64_t outbox = 0;
    std::uint64_t next = 0;          // 0: the target's shard did not answer
    bool is_target_missing = false;  // then those go that the link would drop within a shard
    bool is_target_full = false;
    std::uint64_t last_read = 0;  // the target was missing after this position had been read
    std::string refusal{};        // why the message at `next` will never be taken; empty: it may
    Traits traits() const {
        auto its = leader_traits();
        its.effect = Effect::uses_ids;
        return its;
    }
};

// Queries and requests, with their answers.

/// The first messages of an outbox. The answer is Peeked, in which `sequence` is the position.
/// A message whose phase is `delayed` must not be delivered, but only used for a probe.
struct ReadOutbox {
    std::uint64_t outbox = 0;
};

struct OutboxView {
    std::uint64_t id = 0;
    Namespace space{};  // of the target
    std::string source{}, target{};
    std::uint64_t waiting = 0;
    bool is_orphan = false;  // its source is gone
    Intake intake = Intake::moved;
};

// Nodes forward the next three questions once `ledger_format` is in force.

/// The outboxes of all namespaces that have messages. The answer is OutboxList.
struct ListOutboxes {};

/// The links in one shard that a key made. The answer is KeyChanged, with only `links`.
struct ListKeyLinks {
    std::string key{};
    bool is_operator = false;  // then those in other namespaces count, too
};

/// What one shard knows about queues as the targets of links.
struct ProbeTargets {
    std::vector<std::string> queues{};
};
struct TargetsProbed {
    std::vector<std::string> missing{};  // The shard owns these names, and has no such queues.
    std::vector<std::string> taking_dead_letters{};  // from sources in the shard
};

/// A name that could depart, for choose_departure.
struct NameLoad {
    OwnedName name{};
    std::uint64_t stored_bytes = 0;
    std::uint64_t recent_messages = 0;
    std::vector<OwnedName> links{};  // its targets
};

/// `cmq cluster add-shard` and `cmq cluster split`. The first shard's leader answers with
/// ShardPlan.
struct PlanShard {
    ShardId parent{};  // 0: the owner of `names`; without any, an empty shard
    std::vector<OwnedName> names{};
    bool is_dry_run = false;
    ShardId cancels{};  // a planned shard to abandon instead; since version 16
};

struct ShardPlan {
    ShardId shard{};
    std::vector<NodeId> nodes{};
    std::vector<NameLoad> departing{};  // as things stand
    std::uint64_t bytes_to_copy = 0;
};

/// Asks a shard's leader for ShardState.
struct DescribeShard {
    bool with_names = false;
};

struct ShardState {
    ShardReport report{};
    Owners owners{};                // only `with_names`
    std::vector<NameLoad> loads{};  // the same
    SharedUsage usage{};
};

}  // namespace cmq::broker
