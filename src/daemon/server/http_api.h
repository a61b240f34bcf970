// server/http_api.h: the HTTP API: authenticates and decodes requests, encodes answers.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/route/keyring.h"
#include "net/serve/server.h"
#include "protocol/tcp.h"
#include "server/service.h"

namespace cmq::server {

/// Any thread. Outlives the servers that call it.
class HttpApi {
public:
    struct Options {
        std::chrono::seconds timestamp_window{300};  // 0: any timestamp
        /// Returns the addresses for TCP clients, none if there is no TCP port. `host` is the
        /// name by which the client knows this broker; may be empty.
        std::function<std::vector<std::string>(std::string_view host)> tcp_addresses{};
        std::function<protocol::NodeFacts(const auth::Key& caller)> describe_node{};
        std::string account_id{};  // in the envelopes of SNS; empty: the default
        bool development = false;
        std::string cluster{};  // its id, which clients behind a proxy sign
    };
    HttpApi(Options options, const cluster::Keyring& keyring, Service& service)
        : options_(std::move(options)), keyring_(keyring), service_(service) {}

    void on_request(net::Request&& request, net::Responder&& answer);
    /// Serves an action of the HTTP API in a TCP packet, from an authenticated client.
    void on_packet(net::Request&& request, net::Responder&& answer);

private:
    class FormExchange;
    class Client;
    class TcpClient;

    void begin(const std::shared_ptr<FormExchange>& exchange);

    const Options options_;
    const cluster::Keyring& keyring_;
    Service& service_;
};

}  // namespace cmq::server
