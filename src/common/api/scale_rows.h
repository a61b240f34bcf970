// api/scale_rows.h: the settings of `cmq cluster set` with their limits, and the names of node
// roles and of the stages of shards and shard splits. The state machine, the API and the command
// line all use these tables.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "api/cluster.h"
#include "api/limits.h"
#include "api/traits.h"

namespace cmq::broker {

/// Changes the cluster's replication and shard-splitting settings (`cmq cluster set`). The first
/// shard, which holds the cluster's metadata, applies it. Omitted settings keep their values.
struct SetScale {
    std::optional<std::int64_t> replicas{}, heal_after{}, rezone_after{};
    std::optional<std::int64_t> split_at_disk{}, split_at_load{}, split_load_for{}, copy_rate{};
    Traits traits() const {
        return Traits(shard_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

struct ScaleRow {
    enum class Unit : std::uint8_t { count, seconds, bytes };

    std::optional<std::int64_t> SetScale::*change;
    std::int64_t ScaleSettings::*value;
    std::int64_t least, most;
    Unit unit;
    const char* name;    // the setting's parameter name in the HTTP API
    const char* key;     // the setting's key in JSON output
    const char* option;  // the setting's command-line option in `cmq cluster set`
    const char* limits;  // the valid range, worded for an error message
    const char* help;
};

inline constexpr std::array scale_rows{
    ScaleRow{&SetScale::replicas, &ScaleSettings::replicas, 3, 5, ScaleRow::Unit::count, "replicas",
             "replicas", "--replicas", "3 or 5", "nodes in each shard; further nodes are spares"},
    ScaleRow{&SetScale::heal_after, &ScaleSettings::heal_after, 1, year, ScaleRow::Unit::seconds,
             "healAfterSeconds", "heal_after", "--heal-after", "1 second to 365 days",
             "replace a replica that has been silent for this long"},
    ScaleRow{&SetScale::rezone_after, &ScaleSettings::rezone_after, 1, year,
             ScaleRow::Unit::seconds, "rezoneAfterSeconds", "rezone_after", "--rezone-after",
             "1 second to 365 days",
             "move a replica to a better zone once a spare there has been up for this long; "
             "by default, only a node that was lost waits"},
    ScaleRow{&SetScale::split_at_disk, &ScaleSettings::split_at_disk, 0, 100, ScaleRow::Unit::count,
             "splitAtDiskPercent", "split_at_disk", "--split-at-disk", "0 to 100",
             "split a shard that fills this percentage of a disk (0: never)"},
    ScaleRow{&SetScale::split_at_load, &ScaleSettings::split_at_load, 0, 100, ScaleRow::Unit::count,
             "splitAtLoadPercent", "split_at_load", "--split-at-load", "0 to 100",
             "split a shard whose leader is busy for this percentage of its time (0: never)"},
    ScaleRow{&SetScale::split_load_for, &ScaleSettings::split_load_for, 1, year,
             ScaleRow::Unit::seconds, "splitLoadForSeconds", "split_load_for", "--split-load-for",
             "1 second to 365 days", "how long that load must last"},
    ScaleRow{&SetScale::copy_rate, &ScaleSettings::copy_rate, 1'024, std::int64_t{1} << 40,
             ScaleRow::Unit::bytes, "copyRateBytes", "copy_rate", "--copy-rate",
             "1 KiB to 1 TiB a second", "bytes per second that a split copies to each new node"}};

inline std::string_view name_of(Duty duty) {
    constexpr std::array names{"spare", "incoming", "replica", "leaving", "released"};
    const auto at = static_cast<std::size_t>(duty);
    return at < names.size() ? names[at] : "unknown";
}

inline std::string_view name_of(ShardStage stage) {
    constexpr std::array names{"planned", "live", "abandoned", "removed"};
    const auto at = static_cast<std::size_t>(stage);
    return at < names.size() ? names[at] : "unknown";
}

inline std::string_view name_of(SplitStage stage) {
    constexpr std::array names{"unknown", "frozen", "cancelled", "finished", "trimmed", "retired"};
    const auto at = static_cast<std::size_t>(stage);
    return at < names.size() ? names[at] : "unknown";
}

}  // namespace cmq::broker
