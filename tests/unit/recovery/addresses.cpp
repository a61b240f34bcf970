#include "recovery/addresses.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "net/addresses.h"
#include "node/identity/place.h"

namespace {

using namespace cmq;
using namespace cmq::cmd;
using NameList = std::vector<std::string>;

AddressPlan planned(const AddressOptions& options, const std::string& own = {}) {
    const auto plan = plan_addresses(options, {own, 7800, 7803});
    REQUIRE_MESSAGE(plan, plan.error().message);
    return *plan;
}

std::vector<AddressOptions> all_address_options() {
    std::vector<AddressOptions> all;
    const std::vector<std::optional<std::string>> listeners{
        {}, "127.0.0.1", "localhost", "10.0.0.2", "fd00::2", "[fd00::2]", "0.0.0.0", "::"};
    for (const auto& listen : listeners)
        for (const auto* advertise : {"", "https://front.test:443"})
            for (const auto* peer_address : {"", "gate.test:9"})
                for (const auto& names : {NameList{}, NameList{"*.test"}, NameList{"a.test"}})
                    all.push_back({listen, advertise, peer_address, names});
    return all;
}

void check_rules_of_plan(const AddressOptions& options, const std::string& own) {
    const auto plan = planned(options, own);
    INFO(plan.listen, " ", plan.endpoint, " ", plan.peer_address, " from ", own);
    CHECK(plan.listen == options.listen.value_or(own.empty() ? "127.0.0.1" : own));
    const auto is_named = [&plan](const std::string& name) {
        return std::ranges::count(plan.names, name) == 1;
    };
    CHECK(std::ranges::all_of(options.names, is_named));
    const bool is_everywhere = net::is_wildcard(plan.listen);
    const bool knows_host = !is_everywhere || !own.empty() || !options.advertise.empty() ||
                            !options.peer_address.empty() || options.names == NameList{"a.test"};
    REQUIRE(plan.endpoint.empty() == !knows_host);
    REQUIRE(plan.peer_address.empty() == !knows_host);
    if (!knows_host) return;

    const auto url = net::Endpoint::parse(plan.endpoint).value();
    const auto peer = node::peer_address_of(plan.peer_address).value();
    CHECK(is_named(url.host));
    CHECK((options.advertise.empty() ? url.port == 7800 : plan.endpoint == options.advertise));
    CHECK((options.peer_address.empty() ? peer.port == 7803
                                        : plan.peer_address == options.peer_address));
    if (is_everywhere) {
        for (const auto& host : {url.host, peer.host})
            CHECK_FALSE((net::is_wildcard(host) || is_loopback_host(host)));
        return;
    }
    const auto listeners = net::listen_addresses(plan.listen).value();
    CHECK(std::ranges::all_of(listeners, is_named));
    CHECK((url.host == listeners.front()) == options.advertise.empty());
    CHECK((peer.host == listeners.front()) == options.peer_address.empty());
}

}  // namespace

TEST_SUITE("unit/recovery") {
    TEST_CASE("all options together give addresses that can be reached, and are certified") {
        for (const auto& options : all_address_options())
            for (const auto* own : {"", "10.0.0.9", "fd00::9"}) check_rules_of_plan(options, own);
    }

    TEST_CASE("a wildcard is replaced by the detected address, a given host, or a name") {
        AddressOptions options{
            "::", "https://front.test:443", "", {"*.test", "localhost", "a.test"}};
        CHECK(planned(options, "fd00::9").peer_address == "[fd00::9]:7803");
        CHECK(planned(options).peer_address == "front.test:7803");
        options.advertise.clear();
        options.peer_address = "gate.test:9";
        CHECK(planned(options).endpoint == "https://gate.test:7800");
        options.peer_address.clear();
        CHECK(planned(options).endpoint == "https://a.test:7800");
        options.names.pop_back();
        CHECK(planned(options).endpoint == "https://localhost:7800");
        options.no_advertise = true;
        CHECK(planned(options) == AddressPlan{"::", "", "", options.names});
    }

    TEST_CASE("options that no node could use are refused") {
        const std::vector<AddressOptions> wrong{{""},
                                                {"a.test"},
                                                {{}, "front.test"},
                                                {{}, "https://a b:1"},
                                                {{}, "", "gate.test"},
                                                {{}, "", "gate.test:0"},
                                                {{}, "", "", {"a b"}},
                                                {{}, "https://front.test:1", "", {}, true},
                                                {{}, "", "gate.test:9", {}, true}};
        for (const auto& options : wrong) {
            const auto plan = plan_addresses(options, {"", 7800, 7803});
            REQUIRE_FALSE(plan);
            CHECK(plan.error().code == Code::invalid);
        }
    }

    TEST_CASE("each backup node has its own port, inside and outside") {
        const auto third = [](const BackupAddress& options, const std::string& own = "10.0.0.9") {
            return plan_backup_node(options, 2, {own, 0, 40'000});
        };
        CHECK(third({}) == BackupPlan{"10.0.0.9", "10.0.0.9:40000", 40'000});
        CHECK(third({}, "") == BackupPlan{"127.0.0.1", "127.0.0.1:40000", 40'000});
        CHECK(third({"10.0.0.2", 7900}) == BackupPlan{"10.0.0.2", "10.0.0.2:7902", 7902});
        CHECK(third({"0.0.0.0", 7900}) == BackupPlan{"0.0.0.0", "10.0.0.9:7902", 7902});
        CHECK(third({"::", 7900}, "") == BackupPlan{"::", "127.0.0.1:7902", 7902});
        CHECK(third({{}, 0, "gate.test:10"}) == BackupPlan{"10.0.0.9", "gate.test:12", 12});
        CHECK(third({"::", 7900, "[fd00::1]:10"}) == BackupPlan{"::", "[fd00::1]:12", 7902});
        CHECK(third({{}, 65'533}).value().port == 65'535);
        CHECK_FALSE(third({{}, 65'534}));
        CHECK_FALSE(third({{}, 7900, "gate.test:65534"}));
        CHECK_FALSE(third({{}, 7900, "gate.test"}));
    }

    TEST_CASE("a move changes only what was made from the old address") {
        const AddressPlan plain{"10.0.0.2", "https://10.0.0.2:1", "10.0.0.2:2"};
        CHECK(with_host(plain, "10.0.0.2", "fd00::3") ==
              AddressPlan{"fd00::3", "https://[fd00::3]:1", "[fd00::3]:2", {"fd00::3"}});
        CHECK(with_host(plain, "10.0.0.2", "127.0.0.1") == plain);
        CHECK(with_host(plain, "10.0.0.22", "10.0.0.3") == plain);
        const AddressPlan forwarded{"0.0.0.0", "https://front.test:1", "gate.test:2"};
        CHECK(with_host(forwarded, "10.0.0.2", "10.0.0.3") == forwarded);
        CHECK(with_host({"", "", "127.0.0.1:2"}, "127.0.0.1", "127.0.0.2").peer_address ==
              "127.0.0.2:2");
    }
}
