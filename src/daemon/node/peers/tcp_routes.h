// node/peers/tcp_routes.h: the addresses that a TCP client gets when it asks for a route.
//
// The public client tries all addresses of its route, but asks for a new route at one node only. To
// survive the loss of that node it must know the others beforehand. Their TCP ports are not in the
// directory, so each node tells the others its address again and again; one that is silent drops
// out.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "net/loops.h"
#include "node/peers/neighbours.h"

namespace cmq::node {

/// Any thread.
class TcpRoutes {
public:
    explicit TcpRoutes(const Clock& clock) : clock_(clock) {}

    /// This node takes TCP connections at `port`. `host`: as it advertises itself; an IPv6 address
    /// has brackets.
    void open(std::string host, std::uint16_t port);
    /// Tells the other nodes so, until the loops stop.
    void announce(net::Loops& loops, Neighbours& neighbours);
    /// Returns whether `request`, from another node, was its announcement.
    bool hear(std::string_view request);

    /// Returns this node's address first; none if it has no TCP port. `host` is the name by which
    /// the client knows this node, or empty. With a name other than the advertised one the client
    /// may be in another network, so it gets no other nodes.
    std::vector<std::string> addresses(std::string_view host);

private:
    const Clock& clock_;
    std::mutex mutex_;
    std::string host_;
    std::uint16_t port_ = 0;                // 0: not open
    std::map<std::string, Steady> others_;  // when each was last announced
};

}  // namespace cmq::node
