// cluster/route/moves.h: a drain or redrive whose targets may be in other shards.
//
//     ask the targets what they take ──► move that much into outboxes ──► wait until it has arrived
//
// So the client gets the answer of a single broker, and what does not fit keeps its place in the
// source. If a target fills up meanwhile, the last step takes back what it has refused.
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
