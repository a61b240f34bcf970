// node/health_survey.h: adds to a view of the cluster what only each node knows: the space on its
// disk, when its certificates expire, and what it refuses.
//
//     question   cluster::health_mark
//     answer     free bytes | reserve bytes | u8 disk low | ms of expiry; 0: no certificate
//                since version 16: u8 clock stopped | u8 lacks files | pending faults | count |
//                the fields of each RecentRefusal
//
// Numbers as in base/bytes.h. A later release may append to the answer. A node of an earlier
// release fails the call, and is shown without its health.
#pragma once

#include <string_view>

#include "api/cluster.h"
#include "cluster/rpc/links.h"
#include "engine/engine.h"

namespace cmq::node {

/// Asks the other nodes of `view` that are not down, and calls `done` once, on any thread, when all
/// have answered or `deadline` has passed. `links` null: there are no others.
void survey_health(broker::ClusterView view, const broker::NodeHealth& own, cluster::Links* links,
                   Steady deadline, engine::Continuation done);

bool is_health_question(std::string_view request);
std::string health_answer(const broker::NodeHealth& own);

}  // namespace cmq::node
