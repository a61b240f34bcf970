// api/cluster.h: requests about the cluster itself, and their answers.
//
// None of these is a command of the state machine: who votes is in the log's configuration, and
// only the leader knows who is in sync. The directory (broker/catalog/directory.h) adds the
// addresses.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/format_version.h"
#include "api/node_id.h"
#include "api/refusal.h"

namespace cmq::broker {

struct DescribeCluster {};
/// The same, with the NodeHealth of each node that answers.
struct SurveyCluster {};
/// Makes a token that admits one new node (auth/join_token.h).
struct CreateJoinToken {
    std::chrono::seconds lifetime{3600};  // 60 to 86400
    bool is_for_backup = false;           // as the client says; only for the audit log
    std::string key_id{};                 // of the caller; filled in by the node
};
/// Removes a node for good. Without `force` it is refused if all remaining copies would lie in one
/// zone.
struct RemoveNode {
    NodeId node;
    bool force = false;
};
/// Transfers leadership to `node`, or (0) to the best successor.
struct TransferLead {
    NodeId node;
};
/// Prepares `node` for being stopped: it hands over leadership, and leads again only after a
/// restart.
struct DrainNode {
    NodeId node;
};

/// Pushes a test message to the endpoint of a subscription, ahead of those that wait.
struct TestSubscription {
    std::uint64_t space = 0;
    std::string topic, name;
};

enum class NodeRole : std::uint8_t { leader, voter, learner };
enum class NodeState : std::uint8_t { up, down, catching_up };
/// What a node that catches up gets: a whole state (D2), the bodies that its state wants, or
/// entries of the log.
enum class Catching : std::uint8_t { nothing, state, bodies, log };
/// The result of the last comparison of a node's state with the others' (engine/members/digests.h).
enum class DigestMatch : std::uint8_t { unknown, matches, differs };

// Shards (broker/shards.h). Values of these enumerations are part of the format.

inline constexpr ShardId first_shard{1};
inline constexpr ShardId shard_max{1'023};  // numbers are never reused

/// An incarnation serves one shard at most, and never goes back to an earlier duty.
enum class Duty : std::uint8_t {
    spare = 0,
    incoming = 1,  // copies the parent of its shard, which is only planned
    replica = 2,   // also a node that makes a backup
    leaving = 3,   // its shard's leader is to remove it
    released = 4,  // that is done: it erases its data, and joins as a spare
};

/// The first shard has the names of a shard that was removed, which needs `ledger_format`.
enum class ShardStage : std::uint8_t { planned = 0, live = 1, abandoned = 2, removed = 3 };

enum class SplitStage : std::uint8_t {
    frozen = 1,     // undecided: nothing touches the departing names
    cancelled = 2,  // they thawed; another attempt may follow
    finished = 3,   // they are the child's; both sides still store everything
    trimmed = 4,    // this side has deleted what it does not own
    retired = 5,    // the shard was empty, and has given all its names to the first
};

// Refusals have these words, and clients act on them.
inline constexpr std::string_view spares_pending = "nodes are changing their shards";
inline constexpr std::string_view majority_lost = "has lost its majority";

struct ScaleSettings {
    std::int64_t replicas = 0;            // 3 or 5; 0: every node holds a copy
    std::int64_t heal_after = 600;        // s of silence
    std::int64_t rezone_after = 3'600;    // s for which a lost zone must be well again
    std::int64_t split_at_disk = 60;      // percent; 0: never
    std::int64_t split_at_load = 70;      // percent of the leader's time; 0: never
    std::int64_t split_load_for = 300;    // s
    std::int64_t copy_rate = 52'428'800;  // bytes a second to each incoming node
    friend bool operator==(const ScaleSettings&, const ScaleSettings&) = default;
};

/// A shard in a ClusterView. The fields from `leader` on are from its leader's latest report.
struct ShardSummary {
    ShardId id{};
    ShardStage stage = ShardStage::live;
    ShardEpoch epoch{};
    ShardId parent{};  // 0: it began empty
    NodeId leader{};   // 0: no leader has reported lately
    std::uint64_t term = 0, commit = 0, copies_in_sync = 0;
    std::uint64_t queues = 0, messages = 0, stored_bytes = 0, outbox_messages = 0;
    unsigned busy_percent = 0;
    unsigned disk_percent = 0;          // of its fullest replica
    std::optional<SplitStage> split{};  // of its latest split
    bool is_recovering = false;
};

/// `cmq cluster remove-shard`. The first shard's leader answers with ShardContents.
struct RemoveShard {
    ShardId shard{};
    bool is_lost = false;
    bool is_dry_run = false;
};

struct ShardItem {
    std::string kind{};  // "queue", "topic", or "namespace" for the rest of one
    std::string namespace_name{}, name{};
};
inline constexpr std::size_t listed_shard_items_max = 1'000;
/// The names that a shard owns; in the dry run of a retirement, those that it still stores.
struct ShardContents {
    std::vector<NodeId> nodes{};  // also those of a child that is only planned
    std::uint64_t total = 0;
    std::vector<ShardItem> items{};  // up to listed_shard_items_max
};

inline constexpr std::chrono::minutes refusal_window{5};  // for which one can be a warning
inline constexpr std::chrono::minutes refusal_count_window{60};
inline constexpr std::size_t recent_refusals_max = 512;
/// The requests to one queue or topic that a node has refused for one reason.
struct RecentRefusal {
    std::uint64_t space = 0;               // the customer's
    Reason reason = Reason::out_of_range;  // also for whatever an API refuses by itself
    bool is_quota = false, is_topic = false;
    std::string name{};      // empty: the requests had none
    std::uint64_t size = 0;  // the bytes or messages that did not fit, or the quota of a rate
    bool is_receive = false;
    std::string code{};    // of the error; empty: it is not a refused send, publish or receive
    std::string detail{};  // the text of the last error
    std::uint64_t count = 0, total = 0;  // within `refusal_count_window`, and in all
    std::chrono::seconds ago{0};         // of the last one
    bool is_delete = false;

    bool may_warn() const {
        return ago < refusal_window && (!is_receive || reason != Reason::queue_missing);
    }
};

/// Begins the field of a refusal as Reason::disk_low if the disk lacks files, not space.
inline constexpr std::string_view files_missing_note = "files that a restart needs are missing";
inline constexpr std::string_view files_missing_advice =
    "; sends are refused. Before you stop the broker, save each queue: cmq export QUEUE > FILE";

/// The connection over which one node sends its consensus messages to another.
struct PeerLink {
    NodeId from{}, to{};
    bool is_up = false;
    std::chrono::seconds age{0};  // how long it has been up, or down
};

/// How long a follower takes to acknowledge, as its leader measures it (engine/core/ack_times.h).
struct FollowerTime {
    NodeId node{};
    std::uint64_t ack_us = 0;
    std::uint64_t majority_us = 0;     // the time that a majority takes; 0: unknown
    std::chrono::seconds slow_for{0};  // how long it has been far slower than that

    bool operator==(const FollowerTime&) const = default;
};

/// What only the node itself knows (node/monitor/health_survey.h).
struct NodeHealth {
    std::uint64_t disk_free_bytes = 0;
    std::uint64_t disk_reserve_bytes = 0;
    bool is_disk_low = false;                    // sends are refused
    std::optional<Stamp> certificate_expires{};  // the first of its certificates to do so
    bool is_clock_stopped = false;
    bool lacks_files = false;  // for as many connections as it is to take
    std::uint64_t pending_faults = 0;
    std::vector<RecentRefusal> refusals{};
    std::vector<std::string> seed_conflicts{};  // entries of --seed that its start skipped
    /// See node/config/shared_settings.h.
    std::map<std::string, std::string> settings{};
    std::vector<RecentRefusal> refused_deletes{};      // only for DescribeFlow
    std::vector<std::string> certificate_names{};      // of its listeners for clients
    std::string cluster_mismatch{}, cluster_record{};  // see node/identity/cluster_record.h
    std::string missing_files{};  // begins with files_missing_note; empty: none is known to be
    /// How long ago the last check for them began.
    std::optional<std::chrono::milliseconds> files_checked_ago{};
    /// By key, whose id is the `name` (server/key_refusals.h).
    std::vector<RecentRefusal> refused_keys{}, wrong_signatures{};
    // Only of a node of `cmq backup --follow`:
    std::string backup_state{};                             // "copying", "paused" or "following"
    std::optional<std::chrono::milliseconds> backup_lag{};  // nothing: it has no complete copy
    /// To each other node, except backups.
    std::vector<PeerLink> links{};
    std::vector<RecentRefusal> failed_lookups{};  // of missing queues; only for DescribeFlow
    std::uint64_t unfired_faults = 0;  // faults that no request has met; only for DescribeActivity
    std::vector<FollowerTime> followers{};  // only of a leader
    /// This node's time in its leader's `followers`; the node that the client asked fills it in.
    std::optional<std::uint64_t> ack_us{};
};

/// The endpoint of a node that makes a backup: it serves no clients, and leaves at the end.
inline constexpr std::string_view copier_endpoint = "backup";

/// `node` is a row of the node registry, or a view of one.
bool is_backup_node(const auto& node) { return node.endpoint == copier_endpoint; }

/// The zone of such a node if it stays: `cmq backup --follow`.
inline constexpr std::string_view following_zone = "follow";
bool is_following_node(const auto& node) {
    return is_backup_node(node) && node.zone == following_zone;
}

/// The client key with which such a node joined. The first shard's leader removes the node once
/// the key is revoked.
struct BackupKey {
    std::string id{};      // empty: it is not known
    std::string name{};    // when the node joined
    std::string series{};  // as in KeyDefinition
    /// "disabled", "expired", "deleted", "replaced" (its id has another secret now) or "restricted"
    /// (it is no operator any more); empty: it is valid, or a successor from a rotation is.
    std::string revoked{};
};

struct NodeView {
    NodeId id;
    std::string address;   // of its listener for other nodes
    std::string endpoint;  // where clients find it
    std::string zone;
    NodeRole role = NodeRole::voter;
    NodeState state = NodeState::up;
    std::uint64_t lag = 0;  // committed entries that it does not have yet
    bool in_sync = false;   // is up, and a synchronous copy (D9)
    Catching catching = Catching::nothing;
    unsigned percent = 0;  // of the state: received so far
    FormatVersion knows;   // the newest that its program knows; 0: it did not say yet
    DigestMatch digest = DigestMatch::unknown;
    std::string name{};           // as in NodeEntry
    ShardId shard = first_shard;  // 0: a spare
    Duty duty = Duty::replica;
    std::optional<NodeHealth> health{};  // filled in by the node that the client asked
    BackupKey backup_key{};              // only the first shard's leader knows it
};
struct ClusterView {
    std::vector<NodeView> nodes;  // by id
    std::uint64_t copies_in_sync = 0;
    NodeId leader;  // 0: none is known
    std::uint64_t term = 0;
    std::uint64_t commit = 0;
    FormatVersion format;                // in force
    std::vector<ShardSummary> shards{};  // by id; none while `settings.replicas` is 0
    ScaleSettings settings{};
    std::vector<std::string> lost_backups{};  // see ShardView::lost_backups
};

/// Messages that are on their way to another shard.
struct OutboxSummary {
    ShardId shard{};  // of the source
    std::string namespace_name{};
    std::string kind{};  // of the source: "queue", "subscription", "schedule"
    std::string source{}, target{};
    std::uint64_t messages = 0;
    Stamp oldest{};         // when the first of them entered the outbox
    std::string failure{};  // why the target does not take them; empty: they are being sent
};
inline constexpr std::size_t listed_outboxes_max = 1'000;
struct OutboxList {
    std::uint64_t total = 0;
    std::vector<OutboxSummary> outboxes{};   // up to listed_outboxes_max, the oldest first
    std::vector<ShardId> unlisted_shards{};  // that did not answer

    /// Sorts the outboxes, and removes those beyond the limit.
    void keep_oldest();
};

struct JoinToken {
    std::string text;
};

/// What TestSubscription sent, and what came back.
struct Tested {
    std::string request;  // its first line and its headers, without secrets
    std::string body;
    int status = 0;       // of the answer; 0: there was none
    std::string answer;   // its beginning
    std::string failure;  // why the message would be tried again; empty: it was taken
    std::chrono::milliseconds took{0};
};

/// Whether removing `removed` would leave all copies in one zone that now lie in several. Copies
/// are the voters, and the learners in sync.
bool would_leave_one_zone(const ClusterView& cluster, NodeId removed);

}  // namespace cmq::broker
