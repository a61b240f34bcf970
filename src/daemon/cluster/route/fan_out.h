// cluster/route/fan_out.h: calls that need answers from several shards. It does no I/O itself.
//
//     lists                       merged in the order that a single state would give
//     audit log, trace, usage     merged from all shards that may have any
//     outboxes, a key's links     merged likewise; the answer names the shards that are missing
//     the view of a queue         gains the queue's dead-letter sources in other shards
//     the view of a subscription  says whether its queue in another shard is missing
//     a reference to a queue      is checked by queries before its command is sent
//     the removal of a node       first from its shard, then from the cluster's registry
//     activity                    is read twice, to find a moment at which all shards were idle
//     a move of the clock         is applied in every shard
//
// A key's links are the subscriptions, schedules and dead-letter settings that the key has set up.
// An outbox is a queue of messages for another shard.
//
// The shards are read one by one, so the result is not a consistent snapshot.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "cluster/route/call.h"
#include "cluster/route/shard_route.h"
#include "engine/core/request.h"

namespace cmq::cluster {

/// Returns whether `call` involves several shards, and so must go through `fan_out`.
bool needs_fan_out(const ShardRoutes& routes, const Call& call);

struct FanOutPorts {
    const ShardRoutes* routes = nullptr;
    const Clock* clock = nullptr;
    /// Sends a call to a single shard. The continuation runs once, on any thread.
    std::function<void(Call, engine::Continuation)> ask{};
    /// Called once, with the client's answer. No answer means that the cross-shard checks passed,
    /// and the call must now go to its shard. This callback keeps the call's data alive.
    std::function<void(const std::optional<broker::Answer>&)> done{};
};

void fan_out(FanOutPorts ports, std::shared_ptr<const Call> call);

}  // namespace cmq::cluster
