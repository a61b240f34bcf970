// Moves out of the queue in which a subscription's messages wait.
#include <doctest/doctest.h>

#include "news.h"

namespace cmq::broker::test {

TEST_SUITE("unit/broker") {
    SCENARIO("a backlog is moved to a queue only once all nodes can do that") {
        Broker broker;
        REQUIRE(broker.apply(RaiseFormat{content_format, {}}));
        REQUIRE(broker.create());
        REQUIRE(broker.apply(CreateTopic{"news", {}}));
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s"}));
        REQUIRE(broker.apply(Publish{"news", {}, {}, {"x"}}));
        const auto drain = [&broker] {
            const auto own =
                std::exchange(broker.space, space_of(broker.space, Kind::subscription));
            auto outcome = broker.apply(MoveMessages{"news.s", "q", 0, 10});
            broker.space = own;
            return outcome;
        };
        CHECK(refused(drain()) == Reason::format_too_old);
        CHECK(broker.view().ready == 0);
        REQUIRE(broker.apply(RaiseFormat{jobs_format, {}}));
        REQUIRE(drain());
        CHECK(broker.view().ready == 1);
    }
}

}  // namespace cmq::broker::test
