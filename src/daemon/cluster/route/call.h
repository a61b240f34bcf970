// cluster/route/call.h: what a client asks of the cluster, whichever API it uses.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>
#include <variant>

#include "api/cluster.h"
#include "auth/verify.h"
#include "base/clock.h"
#include "broker/command.h"
#include "broker/track.h"
#include "engine/core/cluster_request.h"

namespace cmq::cluster {

/// Owns none of its texts: the caller keeps them alive.
struct Call {
    std::variant<broker::Command, broker::Query, engine::ClusterRequest, broker::TestSubscription,
                 broker::QueryTrack>
        what;
    std::optional<std::chrono::seconds> wait{};  // of a receive; nothing: as the queue says
    std::string_view remote{};                   // address:port of the client
    std::string_view key{};                      // id of the client's key; empty: from a node
    auth::Key client{};                          // that key; it does not cross between nodes
    // These do not cross either.
    ShardId shard{};  // that must serve it; 0: the owner of its name, or else the first
    std::optional<Steady> deadline{};  // nothing: as long as a client may wait

    broker::SharedLabel label{};  // of a receive
};

/// Returns null if `call` is not a receive.
inline const broker::Receive* receive_in(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command ? std::get_if<broker::Receive>(&command->action) : nullptr;
}

}  // namespace cmq::cluster
