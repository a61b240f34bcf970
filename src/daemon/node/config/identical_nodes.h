// node/config/identical_nodes.h: the settings that let all nodes of a cluster share one cmq.yaml.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/options.h"

namespace cmq::config {

/// Adds a seed node's address. errors  invalid: not host:port, a duplicate, or too many seeds.
Status add_seed(std::vector<std::string>& seeds, const std::string& text);
/// Validates a node name: 1 to 253 letters, digits, '-', '_' and '.'. errors  invalid.
Result<std::string> parse_node_name(const std::string& text);
/// Returns `text` with `name` in place of each {name}.
std::string with_name(std::string text, std::string_view name);

/// Returns whether a node with these settings from cmq.yaml issues its own server certificate.
bool issues_certificate(const node::Options& options);
/// Checks the settings that seed nodes require. errors  invalid: one is missing or has no effect.
Status check_seed_settings(const node::Options& options);

/// Fills in what differs from node to node: the name, the addresses and the files of its own
/// certificate. Call it last, once the data directory and the ports are known. `name`, unless it is
/// empty, takes the place of cluster.name; `more_names` are added to tls.names.
/// errors  invalid.
Status apply_to_this_node(node::Options& options, const std::string& name,
                          const std::vector<std::string>& more_names);

}  // namespace cmq::config
