// recovery/own_address.h: finds this machine's address, and lets a node that has joined or was
// restored start at an address other than the one in its cmq.yaml.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/options.h"
#include "store/files.h"

namespace cmq::cmd {

/// Returns the address from which this machine reaches the first of these peers that is not at a
/// loopback address; empty if it reaches none.
std::string address_towards_peers(const std::vector<std::string>& peer_addresses);
bool is_own_address(const std::string& host);

/// Saves the `host` used for a new cmq.yaml, and whether it was auto-detected or given by the user.
Status record_address(store::Files& files, const std::filesystem::path& data,
                      const std::string& host, bool is_detected);

/// If the node's auto-detected IP address is no longer this machine's, puts the new address into
/// `options` and the node's certificate. Otherwise only warns if the node listens on an address
/// other than its recorded one. `configured` is `listen` in cmq.yaml.
Status follow_address(store::Files& files, node::Options& options, const std::string& configured);

}  // namespace cmq::cmd
