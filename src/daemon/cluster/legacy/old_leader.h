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

/// A mix-in for calls that began as signed HTTP requests. Only such calls can be relayed to a
/// leader of an older release; any other call is refused as not_leader.
class Relayable {
public:
    virtual const net::Request& signed_request() const = 0;
    /// Sends the leader's HTTP response on to the client, and tells `written` whether it was sent.
    virtual void pass_on(net::Response response, std::function<void(bool)> written) = 0;

protected:
    ~Relayable() = default;
};

/// Checks that a request to join the cluster can reach the leader. Fails with `invalid` if the
/// leader is another node, and may run a release too old to read the forwarded request.
Status check_join_is_routable(broker::FormatVersion in_force, bool is_led_elsewhere);

}  // namespace cmq::cluster
