// node/monitor/health_survey.h: adds to the cluster's status what only each node knows: its free
// disk space, when its certificates expire, and the requests that it has refused.
//
// The request is a fixed marker. The reply has the fields of broker::NodeHealth, encoded as in
// base/fields.h; health_survey.cpp lists their order. It begins with the disk space and the expiry
// time, and each later release may append fields. Those of format 22 are marked, and are sent only
// once that format is in force.
//
// A node whose release does not know the request fails the call, and is shown without its health.
#pragma once

#include <optional>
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
/// Decodes a health_answer. Returns nothing if it is malformed.
std::optional<broker::NodeHealth> health_in(std::string_view answer);

}  // namespace cmq::node
