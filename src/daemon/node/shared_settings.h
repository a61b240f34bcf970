// node/shared_settings.h: the settings of cmq.yaml by which a leader decides. All nodes need the
// same, or a failover changes the rules.
#pragma once

#include <map>
#include <string>

#include "node/options.h"

namespace cmq::node {

/// Stands for any path: files stay on their machine, and may have another name on each.
inline constexpr auto some_file = "FILE";

/// Returns the value of each by its key, as cmq.yaml takes it; empty if it is not set.
std::map<std::string, std::string> shared_settings(const Options& options);

}  // namespace cmq::node
