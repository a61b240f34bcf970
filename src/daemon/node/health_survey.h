// node/health_survey.h: adds to the cluster's status what only each node knows: its free disk
// space, when its certificates expire, and the requests that it has refused.
//
//     question   cluster::health_mark
//     answer     free bytes | reserve bytes | u8 disk low | ms of expiry; 0: no certificate
//                from format version 16: u8 clock stopped | u8 lacks files | pending faults |
//                count | the fields of each RecentRefusal
//
// Numbers are encoded as in base/bytes.h. A later release may append to the answer. A node of an
// earlier release fails the call, and is shown without its health.
#pragma once

#include <string_view>

#include "api/cluster.h"
#include "cluster/rpc/links.h"
#include "engine/engine.h"

namespace cmq::node {

/// Adds each node's health to `view`, by asking the nodes that are not down. Calls `done` once, on
/// any thread, when all have answered or at `deadline`. `links` (peer connections) may be null.
void survey_health(broker::ClusterView view, const broker::NodeHealth& own, cluster::Links* links,
                   Steady deadline, engine::Continuation done);

bool is_health_question(std::string_view request);
std::string health_answer(const broker::NodeHealth& own);

}  // namespace cmq::node
