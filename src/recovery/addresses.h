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

/// The address and ports that the command has determined for the node.
struct AddressFacts {
    std::string own{};  // the address from which this machine reaches the cluster; empty: none
    std::uint16_t https_port = 0, peer_port = 0;
};

struct AddressPlan {
    std::string listen{};
    /// Both are empty if the node listens on all addresses, and nothing names one of them.
    std::string endpoint{}, peer_address{};
    std::vector<std::string> names{};  // for the certificate, besides those of the machine itself
    friend bool operator==(const AddressPlan&, const AddressPlan&) = default;
};

/// Returns the listen address that `plan_addresses` will choose, so callers can find free ports.
std::string listener_for(const std::optional<std::string>& listen, const std::string& own);

/// Chooses a node's listen address, advertised addresses and certificate names. An address that no
/// option gives is that of the listener. A wildcard is replaced by the first of: `facts.own`, the
/// host of the other advertised address, a name. errors  invalid.
Result<AddressPlan> plan_addresses(const AddressOptions& options, const AddressFacts& facts);

/// The address options of `cmq backup`, which apply to the first backup node.
struct BackupAddress {
    std::optional<std::string> listen{};
    std::uint16_t port = 0;  // 0: that of `peer_address`, or else any
    std::string peer_address{};
};
struct BackupPlan {
    std::string listen{}, peer_address{};
    std::uint16_t port = 0;
    friend bool operator==(const BackupPlan&, const BackupPlan&) = default;
};
/// Chooses the addresses of the backup node whose ports are `offset` above those of `options`.
/// `facts.peer_port` is used if `options` give no port. errors  invalid.
Result<BackupPlan> plan_backup_node(const BackupAddress& options, std::size_t offset,
                                    const AddressFacts& facts);

bool is_loopback_host(const std::string& host);

/// Returns `plan` with the host `to` wherever it has the host `from`. Other nodes cannot follow a
/// node to loopback, so such a move changes nothing.
AddressPlan with_host(AddressPlan plan, const std::string& from, const std::string& to);

}  // namespace cmq::cmd
