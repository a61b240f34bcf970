// recovery/addresses.h: decides where a node listens, what it advertises, and which names its
// certificate has. `init`, `cluster join`, `cluster replace`, `backup` and `restore` all ask here.
// Nothing in this file looks at the machine or the network.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

/// The command-line options that set the addresses and certificate names of a node.
struct AddressOptions {
    std::optional<std::string> listen{};
    std::string advertise{}, peer_address{};
    std::vector<std::string> names{};
    bool no_advertise = false;
};

/// The detected IP address and the chosen ports of a node that is being set up.
struct AddressFacts {
    std::string own{};  // the address from which this machine reaches the cluster; empty: none
    std::uint16_t https_port = 0, peer_port = 0;
};

struct AddressPlan {
    std::string listen{};
    /// The advertised addresses; empty if the node listens on a wildcard and no host is known.
    std::string endpoint{}, peer_address{};
    std::vector<std::string> names{};  // extra host names for the certificate, beside the machine's
    friend bool operator==(const AddressPlan&, const AddressPlan&) = default;
};

/// Returns the listen address that `plan_addresses` will choose, so callers can find free ports.
std::string listener_for(const std::optional<std::string>& listen, const std::string& own);

/// Chooses a node's listen address, advertised addresses and certificate names. The client and peer
/// addresses default to the listen host. For a wildcard, they use `facts.own`, else the host of
/// whichever of the two is given, else one of `options.names`. Bad options fail with `invalid`.
Result<AddressPlan> plan_addresses(const AddressOptions& options, const AddressFacts& facts);

/// The address options of `cmq backup`, for the first of the nodes that it runs (one per shard).
struct BackupAddress {
    std::optional<std::string> listen{};
    std::uint16_t port = 0;  // 0: the port of `peer_address`, or else any free port
    std::string peer_address{};
};
struct BackupPlan {
    std::string listen{}, peer_address{};
    std::uint16_t port = 0;
    friend bool operator==(const BackupPlan&, const BackupPlan&) = default;
};
/// Chooses the addresses of one of the replicas that `cmq backup` runs. Adds `offset` to the ports
/// in `options`; with no port, uses `facts.peer_port`. A bad address or port fails with `invalid`.
Result<BackupPlan> plan_backup_node(const BackupAddress& options, std::size_t offset,
                                    const AddressFacts& facts);

bool is_loopback_host(const std::string& host);

/// Returns `plan` with the host `from` replaced by `to`. A change from a non-loopback host to a
/// loopback host is ignored, because other nodes could no longer reach this node.
AddressPlan with_host(AddressPlan plan, const std::string& from, const std::string& to);

}  // namespace cmq::cmd
