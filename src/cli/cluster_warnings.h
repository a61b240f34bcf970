// cli/cluster_warnings.h: risks in a cluster that both `cluster status` and `doctor` report.
#pragma once

#include <string>
#include <vector>

#include "client/messages.h"

namespace cmq::cmd {

struct ClusterWarning {
    std::string kind;  // for programs: never changes
    std::string what;
    std::string why;     // it matters
    std::string remedy;  // what to type
};

/// Returns the zones without which some shard has no quorum, sorted; "" stands for the nodes that
/// name no zone. Empty for a single node, and if no node names a zone.
std::vector<std::string> critical_zones(const client::ClusterDetails& cluster);

std::size_t spares_up(const client::ClusterDetails& cluster);

/// Returns a warning for each replica that differs, each critical zone, and each shard that does
/// not serve or lacks replicas.
std::vector<ClusterWarning> warnings_about(const client::ClusterDetails& cluster);

}  // namespace cmq::cmd
