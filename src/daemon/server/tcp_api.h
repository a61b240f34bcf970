// server/tcp_api.h: CMQ's TCP protocol: a client signs once for its connection, and gets answers in
// any order.
#pragma once

#include <memory>
#include <string>

#include "cluster/route/keyring.h"
#include "net/serve/server.h"
#include "server/check_backs.h"
#include "server/http_api.h"
#include "server/service.h"

namespace cmq::server {

/// Any thread. Outlives the servers that call it.
class TcpApi {
public:
    TcpApi(std::string cluster, const cluster::Keyring& keyring, Service& service, HttpApi& actions,
           CheckBacks& check_backs)
        : cluster_(std::move(cluster)),
          keyring_(keyring),
          service_(service),
          actions_(actions),
          check_backs_(check_backs) {}

    void on_request(net::Request&& request, net::Responder&& answer);

private:
    class Exchange;

    void authenticate(const std::shared_ptr<Exchange>& exchange);

    const std::string cluster_;  // its name
    const cluster::Keyring& keyring_;
    Service& service_;
    HttpApi& actions_;
    CheckBacks& check_backs_;
};

}  // namespace cmq::server
