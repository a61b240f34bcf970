// base/ids.h: ids as types of their own, and time as data. For the pure modules too.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>

namespace cmq {

template <class Tag>
struct Id {
    std::uint64_t value = 0;
    friend auto operator<=>(Id, Id) = default;
};

/// Position in a group's replicated log; the first entry has 1.
using LogIndex = Id<struct LogIndexTag>;

/// A node's number and incarnation (api/node_id.h); 0: nobody.
using NodeId = Id<struct NodeTag>;
/// A Raft group on nodes of its own (broker/shards.h); the first has 1. 0: none.
using ShardId = Id<struct ShardTag>;
/// How often a shard was continued from a single survivor.
using ShardEpoch = Id<struct ShardEpochTag>;

/// Wall time as data, UTC, whole milliseconds. Never read from a clock by a pure module.
using Stamp = std::chrono::sys_time<std::chrono::milliseconds>;

constexpr Stamp stamp_of(std::int64_t milliseconds) {
    return Stamp{std::chrono::milliseconds{milliseconds}};
}
constexpr std::int64_t milliseconds_of(Stamp stamp) { return stamp.time_since_epoch().count(); }

}  // namespace cmq

template <class Tag>
struct std::hash<cmq::Id<Tag>> {
    std::size_t operator()(cmq::Id<Tag> id) const noexcept {
        return std::hash<std::uint64_t>{}(id.value);
    }
};
