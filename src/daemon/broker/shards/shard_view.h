// broker/shards/shard_view.h: read access to the replicated sharding data, through State::shard.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/ledger.h"
#include "broker/reply.h"
#include "broker/shards.h"

namespace cmq::broker {

struct Core;

/// A live, read-only view of the shard data in a broker state. It must not outlive the state.
class ShardView {
public:
    explicit ShardView(Core& core) : core_(&core) {}

    ShardId id() const;
    ShardEpoch epoch() const;
    LogIndex version() const;  // the version of the cluster's registry of nodes, shards and keys
    const ShardLayout& layout() const;
    const Owners& owners() const;
    const std::optional<SplitRecord>& split() const;
    bool is_recovering() const;
    std::optional<std::uint64_t> pause() const;  // the id of the current pause for a backup, if any

    /// Refuses a queue or topic that another shard owns (`moved`) or that is in transit (`moving`).
    std::optional<Refusal> objection_to(Namespace space, std::string_view name) const;

    /// Returns the outboxes (queues of messages bound for other shards) that have messages to send
    /// now, or need cleaning up because the queue, subscription or schedule that fed them is gone.
    std::vector<OutboxView> busy_outboxes() const;

    bool is_leased(QueueId queue, Handle handle) const;
    /// Returns the access key with which a backup node joined. Works only on the first shard.
    BackupKey backup_key(NodeId node, Stamp now) const;
    /// Describes the backup nodes that were removed with a revoked key, as the audit log does. Only
    /// the last day counts, and only the time since a continuous backup last joined.
    std::vector<std::string> lost_backups(Stamp now) const;

    // The functions below scan every key or every queue.
    DirectoryCopy directory() const;
    std::vector<QueueTraffic> traffic() const;  // by id; includes queues that a split is moving
    std::vector<NameLoad> loads() const;
    SharedUsage shared_usage() const;
    /// Returns the message counters of up to `most` queues, sorted by messages dropped, descending.
    std::vector<QueueLedger> ledgers(std::size_t most) const;
    std::uint64_t stored_bytes() const;      // the total of all namespaces
    void add_to(ShardReport& report) const;  // fills in the shard's id, status and data totals

private:
    Core* core_;
};

}  // namespace cmq::broker
