// broker/shards/shard_view.h: what a state says about its shard. State::shard returns it.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/ledger.h"
#include "broker/reply.h"
#include "broker/shards.h"

namespace cmq::broker {

struct Core;

/// Reads the state as it is at each call, and must not outlive it.
class ShardView {
public:
    explicit ShardView(Core& core) : core_(&core) {}

    ShardId id() const;
    ShardEpoch epoch() const;
    LogIndex version() const;  // of the directory
    const ShardLayout& layout() const;
    const Owners& owners() const;
    const std::optional<SplitRecord>& split() const;
    bool is_recovering() const;
    std::optional<std::uint64_t> pause() const;  // the token of the PauseShard in force

    bool serves_all() const;  // no name can meet an objection
    /// Returns `moved` or `moving` unless this shard serves the name now.
    std::optional<Refusal> objection_to(Namespace space, std::string_view name) const;

    /// The outboxes that are served here, and are orphans or have messages that no pause or rate
    /// holds back.
    std::vector<OutboxView> busy_outboxes() const;

    bool is_leased(QueueId queue, Handle handle) const;
    BackupKey backup_key(NodeId node, Stamp now) const;  // only the first shard knows it

    // These look at every key or every queue.
    DirectoryCopy directory() const;
    std::vector<QueueTraffic> traffic() const;  // by id, with the queues that a split has frozen
    std::vector<NameLoad> loads() const;
    SharedUsage shared_usage() const;
    std::vector<QueueLedger> ledgers(std::size_t most) const;  // the most drops first
    std::uint64_t stored_bytes() const;                        // of all namespaces
    void add_to(ShardReport& report) const;                    // all that the state knows

private:
    Core* core_;
};

}  // namespace cmq::broker
