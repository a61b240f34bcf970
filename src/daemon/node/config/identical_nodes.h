// node/config/identical_nodes.h: the settings that let all nodes of a cluster share one cmq.yaml.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/config/options.h"

namespace cmq::config {

/// Adds a seed node's host:port. Fails with `invalid` if it is malformed, repeated or one too many.
Status add_seed(std::vector<std::string>& seeds, const std::string& text);
/// Fails with `invalid` unless `text` is a node name: 1 to 253 letters, digits, '-', '_' and '.'.
Result<std::string> parse_node_name(const std::string& text);
/// Returns `text` with `name` in place of each {name}.
std::string with_name(std::string text, std::string_view name);

/// Returns whether a node with these settings from cmq.yaml issues its own server certificate.
bool issues_certificate(const node::Options& options);
/// Fails with `invalid` if cluster.seeds or tls.names is set without the settings that it needs.
Status check_seed_settings(const node::Options& options);

/// Fills in the options that differ between nodes: the name, addresses and certificate paths. Call
/// this function last, once the data directory and the ports are known. A non-empty `name` replaces
/// cluster.name; `more_names` are added to tls.names. Fails with `invalid` for a malformed name.
Status apply_to_this_node(node::Options& options, const std::string& name,
                          const std::vector<std::string>& more_names);

}  // namespace cmq::config
