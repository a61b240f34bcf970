// recovery/own_address.h: finds this machine's address, and lets a node that has joined or was
// restored start at an address other than the one in its cmq.yaml.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/options.h"
#include "store/files.h"

namespace cmq::cmd {

/// Returns the address from which this machine reaches the first of these peers that is not at a
/// loopback address; empty if it reaches none.
std::string address_towards_peers(const std::vector<std::string>& peer_addresses);
bool is_own_address(const std::string& host);

/// Records the address that a new cmq.yaml was made from, and whether it was detected or given.
Status record_address(store::Files& files, const std::filesystem::path& data,
                      const std::string& host, bool is_detected);

/// If the node's detected address is gone, changes the addresses in `options` that were made from
/// it, and the node's certificate. Any other node that listens elsewhere only gets a warning.
/// `configured` is `listen` in cmq.yaml.
Status follow_address(store::Files& files, node::Options& options, const std::string& configured);

}  // namespace cmq::cmd
