#include "engine/core/formats.h"

#include <algorithm>

#include "api/cluster.h"
#include "base/log.h"

namespace cmq::engine {

Status Formats::take(broker::FormatVersion in_force) {
    if (in_force == in_force_) return {};
    if (in_force > newest_) return tl::unexpected(broker::too_new(in_force, newest_));
    log::info("format_raised", {{"from", in_force_.value}, {"to", in_force.value}});
    in_force_ = in_force;
    return {};
}

bool Formats::heard(raft::NodeId node, broker::FormatVersion knows) {
    knows_[node] = knows;
    if (knows >= broker::oldest_served_format) return true;
    if (reported_.insert(node).second)
        log::error("peer_too_old",
                   {{"node", node.value},
                    {"newest_format", knows.value},
                    {"detail",
                     "it runs a release before 0.8.0 and is ignored. Stop all nodes, upgrade them, "
                     "and start them; or upgrade the cluster to 0.8.0 first"}});
    return false;
}

std::optional<broker::FormatVersion> Formats::known_by(raft::NodeId node) const {
    const auto said = knows_.find(node);
    if (said == knows_.end()) return {};
    return said->second;
}

/// A node that was not heard counts as one that knows only the oldest served version.
std::optional<broker::RaiseFormat> Formats::raise(const raft::GroupStatus& group,
                                                  const std::vector<broker::NodeEntry>& directory) {
    broker::RaiseFormat raise{newest_, {}};
    const auto take = [&](raft::NodeId node, bool is_heard) {
        const auto row = std::ranges::find(directory, node, &broker::NodeEntry::node);
        if (node == group.leader || (row != directory.end() && broker::is_following_node(*row)))
            return;
        const auto knows = is_heard ? known_by(node) : std::nullopt;
        raise.to = std::min(raise.to, knows.value_or(broker::oldest_format));
    };
    for (const auto& peer : group.peers) take(peer.id, peer.heard);
    for (const auto& node : directory) {
        take(node.node, true);
        raise.heard.push_back(node.node);
    }
    raise.to = std::max(raise.to, broker::oldest_served_format);
    if (raise.to <= in_force_) return {};
    is_rising_ = true;
    return raise;
}

}  // namespace cmq::engine
