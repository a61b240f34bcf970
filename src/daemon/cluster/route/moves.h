// cluster/route/moves.h: moves messages (a drain or redrive) to queues that may be in other shards.
//
//     ask the targets for capacity ──► move that many into outboxes ──► wait until they arrive
//
// The client gets the same answer as without shards, and messages that do not fit stay in the
// source, in order. If a target fills up meanwhile, the refused messages return to the source.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include "cluster/route/fan_out.h"

namespace cmq::cluster {

using RunLater = std::function<void(std::chrono::milliseconds pause, std::function<void()> task)>;

bool may_move_between_shards(const ShardRoutes& routes, const Call& call);
void move_between_shards(FanOutPorts ports, RunLater later, std::shared_ptr<const Call> call);

}  // namespace cmq::cluster
