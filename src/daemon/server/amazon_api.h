// server/amazon_api.h: serves clients of SQS and SNS, by carrying out the turns of an
// amazon::Conversation for each request.
#pragma once

#include <optional>

#include "amazon/conversation.h"
#include "cluster/route/keyring.h"
#include "net/serve/server.h"
#include "server/service.h"

namespace cmq::server {

/// Any thread. Outlives the servers that call it; the loops must have stopped before it ends.
class AmazonApi {
public:
    AmazonApi(amazon::Options options, const cluster::Keyring& keyring, Service& service,
              net::Loops& loops)
        : options_(std::move(options)), keyring_(keyring), service_(service), loops_(loops) {}

    static bool is_for(const net::Request& request);
    /// The same, but in development also for a request that has neither a signature nor a version.
    bool takes(const net::Request& request) const;
    /// Returns the response if it is the CORS preflight request of an allowed origin.
    std::optional<net::Response> preflight(const net::Request& request) const;
    /// Whether a browser sent it for a host name that its owner may have pointed at this machine
    /// (amazon/browsers.h). Over TLS the certificate rules that out.
    bool may_be_rebound(const net::Request& request) const;
    void on_request(net::Request&& request, net::Responder&& answer);
    const amazon::Options& options() const { return options_; }

private:
    class Visit;
    class Part;

    const amazon::Options options_;
    const cluster::Keyring& keyring_;
    Service& service_;
    net::Loops& loops_;
};

}  // namespace cmq::server
