#include "client/connection.h"

#include <doctest/doctest.h>

#include <future>
#include <optional>

#include "base/clock.h"
#include "client/client.h"
#include "net/serve/server.h"
#include "tests/support/await.h"
#include "tests/support/fake_broker.h"
#include "tests/support/raw_server.h"
#include "tests/support/temporary.h"

using namespace cmq;
using namespace cmq::client;
using namespace std::chrono_literals;

namespace {

constexpr auto* done = R"({"code":0,"message":"","requestId":"1"})";
/// As a broker says it, not a proxy before it.
constexpr auto* refusal =
    "HTTP/1.1 503 Busy\r\nContent-Length: 16\r\nConnection: close\r\n\r\n{\"error\":\"busy\"}";

std::shared_ptr<net::Tls> make_tls(const support::TemporaryDirectory& directory) {
    const auto now = SystemClock().wall();
    const auto authority = net::make_authority("test CA", now);
    REQUIRE(authority);
    const auto issued = net::issue_certificate(*authority, {"127.0.0.1"}, now);
    REQUIRE(issued);
    directory.write("ca.pem", authority->certificate);
    const auto loaded = net::Tls::load(directory.write("chain.pem", issued->certificate),
                                       directory.write("key.pem", issued->key));
    REQUIRE(loaded);
    return *loaded;
}

/// Says `done` to everything.
std::unique_ptr<net::Server> serve(net::Loops& loops, net::Server::Options options) {
    auto server = net::Server::open(
        loops, std::move(options), [](const net::Request&, const net::Responder& answer) {
            answer.send({.status = 200, .content_type = "application/json", .body = done});
        });
    REQUIRE(server);
    return std::move(*server);
}

}  // namespace

TEST_SUITE("unit/client") {
    TEST_CASE("a broker that ends idle connections is asked on a new one, over TLS, too") {
        const support::TemporaryDirectory directory;
        net::Loops loops(1);
        for (const bool secure : {true, false}) {
            CAPTURE(secure);
            const auto server = serve(loops, {.tls = secure ? make_tls(directory) : nullptr,
                                              .limits = {.idle_time = 1s}});
            auto connection =
                Connection::open({secure, "127.0.0.1", server->port()},
                                 {.ca_file = secure ? directory.path() / "ca.pem" : ""});
            REQUIRE(connection);
            REQUIRE(connection->post("a=b", {60s}));
            support::await("the idle connection to be closed",
                           [&] { return server->counts().connections == 0; });
            CHECK(connection->post("a=b", {60s}));
            CHECK(server->counts().accepted == 2);
        }
    }

    TEST_CASE("a connection that was idle for too long is not used again") {
        support::FakeBroker broker;
        auto connection = Connection::open({false, "127.0.0.1", broker.port()}, {.idle_time = 0ms});
        REQUIRE(connection);
        REQUIRE(connection->post("a=b", {60s}));
        REQUIRE(connection->post("a=b", {60s}));
        CHECK(broker.connections() == 2);
    }

    TEST_CASE("a broker that answered before is waited for while it restarts") {
        net::Loops loops(1);
        auto first_loops = std::make_unique<net::Loops>(1);
        auto restarting = serve(*first_loops, {});
        net::Server::Options again;
        again.port = restarting->port();
        support::RawServer other;
        auto client = Client::open(
            {.endpoints = "http://127.0.0.1:" + std::to_string(again.port) + ',' + other.url(),
             .signer = {"AKIDTEST", "key"},
             .patience = 1h});
        REQUIRE(client);
        REQUIRE(client->purge_queue("orders"));
        restarting.reset();
        first_loops.reset();  // then all its connections are closed
        // The other one is asked once the first cannot be reached.
        const auto stopping = std::async(std::launch::async, [&] {
            auto asked = other.accept();
            asked.read_request();
            restarting = serve(loops, again);
            asked.write(refusal);
        });
        CHECK(client->purge_queue("orders"));
    }

    TEST_CASE("a broker that has too much to do is asked again") {
        support::RawServer busy;
        auto client =
            Client::open({.endpoints = busy.url(), .signer = {"AKIDTEST", "key"}, .patience = 1h});
        REQUIRE(client);
        auto purged = std::async(std::launch::async, [&] { return client->purge_queue("orders"); });
        {
            auto asked = busy.accept();
            asked.read_request();
            asked.write(refusal);
        }
        auto asked = busy.accept();
        asked.read_request();
        asked.write(support::plain_answer(done));
        CHECK(purged.get());
    }
}
