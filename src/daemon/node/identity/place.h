// node/identity/place.h: where a node is, as the cluster's directory tells the others.
#pragma once

#include <optional>
#include <string_view>

#include "base/result.h"
#include "net/frames/frames.h"

namespace cmq::node {

/// Parses host:port or [v6]:port. Returns nothing for anything else.
std::optional<net::PeerAddress> peer_address_of(std::string_view text);

/// Each may be empty: there are defaults.
struct Place {
    std::string_view peer_address, endpoint, zone;
};
/// errors  invalid: too long, not plain ASCII, or a peer address that is not host:port.
Status check_place(const Place& place);

}  // namespace cmq::node
