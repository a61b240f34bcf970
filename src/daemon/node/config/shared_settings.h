// node/config/shared_settings.h: the settings of cmq.yaml that affect a leader's decisions. They
// must be equal on all nodes, or a failover changes the cluster's behaviour.
#pragma once

#include <map>
#include <string>

#include "node/config/options.h"

namespace cmq::node {

/// Stands for any path when nodes compare their settings, as paths may differ between machines.
inline constexpr auto some_file = "FILE";

/// Returns the settings that all nodes must share, by key, in cmq.yaml syntax; empty if unset.
std::map<std::string, std::string> shared_settings(const Options& options);

}  // namespace cmq::node
