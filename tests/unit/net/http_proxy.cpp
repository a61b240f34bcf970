#include <doctest/doctest.h>

#include <future>

#include "net/call/http_client.h"
#include "tests/support/raw_server.h"

namespace {

using namespace cmq;

/// A client that checks addresses and allows all. The test plays the proxy, and the server behind.
struct ProxiedClient {
    ProxiedClient() {
        net::HttpClient::Options options;
        options.unreachable = net::HttpClient::Unreachable::fail_fast;
        options.connect_time = std::chrono::hours{1};
        options.refuses = [](const std::string&) { return std::string(); };
        options.proxy = net::Proxy{*net::Endpoint::parse(proxy.url()), "a:b"};
        client.emplace(*net::HttpClient::open(
            loops, {net::Scheme::http, "localhost", server.port()}, std::move(options)));
        net::HttpClient::Request request;
        request.timeout = std::chrono::hours{1};
        client->send(request, [this](auto response) { answer.set_value(std::move(response)); });
    }
    ~ProxiedClient() { loops.stop(); }

    support::RawServer proxy, server;
    std::promise<Result<net::HttpClient::Response>> answer;
    net::Loops loops{1};
    std::optional<net::HttpClient> client;
};

}  // namespace

TEST_SUITE("unit/net") {
    SCENARIO("proxy: it gets the address that was checked, not the name") {
        ProxiedClient here;
        const auto port = ':' + std::to_string(here.server.port());
        auto tunnel = here.proxy.accept();
        const auto asked = tunnel.read_request();
        CAPTURE(asked);
        CHECK((asked.starts_with("CONNECT 127.0.0.1" + port) ||
               asked.starts_with("CONNECT [::1]" + port)));
        CHECK(asked.ends_with("\r\nProxy-Authorization: Basic YTpi\r\n\r\n"));
        tunnel.write("HTTP/1.0 200 Connection established\r\n\r\n");
        CHECK(tunnel.read_request() == "GET / HTTP/1.1\r\nHost: localhost" + port + "\r\n\r\n");
        tunnel.write(support::plain_answer("thanks"));
        const auto response = here.answer.get_future().get();
        REQUIRE(response);
        CHECK(response->body == "thanks");
    }

    SCENARIO("proxy: nothing is sent if it refuses the tunnel") {
        ProxiedClient here;
        auto tunnel = here.proxy.accept();
        tunnel.read_request();
        tunnel.write("HTTP/1.1 407 Who are you\r\nContent-Length: 0\r\n\r\n");
        const auto response = here.answer.get_future().get();
        REQUIRE_FALSE(response);
        CHECK(response.error().code == Code::unreachable);
        CHECK(response.error().message.ends_with("407; check the proxy credentials"));
        CHECK(tunnel.read_request().empty());
    }
}
