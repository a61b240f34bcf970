// What tells messages apart that have the same id: the number of the copy, and the cluster's salt.
#include <doctest/doctest.h>

#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

/// In format 12, with a topic that delivers each message into the queue "q" twice.
struct TwiceSubscribed : Broker {
    TwiceSubscribed() {
        REQUIRE(apply(RaiseFormat{jobs_format, {}}));
        REQUIRE(create());
        REQUIRE(apply(CreateTopic{"t", {}}));
        for (const auto* name : {"a", "b"})
            REQUIRE(apply(Subscribe{"t", name, {Protocol::queue, "q", {}}}));
    }
    Sent publish() { return std::get<Sent>(apply(Publish{"t", {}, {}, {"body"}}).value()); }
};

}  // namespace

TEST_SUITE("broker") {
    SCENARIO("copies: an upgrade leaves the ids of older messages alone, also after a restart") {
        TwiceSubscribed broker;
        CHECK(broker.publish().salt == 0);
        REQUIRE(broker.apply(RaiseFormat{amazon_format, {}}));
        const auto salt = broker.publish().salt;
        CHECK(salt != 0);
        const auto hash = broker.state->hash();
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.state->hash() == hash);

        std::vector<std::pair<std::uint32_t, int>> found;
        for (const auto& delivery : broker.take()) found.emplace_back(delivery.salt, delivery.copy);
        CHECK(found == decltype(found){{0, 0}, {0, 0}, {salt, 0}, {salt, 1}});
    }
}

}  // namespace cmq::broker::test
