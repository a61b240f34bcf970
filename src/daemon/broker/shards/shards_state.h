// broker/shards/shards_state.h: the replicated state about sharding: this shard's id, all shards
// and their nodes, and who owns each queue and topic. A cluster stores none of this until sharding
// is turned on by the setting `cluster.replicas`. apply/apply_shards.h implements the commands.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/shards/outboxes.h"
#include "broker/shards/owners.h"
#include "broker/tenants/row_table.h"

namespace cmq::broker {

/// A shard's stored status: its id, its latest split, and whether it is recovering or paused.
struct ShardRow {
    ShardId id = first_shard;
    ShardEpoch epoch{};
    LogIndex version{};  // the version of the cluster's registry of nodes, shards and keys
    /// The value of `version` when nodes or shards last changed. Only the first shard sets it.
    LogIndex layout_version{};
    std::optional<SplitRecord> split{};
    bool is_recovering = false;
    std::uint64_t pause_token = 0;  // the random id of the latest pause for a backup
    Stamp pause_ends{};             // when the pause for a backup ends; 0: it has ended
    std::uint64_t owner_rows = 0;   // how many queue-to-shard rows are stored, to detect a lost one
};

struct OwnerRow {
    OwnedName name{};
    ShardId shard{};
};

void binary_fields(auto& visit, MaybeConst<ShardRow> auto& v) {
    visit(v.id, v.epoch, v.version, v.layout_version, v.split, v.is_recovering, v.pause_token,
          v.pause_ends, v.owner_rows);
}
void binary_fields(auto& visit, MaybeConst<OwnerRow> auto& v) { visit(v.name, v.shard); }

/// The replicated state about sharding: this shard's id, all shards, and the owner of each queue.
class Shards {
public:
    Shards(std::uint64_t its_group, Flush& flush);

    const ShardRow& own() const {
        const auto* row = own_.find(0);
        return row ? *row : no_row_;
    }
    ShardRow& edit_own() { return own_.edit(0); }
    ShardId id() const { return own().id; }
    bool is_first() const { return id() == first_shard; }
    /// Returns whether this shard may change the directory (the cluster's nodes, shards and keys).
    bool keeps_directory() const { return is_first() && !own().is_recovering; }
    /// Returns the new version of the registry of nodes and shards after a change at log `index`.
    LogIndex version_at(LogIndex index) const { return directory_version(own().epoch, index); }
    bool is_paused(Stamp now) const { return now < own().pause_ends; }
    bool is_frozen() const;  // true while a split has begun and is not finished or cancelled
    bool is_retired() const;

    /// Returns the high bits of the message ids that this shard allocates.
    std::uint64_t message_prefix() const {
        return (is_first() ? group : id().value) << shard_shift;
    }
    /// Returns the queue id made of this shard's prefix and the queue's serial number, `counter`.
    std::uint64_t in_own_range(std::uint64_t counter) const;

    const ShardLayout& layout() const {
        const auto* row = layout_.find(0);
        return row ? *row : no_layout_;
    }
    ShardLayout& edit_layout();
    bool is_scaled() const { return layout().settings.replicas != 0; }
    bool is_live(ShardId shard) const;
    /// Returns whether the node has been removed from its shard, so that nothing need wait for it.
    bool is_released(NodeId node) const;
    bool has_several() const;  // true if there are several shards, planned ones included

    const Owners& owners() const { return owners_; }
    /// Merges queue owners from `others`; the higher shard id wins. Returns whether any changed.
    bool merge(const Owners& others);

    /// Returns whether this shard serves every queue and topic, so that it redirects no request.
    bool serves_all() const { return owners_.empty() && keeps_directory() && !is_frozen(); }
    /// Refuses a queue or topic that another shard owns (`moved`) or that is in transit (`moving`).
    std::optional<Refusal> objection_to(const OwnedName& name) const;
    std::optional<Refusal> objection_to(Namespace space, std::string_view name) const;
    bool serves(Namespace space, std::string_view name) const { return !objection_to(space, name); }
    /// Checks whether this shard can list its queues or topics in `space`. Refuses during a split
    /// or recovery, or if a shard that owns part of `space` is missing from a non-empty `asked`.
    std::optional<Refusal> objection_to_list(Namespace space,
                                             const std::vector<ShardId>& asked) const;
    /// Returns whether a split is moving queues of `space`, or has yet to delete those it moved.
    bool is_splitting(Namespace space) const;

    /// Loads this state from a checkpoint. Fails with `corrupt` if a row is damaged or missing.
    Status load(Rows& rows);
    std::uint64_t hash(std::uint64_t seed) const;

    const std::uint64_t group;  // the id of the log's Raft group, as stored in the checkpoint
    /// The parts received so far of an update of the cluster metadata, applied once it is complete.
    RowTable<DirectoryChange, shard_format> adopting;
    RowTable<std::string, shard_format> closers;  // who requested each pending namespace deletion
    RowTable<SharedUsage, ledger_format> usage_elsewhere;  // each other shard's quota usage
    Outboxes outboxes;  // messages bound for other shards; load() does not load them
    std::uint64_t layout_changes = 0, owner_changes = 0;  // change counters since this state loaded

private:
    bool is_waiting() const;

    RowTable<ShardRow, shard_format> own_;
    RowTable<ShardLayout, shard_format> layout_;
    RowTable<OwnerRow, shard_format> owner_rows_;
    Owners owners_;
    std::map<OwnedName, std::uint64_t> owner_numbers_;  // each queue's or topic's database row id
    const ShardRow no_row_{};
    const ShardLayout no_layout_{};
};

}  // namespace cmq::broker
