// broker/shards/shards_state.h: what a state stores about shards: which one it is, the layout, and
// the owners of names. It has no rows until `cluster.replicas` is set. The rules of the commands
// are in apply/apply_shards.h.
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

struct ShardRow {
    ShardId id = first_shard;
    ShardEpoch epoch{};
    LogIndex version{};         // of the directory
    LogIndex layout_version{};  // at which the layout or the nodes last changed; first shard only
    std::optional<SplitRecord> split{};
    bool is_recovering = false;
    std::uint64_t pause_token = 0;  // of the latest PauseShard
    Stamp pause_ends{};             // 0: it has ended
    std::uint64_t owner_rows = 0;   // to notice a lost one
};

struct OwnerRow {
    OwnedName name{};
    ShardId shard{};
};

auto members(MaybeConst<ShardRow> auto& v) {
    return std::tie(v.id, v.epoch, v.version, v.layout_version, v.split, v.is_recovering,
                    v.pause_token, v.pause_ends, v.owner_rows);
}
auto members(MaybeConst<OwnerRow> auto& v) { return std::tie(v.name, v.shard); }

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
    /// Whether commands may change the directory. Otherwise this state only adopts it.
    bool keeps_directory() const { return is_first() && !own().is_recovering; }
    /// The version that the directory gets if the entry at `index` changes it.
    LogIndex version_at(LogIndex index) const { return directory_version(own().epoch, index); }
    bool is_paused(Stamp now) const { return now < own().pause_ends; }
    bool is_frozen() const;  // a split is undecided
    bool is_retired() const;

    /// The high bits of new message ids.
    std::uint64_t message_prefix() const {
        return (is_first() ? group : id().value) << shard_shift;
    }
    /// Returns `counter` in this shard's range of queue ids.
    std::uint64_t in_own_range(std::uint64_t counter) const;

    const ShardLayout& layout() const {
        const auto* row = layout_.find(0);
        return row ? *row : no_layout_;
    }
    ShardLayout& edit_layout();
    bool is_scaled() const { return layout().settings.replicas != 0; }
    bool is_live(ShardId shard) const;
    bool is_released(NodeId node) const;  // then nothing waits for it
    bool has_several() const;             // planned ones count

    const Owners& owners() const { return owners_; }
    bool merge(const Owners& others);  // see merge_owners

    /// Whether no name can meet an objection.
    bool serves_all() const { return owners_.empty() && keeps_directory() && !is_frozen(); }
    /// Returns `moved` or `moving` unless this shard serves the name now.
    std::optional<Refusal> objection_to(const OwnedName& name) const;
    std::optional<Refusal> objection_to(Namespace space, std::string_view name) const;
    bool serves(Namespace space, std::string_view name) const { return !objection_to(space, name); }
    /// The same for this shard's part of a list; `asked` is that of the Query.
    std::optional<Refusal> objection_to_list(Namespace space,
                                             const std::vector<ShardId>& asked) const;
    /// Whether a split that is frozen, or finished and not trimmed, has names of `space`.
    bool is_splitting(Namespace space) const;

    /// errors  corrupt: a row is damaged or missing.
    Status load(Rows& rows);
    std::uint64_t hash(std::uint64_t seed) const;

    const std::uint64_t group;                         // of the log, as in the state's row
    RowTable<DirectoryChange, shard_format> adopting;  // the commands before the last, from 0
    RowTable<std::string, shard_format> closers;  // Command::caller, by the namespace that closes
    RowTable<SharedUsage, ledger_format> usage_elsewhere;  // by shard
    Outboxes outboxes;  // `load` leaves it out: a repair can do without its rows
    std::uint64_t layout_changes = 0, owner_changes = 0;  // since this state was loaded

private:
    bool is_waiting() const;

    RowTable<ShardRow, shard_format> own_;
    RowTable<ShardLayout, shard_format> layout_;
    RowTable<OwnerRow, shard_format> owner_rows_;
    Owners owners_;
    std::map<OwnedName, std::uint64_t> owner_numbers_;  // of their rows
    const ShardRow no_row_{};
    const ShardLayout no_layout_{};
};

}  // namespace cmq::broker
