// cluster/legacy/old_leader.h: forwards requests to a leader that runs an older release.
//
// Before format version 5, a leader takes only the client's original HTTP request, and returns the
// response (cluster/legacy/relay.h). The router calls this code through Router::relay.
#pragma once

#include <functional>

#include "api/format_version.h"
#include "base/result.h"
#include "net/client_types.h"

namespace cmq::cluster {

/// A mix-in for client requests that arrived as signed HTTP. Only these can be relayed to a leader
/// that runs an older release; any other request is refused as not_leader.
class Relayable {
public:
    virtual const net::Request& signed_request() const = 0;
    /// Sends the leader's HTTP response on to the client, and tells `written` whether it was sent.
    virtual void pass_on(net::Response response, std::function<void(bool)> written) = 0;

protected:
    ~Relayable() = default;
};

/// Checks that a request to join the cluster can reach the leader. Fails with `invalid` if another
/// node is the leader and `in_force` is below format version 5: that node may not understand it.
Status check_join_is_routable(broker::FormatVersion in_force, bool is_led_elsewhere);

}  // namespace cmq::cluster
