// client/packet_connection.h: a Connection to an endpoint that speaks CMQ's TCP protocol.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "client/connection.h"
#include "client/exchange.h"
#include "net/call/http_client.h"
#include "net/loops.h"

namespace cmq::client {

class PacketConnection {
public:
    PacketConnection(const Endpoint& endpoint, const Connection::Options& options)
        : endpoint_(endpoint), options_(options) {}

    /// As Connection's.
    Result<Connection::Answer> post(net::HttpClient::Request request,
                                    const Connection::Limit& limit);
    void cancel();
    bool is_open() const { return http_ && Time::clock::now() - used_at_ < options_.idle_time; }
    bool is_connecting();
    bool abandon();
    void close();

private:
    using Time = std::chrono::steady_clock::time_point;

    Status connect();
    Result<Connection::Answer> finish(Exchange& exchange, const Connection::Limit& limit);
    tl::unexpected<Error> not_connected(const Exchange& exchange);
    Result<Connection::Answer> answer_in(Exchange& exchange) const;

    const Endpoint& endpoint_;
    const Connection::Options& options_;
    std::optional<net::Loops> loops_;
    std::optional<net::HttpClient> http_;  // nothing: the next request connects
    Time used_at_{};
    std::mutex mutex_;
    std::shared_ptr<Exchange> present_;
};

}  // namespace cmq::client
