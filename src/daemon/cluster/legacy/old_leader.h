// cluster/legacy/old_leader.h: forwarding to a leader that may be older than broker::call_format.
//
// Such a leader cannot read calls. It takes the client's HTTP request as it came, and returns the
// response (cluster/legacy/relay.h). The router gets here through Router::relay.
#pragma once

#include <functional>

#include "api/format_version.h"
#include "base/result.h"
#include "net/client_types.h"

namespace cmq::cluster {

/// A second base class for an errand that began as a signed HTTP request. Only those can be
/// relayed; any other is refused as not_leader.
class Relayable {
public:
    virtual const net::Request& signed_request() const = 0;
    /// Called instead of Errand::answered. `written` is told whether the response went out.
    virtual void pass_on(net::Response response, std::function<void(bool)> written) = 0;

protected:
    ~Relayable() = default;
};

/// errors  invalid: the request to join would have to be forwarded, and an old leader cannot read
///         it.
Status check_join_is_routable(broker::FormatVersion in_force, bool is_led_elsewhere);

}  // namespace cmq::cluster
