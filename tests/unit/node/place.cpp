#include "node/identity/place.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace cmq::node;

TEST_SUITE("unit/node") {
    TEST_CASE("an address for other nodes has a host and a port") {
        CHECK(peer_address_of("a:1") == net::PeerAddress{"a", 1});
        CHECK(peer_address_of("[::1]:7803") == net::PeerAddress{"::1", 7803});
        for (const auto* text : {"", "a", "a:", ":1", "a:0", "a:65536", "a:b"})
            CHECK_FALSE(peer_address_of(text));
    }

    TEST_CASE("a place that the directory would not take is refused") {
        CHECK(check_place({}));
        CHECK(check_place({"a:1", "https://a:2", std::string(64, 'z')}));
        CHECK_FALSE(check_place({"a:1", "https://a:2", std::string(65, 'z')}));
        CHECK_FALSE(check_place({"a:1", "https://a:2", "rack 4"}));
        CHECK_FALSE(check_place({"a:1", "https://a:2", "z\xc3\xbcrich"}));
        CHECK_FALSE(check_place({"a", "https://a:2", "rack-4"}));
        CHECK_FALSE(check_place({"a:1", "https://a :2", "rack-4"}));
    }
}
