// cluster/route/fan_out.h: serves client requests that involve several shards. It does no I/O.
//
//   - Lists, the audit log, message traces and usage are merged from the shards that may have any.
//   - Two more lists are merged: messages in transit between shards, and resources created with a
//     given access key. If a shard does not respond, these two lists name it instead of failing.
//   - A queue's description includes the queues in other shards that dead-letter to it.
//   - A subscription's description says whether its target queue in another shard is missing.
//   - A command that names a target queue, such as a dead-letter queue, has that target checked.
//   - A node is removed first from its shard, then from the cluster's list of nodes.
//   - A check that the cluster is idle asks twice, to prove that all shards were idle at once.
//   - A request to advance the broker's clock, for testing, goes to every shard.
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
    /// Called once, with the answer for the client. nullopt means that the cross-shard checks
    /// passed, and the request must now be routed as usual. The callback owns the request's data.
    std::function<void(const std::optional<broker::Answer>&)> done{};
};

void fan_out(FanOutPorts ports, std::shared_ptr<const Call> call);

}  // namespace cmq::cluster
