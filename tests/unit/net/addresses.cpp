#include "net/addresses.h"

#include <doctest/doctest.h>

#include <set>

#include "net/serve/server.h"
#include "tests/support/needs.h"

namespace {

using namespace cmq;
using namespace cmq::net;

}  // namespace

TEST_SUITE("unit/net") {
    SCENARIO("an endpoint is a scheme, a host and a port") {
        const auto url = [](std::string_view text) {
            const auto endpoint = Endpoint::parse(text);
            return endpoint ? endpoint->url() : endpoint.error().message;
        };
        CHECK(url("http://127.0.0.1:8080") == "http://127.0.0.1:8080");
        CHECK(url("http://broker/") == "http://broker:80");
        CHECK(url("https://broker") == "https://broker:443");
        CHECK(url("https://[::1]:9443/") == "https://[::1]:9443");
        CHECK(Endpoint::parse("https://[::1]:9443")->host == "::1");
        for (const auto* wrong :
             {"broker:80", "ftp://broker", "http://", "http://:80", "http://a:0", "http://a:65536",
              "http://a:b", "http://a/path", "http://user@a", "http://[::1:80", "http://a b"})
            CHECK_MESSAGE(!Endpoint::parse(wrong), wrong);
    }

    SCENARIO("private, local and reserved addresses are not public") {
        for (const auto* address : {"8.8.8.8", "93.184.216.34", "2606:2800:220:1::1",
                                    "::ffff:8.8.8.8", "2001:4860:4860::8888"})
            CHECK_MESSAGE(is_public_address(address), address);
        for (const auto* address : {"127.0.0.1",
                                    "10.1.2.3",
                                    "172.16.0.1",
                                    "192.168.1.1",
                                    "169.254.169.254",
                                    "100.64.0.1",
                                    "0.0.0.0",
                                    "224.0.0.1",
                                    "255.255.255.255",
                                    "192.0.2.1",
                                    "198.51.100.1",
                                    "203.0.113.1",
                                    "::1",
                                    "::",
                                    "fe80::1",
                                    "fd00::1",
                                    "ff02::1",
                                    "::ffff:10.0.0.1",
                                    "64:ff9b::a00:1",
                                    "2002:7f00:1::1",
                                    "2001:0:1::1",
                                    "2001:db8::1",
                                    "no address"})
            CHECK_MESSAGE(!is_public_address(address), address);
    }

    SCENARIO("free ports differ from each other and can be listened on") {
        const auto ports = free_ports("127.0.0.1", 3);
        REQUIRE(ports);
        CHECK(std::set(ports->begin(), ports->end()).size() == 3);
        for (const auto port : *ports) CHECK(*is_free_port("localhost", port));
        Loops loops{1};
        std::vector<std::unique_ptr<Server>> servers;
        for (const auto port : *ports) {
            auto server = Server::open(loops, {"127.0.0.1", port, {}, {}},
                                       [](const Request&, const Responder&) {});
            REQUIRE(server);
            servers.push_back(*std::move(server));
            CHECK_FALSE(*is_free_port("localhost", port));
        }
        CHECK(free_ports("localhost", 1));
        CHECK(free_ports("example.org", 1).error().code == Code::invalid);
    }

    SCENARIO("a port that was probed is free at once") {
        const auto ports = free_ports("127.0.0.1", 1);
        REQUIRE(ports);
        Loops loops{1};
        // Often, because it is a race with the thread of the loop.
        for (int round = 0; round < 20'000; ++round)
            REQUIRE(Server::probe(loops, {"127.0.0.1", ports->front(), {}, {}}));
    }

    SCENARIO("free ports are found for IPv6") {
        cmq::support::need_ipv6();
        CHECK(free_ports("::1", 1));
    }

    SCENARIO("an address to listen on, as people write it") {
        using List = std::vector<std::string>;
        CHECK(listen_addresses("127.0.0.2") == List{"127.0.0.2"});
        CHECK(listen_addresses("[::1]") == List{"::1"});
        CHECK(listen_addresses("::") == List{"::"});
        CHECK(listen_addresses("localhost") == List{"127.0.0.1", "::1"});
        for (const std::string none : {"", "[127.0.0.1]", "[::1", "127.0.0.1:80", "example.org"})
            CHECK_MESSAGE(!listen_addresses(none), none);
        CHECK(local_authority("[::1]", 80) == "[::1]:80");
        CHECK(local_authority("::", 80) == "127.0.0.1:80");
        CHECK(local_authority("localhost", 80) == "127.0.0.1:80");
    }
}
