// cluster/route/fan_out.h: calls that need answers from several shards. It does no I/O itself.
//
//     lists                       merged in the order that a single state would give
//     audit log, trace, usage     merged from all shards that may have any
//     outboxes, a key's links     the same; the answer names the shards that it lacks
//     the view of a queue         gets the sources of dead letters that other shards have
//     that of a subscription      says whether its queue in another shard is missing
//     a link to another queue     is checked by queries before its command is sent
//     the removal of a node       first from its shard, then from the directory
//     activity                    is read twice, to find a moment at which all were idle
//     a move of the clock         in every shard
//
// The parts are read one by one, not at the same instant.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "cluster/route/call.h"
#include "cluster/route/shard_route.h"
#include "engine/core/request.h"

namespace cmq::cluster {

/// Whether `call` must go through `fan_out`.
bool needs_fan_out(const ShardRoutes& routes, const Call& call);

struct FanOutPorts {
    const ShardRoutes* routes = nullptr;
    const Clock* clock = nullptr;
    /// Takes a call to its one shard. It is answered once, on any thread.
    std::function<void(Call, engine::Continuation)> ask{};
    /// Gets the answer for the client, once; nothing: the call is checked, and must now be sent
    /// itself. It keeps alive what the call points into.
    std::function<void(const std::optional<broker::Answer>&)> done{};
};

void fan_out(FanOutPorts ports, std::shared_ptr<const Call> call);

}  // namespace cmq::cluster
