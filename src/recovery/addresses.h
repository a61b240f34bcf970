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

/// The options of the same names.
struct AddressOptions {
    std::optional<std::string> listen{};
    std::string advertise{}, peer_address{};
    std::vector<std::string> names{};
    bool no_advertise = false;
};

/// What the command has found out.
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

/// The first step of `plan_addresses`, for callers that must look for free ports there.
std::string listener_for(const std::optional<std::string>& listen, const std::string& own);

/// An address that no option gives is that of the listener. A wildcard is replaced by the first of:
/// `facts.own`, the host of the other advertised address, a name. errors  invalid.
Result<AddressPlan> plan_addresses(const AddressOptions& options, const AddressFacts& facts);

/// The options of `cmq backup`. They are for its first node.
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
/// `plan_addresses` for the backup node whose ports are `offset` above those of the options.
/// `facts.peer_port` is used if they give none. errors  invalid.
Result<BackupPlan> plan_backup_node(const BackupAddress& options, std::size_t offset,
                                    const AddressFacts& facts);

bool is_loopback_host(const std::string& host);

/// Returns `plan` with the host `to` wherever it has the host `from`. Other nodes cannot follow a
/// node to loopback, so such a move changes nothing.
AddressPlan with_host(AddressPlan plan, const std::string& from, const std::string& to);

}  // namespace cmq::cmd
